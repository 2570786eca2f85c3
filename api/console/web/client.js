// The APIs of the node that has served this page, called with the credentials of the person who has signed in.

import { narrowed, sign, signerOf } from './sigv4.js';
import { parse } from './xml.js';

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
 * @property {Signer} identities signs for IAM, which refuses sessions of users without a second factor
 * @property {number} expires in milliseconds
 * @property {string} arn
 * @property {string} account
 */

/** @type {{region: string, partition: string, version: string, tokens: boolean, signIns: import('./oidc.js').SignIn[], keySpecs?: Record<string, string[]>, socket?: string}} */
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

/** @param {string} reason */
export function end(reason) {
  if (!session) return;
  session = null;
  onEnd(reason);
}

const unreachable = () => new ServiceError('unreachable', 'The node does not answer. If it was stopped, start it; the console then continues where you are.', 0);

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
      if (attempt === attempts) {
        throw unreachable();
      }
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
export async function kms(operation, input = {}) {
  const headers = { 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': `TrentService.${operation}` };
  return json(await send(signedIn().signer, 'kms', 'POST', '/', headers, JSON.stringify(input)));
}

/**
 * Reads the audit log or the usage of the caller's account.
 * @param {string} target
 * @param {object} input
 * @returns {Promise<any>}
 */
export async function audit(target, input) {
  const headers = { 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': target };
  return json(await send(signedIn().signer, 'cloudtrail', 'POST', '/', headers, JSON.stringify(input)));
}

/** @param {Response} answer */
async function json(answer) {
  const body = await answer.text();
  let out;
  try {
    out = body ? JSON.parse(body) : {};
  } catch {
    throw failed(new ServiceError(`HTTP ${answer.status}`, 'The answer is not from this service. Is there a proxy in between?', answer.status));
  }
  if (answer.ok) return out;
  throw failed(new ServiceError(String(out.__type ?? '').replace(/^.*#/, ''), out.message ?? out.Message ?? '', answer.status));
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
export const iam = async (action, input = {}) => query(signedIn().identities, 'iam', action, input);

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

/** Makes sure that the browser can sign. */
export function checkBrowser() {
  if (!crypto.subtle) {
    throw new ServiceError('insecure', 'The browser can sign only on pages that came over HTTPS or from this machine (127.0.0.1). Open the console there.', 0);
  }
}

/**
 * Signs in. A long-term key is exchanged for a session at once; the part of it that is kept can sign only for IAM, until tomorrow.
 * @param {{accessKeyId: string, secretAccessKey: string, sessionToken?: string, expiration?: string}} given
 */
export async function signIn({ accessKeyId, secretAccessKey, sessionToken, expiration }) {
  checkBrowser();
  let signer = await signerOf(accessKeyId, secretAccessKey, sessionToken || undefined);
  let identities = signer;
  let expires = expiration ? Date.parse(expiration) : now() + 12 * 3_600_000;
  if (!sessionToken) {
    identities = await narrowed(signer, node.region, 'iam', now());
    const { Credentials: c } = await query(signer, 'sts', 'GetSessionToken', {});
    signer = await signerOf(c.AccessKeyId, c.SecretAccessKey, c.SessionToken);
    expires = Date.parse(c.Expiration);
  }
  const who = await query(signer, 'sts', 'GetCallerIdentity', {});
  session = { signer, identities, expires, arn: who.Arn, account: who.Account };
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
