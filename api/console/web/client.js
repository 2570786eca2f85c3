// The APIs of the node that has served this page, called with the credentials of the person who has signed in.

import { readsMetadata } from './effects.js';
import { dropSession, keepSession, keptSession, like, liked } from './saved.js';
import { narrowed, sign, signerOf, signerWith } from './sigv4.js';
import { list, parse } from './xml.js';

/** @typedef {import('./sigv4.js').Signer} Signer */

/** A refusal or a failure, in the service's words. */
export class ServiceError extends Error {
  /**
   * @param {string} code
   * @param {string} message
   * @param {number} status of HTTP, 0 if no answer came
   */
  constructor(code, message, status) {
    super(message || code);
    this.code = code;
    this.status = status;
  }

  get denied() {
    return /AccessDenied|NotAuthorized/.test(this.code) || (this.status === 403 && this.code === 'operator');
  }

  /** The credentials are no longer valid. */
  get ended() {
    return /ExpiredToken|UnrecognizedClient|InvalidClientTokenId/.test(this.code);
  }
}

/**
 * @typedef {object} Session
 * @property {Signer} signer
 * @property {Signer} [original] signs for IAM with what the user signed in with. It is never stored, so only that tab has it
 * @property {boolean} kept whether it is a console session, which the browser stores and the node can revoke
 * @property {number} expires in milliseconds
 * @property {string} arn
 * @property {string} account
 */

/**
 * @typedef {object} NodeInfo
 * @property {string} region
 * @property {string} partition
 * @property {string} version
 * @property {boolean} tokens whether it is a node of trent dev, which prints addresses that sign in
 * @property {import('./oidc.js').SignIn[]} signIns
 * @property {Record<string, string[]>} [keySpecs] of the HSM, by key usage
 * @property {string} [socket]
 * @property {Record<string, string>} [regions] the addresses of other regions' consoles
 */

/** @type {NodeInfo} */
export let node = { region: '', partition: 'aws', version: '', tokens: false, signIns: [] };

/** @type {Session | null} */
let session = null;

/** How far this machine's clock is behind the node's, in milliseconds. */
let behind = 0;

/** @type {(reason: string) => void} */
let onEnd = () => {};

/** The node's time. */
export const now = () => Date.now() + behind;

export const current = () => session;

/** @param {(reason: string) => void} f */
export const whenEnded = (f) => { onEnd = f; };

/** Tells the other tabs which session has ended. */
const tabs = new BroadcastChannel('trent-console');
tabs.onmessage = ({ data }) => data === session?.signer.accessKeyId && end('You were signed out in another tab.');

/**
 * Forgets the session in all tabs.
 * @param {string} reason
 */
export async function end(reason) {
  if (!session) return;
  const { accessKeyId } = session.signer;
  session = null;
  await dropSession(accessKeyId);
  tabs.postMessage(accessKeyId);
  onEnd(reason);
}

/**
 * Calls an operation on console sessions.
 * @param {Signer} signer
 * @param {string} operation
 */
async function sessions(signer, operation) {
  const answer = await send(signer, 'sts', 'POST', '/', jsonHeaders(`TrentConsole.${operation}`), '{}');
  const out = await answer.json().catch(() => ({}));
  if (answer.ok) return out;
  throw refusal(out, answer.status);
}

/** @param {string} target */
const jsonHeaders = (target) => ({ 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': target });

/**
 * @param {any} out the body of an error in AWS JSON
 * @param {number} status
 */
const refusal = (out, status) => new ServiceError(String(out.__type ?? '').replace(/^.*#/, ''), out.message ?? out.Message ?? '', status);

/**
 * @param {Signer} signer of a console session
 * @returns {Promise<boolean>} whether the node no longer accepts it
 */
const revoke = (signer) => sessions(signer, 'RevokeConsoleSession').then(() => true, (error) => Boolean(error.ended));

/**
 * Revokes the session at the node and forgets it.
 * @param {string} reason
 */
export async function signOut(reason) {
  const was = session;
  if (!was) return;
  await dropSession(was.signer.accessKeyId); // first, in case the tab is closed while the node is slow
  const revoked = !was.kept || await revoke(was.signer);
  if (session === was) await end(revoked ? reason : `${reason} This browser has deleted the session, but the node could not revoke it. It expires within an hour.`);
}

/** Continues the stored session, if there is one. The node checks it with the first call. */
export async function resume() {
  const kept = await keptSession();
  if (kept && kept.expires <= now()) await dropSession(kept.accessKeyId);
  else if (kept) session = { signer: signerWith(kept), kept: true, expires: kept.expires, arn: kept.arn, account: kept.account };
  return Boolean(session);
}

const unreachable = () => new ServiceError('unreachable', 'The node is unreachable. If it was stopped, start it; the console then continues where you are.', 0);

/** Learns about the node. */
export async function meet() {
  const answer = await fetch('node.json').catch(() => { throw unreachable(); });
  if (!answer.ok) throw new ServiceError('node', 'The node does not say which region it serves.', answer.status);
  readClock(answer);
  node = { ...node, ...await answer.json() };
}

/** @param {Response} answer */
function readClock(answer) {
  const date = Date.parse(answer.headers.get('date') ?? '');
  if (date && Math.abs(date - now()) > 2000) behind = date - Date.now();
}

/** @param {number} ms */
export const pause = (ms) => new Promise((resolve) => { setTimeout(resolve, ms); });

const attempts = 4;

/**
 * Whether the same request can succeed a little later: AWS's APIs also answer 400 to clients that call too often.
 * @param {Response} answer
 */
const passing = async (answer) => answer.status === 503 || (answer.status === 400 && /Throttling/.test(await answer.clone().text()));

/**
 * Sends a signed request, and repeats it if a node was too busy, had too many requests or went away. A repeated change takes effect only once,
 * since all attempts carry the same id.
 * @param {Signer} signer
 * @param {string} service
 * @param {string} method
 * @param {string} path
 * @param {Record<string, string>} headers
 * @param {string} body
 */
async function send(signer, service, method, path, headers, body) {
  const url = new URL(path, location.origin);
  const invocation = crypto.randomUUID();
  for (let attempt = 1; ; attempt++) {
    const sent = { ...headers, 'amz-sdk-invocation-id': invocation, 'amz-sdk-request': `attempt=${attempt}; max=${attempts}` };
    const signed = await sign(signer, { method, url, headers: sent, body }, node.region, service, now());
    try {
      const answer = await fetch(url, { method, headers: signed, body: method === 'GET' ? undefined : body, credentials: 'omit' });
      readClock(answer);
      if (attempt === attempts || !await passing(answer)) return answer;
    } catch {
      if (attempt === attempts) throw unreachable();
    }
    await pause(150 * 3 ** (attempt - 1));
  }
}

/** @param {ServiceError} error */
function failed(error) {
  if (error.ended && session) end('Your session has ended. Sign in to continue where you were.');
  return error;
}

function signedIn() {
  if (!session) throw new ServiceError('ExpiredToken', 'Your session has ended. Sign in to continue where you were.', 0);
  return session;
}

/**
 * Calls the KMS API.
 * @param {string} operation
 * @param {object} [input]
 * @returns {Promise<any>}
 */
export const kms = (operation, input = {}) => json('kms', `TrentService.${operation}`, input);

/**
 * Reads the audit log or the usage of the caller's account.
 * @param {string} target
 * @param {object} input
 * @returns {Promise<any>}
 */
export const audit = (target, input) => json('cloudtrail', target, input);

/**
 * Enrols, lists or removes clients. As for IAM, a console session may not make every change.
 * @param {string} operation
 * @param {object} input
 * @returns {Promise<any>}
 */
export async function enrolment(operation, input) {
  const { signer, original = signer, kept } = signedIn();
  const reads = readsMetadata['trent.amazonaws.com']?.includes(operation);
  return json('iam', `TrentEnrolment.${operation}`, input, kept && reads ? signer : original);
}

/**
 * @param {string} service
 * @param {string} target
 * @param {object} input
 * @param {Signer} [signer]
 */
async function json(service, target, input, signer = signedIn().signer) {
  const answer = await send(signer, service, 'POST', '/', jsonHeaders(target), JSON.stringify(input));
  const body = await answer.text();
  let out;
  try {
    out = body ? JSON.parse(body) : {};
  } catch {
    throw failed(new ServiceError(`HTTP ${answer.status}`, 'The answer is not from this service. Is there a proxy in between?', answer.status));
  }
  if (answer.ok) return out;
  throw failed(refusal(out, answer.status));
}

/**
 * Adds the members of an input to a form, with the names of the Query protocol.
 * @param {URLSearchParams} form
 * @param {string} name
 * @param {any} value
 */
function put(form, name, value) {
  if (value === undefined || value === null) return;
  if (Array.isArray(value)) value.forEach((v, i) => put(form, `${name}.member.${i + 1}`, v));
  else if (typeof value === 'object') Object.entries(value).forEach(([k, v]) => put(form, name ? `${name}.${k}` : k, v));
  else form.append(name, String(value));
}

/**
 * @param {Signer} signer
 * @param {'iam' | 'sts'} service
 * @param {string} action
 * @param {object} input
 * @returns {Promise<any>}
 */
async function query(signer, service, action, input) {
  const form = new URLSearchParams({ Action: action, Version: service === 'iam' ? '2010-05-08' : '2011-06-15' });
  put(form, '', input);
  return result(action, await send(signer, service, 'POST', '/', { 'content-type': formType }, form.toString()));
}

const formType = 'application/x-www-form-urlencoded; charset=utf-8';

/**
 * @param {string} action
 * @param {Response} answer
 */
async function result(action, answer) {
  const out = parse(await answer.text());
  if (answer.ok) return out[`${action}Response`]?.[`${action}Result`] ?? {};
  const error = out.ErrorResponse?.Error ?? {};
  throw failed(new ServiceError(error.Code ?? `HTTP ${answer.status}`, error.Message ?? '', answer.status));
}

/**
 * Calls IAM.
 * @param {string} action
 * @param {object} [input]
 */
export async function iam(action, input = {}) {
  const { signer, original = signer, kept } = signedIn();
  // A console session may not make every change.
  const reads = readsMetadata['iam.amazonaws.com']?.includes(action);
  return query(kept && reads ? signer : original, 'iam', action, input);
}

/**
 * Calls the operator API.
 * @param {string} path
 * @returns {Promise<any>}
 */
export async function operator(path) {
  const answer = await send(signedIn().signer, 'trent', 'GET', `/trent${path}`, {}, '');
  const out = await answer.json().catch(() => ({}));
  if (answer.ok) return out;
  throw failed(new ServiceError('operator', out.error ?? `HTTP ${answer.status}`, answer.status));
}

/** @type {WeakMap<Session, Promise<boolean>>} */
const operators = new WeakMap();

/** Whether the user may read the operator API. A session is denied only once: denials count as the account's denied calls. */
export function isOperator() {
  const mine = signedIn();
  const { accessKeyId } = mine.signer;
  if (liked('tenant', '') === accessKeyId) return Promise.resolve(false);
  const answer = operators.get(mine) ?? operator('/v1/members').then(() => true, (error) => {
    if (error.denied) like('tenant', accessKeyId);
    else operators.delete(mine);
    return !error.denied; // the caller's own call reports other errors
  });
  operators.set(mine, answer);
  return answer;
}

/** Makes sure that the browser can sign. */
export function checkBrowser() {
  if (!crypto.subtle) {
    throw new ServiceError('insecure', 'The browser can sign only on pages that came over HTTPS or from this machine (127.0.0.1). Open the console there.', 0);
  }
}

/**
 * Signs in. The credentials are exchanged for a console session at once. What stays of them, in memory, can sign only for IAM.
 * @param {{accessKeyId: string, secretAccessKey: string, sessionToken?: string, expiration?: string}} given
 */
export async function signIn({ accessKeyId, secretAccessKey, sessionToken, expiration }) {
  checkBrowser();
  const given = await signerOf(accessKeyId, secretAccessKey, sessionToken || undefined);
  const { Arn: arn, Account: account } = await query(given, 'sts', 'GetCallerIdentity', {});
  const original = signerWith(await narrowed(given, node.region, ['iam'], now()));
  /** @param {{AccessKeyId: string, SecretAccessKey: string, SessionToken: string}} c */
  const signerFor = (c) => signerOf(c.AccessKeyId, c.SecretAccessKey, c.SessionToken);
  // Without a console session, as during an upgrade, nothing is stored and the sign-in lasts until the page is left.
  const made = await sessions(given, 'CreateConsoleSession').catch(() => null);
  const kept = made ? { ...await narrowed(await signerFor(made), node.region, ['kms', 'iam', 'sts', 'cloudtrail', 'trent'], now()), expires: made.Expiration * 1000, arn, account } : undefined;
  const replaced = await keepSession(kept);
  if (replaced) {
    tabs.postMessage(replaced.accessKeyId);
    await revoke(signerWith(replaced));
  }
  if (kept) {
    session = { signer: signerWith(kept), original, kept: true, expires: kept.expires, arn, account };
  } else if (sessionToken) {
    session = { signer: given, original, kept: false, expires: expiration ? Date.parse(expiration) : now() + 12 * 3_600_000, arn, account };
  } else {
    const { Credentials: c } = await query(given, 'sts', 'GetSessionToken', {});
    session = { signer: await signerFor(c), original, kept: false, expires: Date.parse(c.Expiration), arn, account };
  }
}

/**
 * Exchanges a token that trent dev has printed for credentials.
 * @param {string} token
 */
export async function signInByToken(token) {
  const answer = await fetch('token', { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ token }) });
  const out = await answer.json();
  if (!answer.ok) throw new ServiceError('token', out.error, answer.status);
  await signIn(out);
}

/**
 * Signs in with a token of an OpenID Connect provider. The node adds the role, which this page does not know.
 * @param {number} number of the way to sign in
 * @param {string} token
 * @param {string} name by which the audit log knows the session
 */
export async function signInByProvider(number, token, name) {
  const form = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity', Version: '2011-06-15', WebIdentityToken: token, RoleSessionName: name.replace(/[^\w+=,.@-]/g, '-').slice(0, 64).padEnd(2, '-'),
  });
  const answer = await fetch(`role/${number}`, { method: 'POST', headers: { 'content-type': formType }, body: form.toString() });
  const { Credentials: c } = await result('AssumeRoleWithWebIdentity', answer).catch((error) => {
    if (error.denied) throw new Error(`${node.signIns[number].name} knows you, but its role here does not let you in. Ask whoever looks after the role to name you in its trust policy.`);
    throw error;
  });
  await signIn({ accessKeyId: c.AccessKeyId, secretAccessKey: c.SecretAccessKey, sessionToken: c.SessionToken, expiration: c.Expiration });
}

/**
 * Collects the pages of a list, up to a number of items.
 * @param {(marker: string | undefined) => Promise<{items: any[], next?: string}>} page
 * @param {number} most
 * @returns {Promise<{items: any[], more: boolean}>}
 */
export async function pages(page, most) {
  const items = [];
  let marker;
  do {
    const p = await page(marker);
    items.push(...p.items);
    marker = p.next;
  } while (marker && items.length < most);
  return { items, more: Boolean(marker) };
}

/**
 * Reads a list of the KMS API.
 * @param {string} operation
 * @param {string} member of the answer
 * @param {object} input
 * @param {number} most
 */
export const kmsList = (operation, member, input, most) => pages(async (Marker) => {
  const out = await kms(operation, { ...input, Marker });
  return { items: out[member] ?? [], next: out.NextMarker };
}, most);

/**
 * Reads a list of IAM.
 * @param {string} action
 * @param {string} member of the answer
 * @param {object} [input]
 * @param {number} [most]
 */
export const iamList = (action, member, input = {}, most = 1000) => pages(async (Marker) => {
  const out = await iam(action, { ...input, Marker, MaxItems: Math.min(most, 250) });
  return { items: list(out[member]), next: out.IsTruncated === 'true' ? out.Marker : undefined };
}, most);
