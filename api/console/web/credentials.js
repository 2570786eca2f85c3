// The credentials of users: access keys, client certificates and Vault tokens.

import { iam, iamList, now } from './client.js';
import { approval, createAccessKey, kmipClient, vaultClient } from './clients.js';
import { h } from './dom.js';
import { hasKeyring, keyringOf, kmipPath } from './enrol.js';
import { day, millis, relative } from './format.js';
import { badge, button, cardWith, copyable, facts, later, mood, optional, refresh, removal, show, table } from './ui.js';
import { fingerprint, readCertificate } from './x509.js';

/** @typedef {import('./dom.js').Child} Child */

/** The age in milliseconds from which on an access key should be replaced. */
const old = 90 * 86_400_000;

/** @param {string} UserName */
const certificatesOf = async (UserName) => (await iamList('ListSigningCertificates', 'Certificates', { UserName })).items
  .map((c) => ({ ...c, ...readCertificate(c.CertificateBody) }));

/** @param {object} input */
const tokensOf = (input) => iamList('ListServiceSpecificCredentials', 'ServiceSpecificCredentials', input);

/** @param {string} AccessKeyId */
const lastUseOfKey = (AccessKeyId) => later(() => optional(iam('GetAccessKeyLastUsed', { AccessKeyId })
  .then(({ AccessKeyLastUsed: used }) => (used?.LastUsedDate ? relative(used.LastUsedDate) : 'never')), 'iam:GetAccessKeyLastUsed'));

/**
 * @param {{LastUsedDate?: string, TrackingStartDate?: string}} credential a certificate or token, as IAM lists it
 * @param {string} created
 */
function lastUse({ LastUsedDate, TrackingStartDate }, created) {
  if (LastUsedDate) return relative(LastUsedDate);
  if (!TrackingStartDate) return 'unknown';
  return millis(TrackingStartDate) > millis(created) ? ['not since ', day(TrackingStartDate)] : 'never';
}

/**
 * @param {string} status
 * @param {string} [expires]
 */
const state = (status, expires) => (expires && millis(expires) < now() ? badge('Expired', 'bad') : badge(status, mood(status)));

/**
 * @param {string} action
 * @param {object} input
 * @param {string} status
 * @param {string} what
 */
function toggle(action, input, status, what) {
  const [act, Status] = status === 'Active' ? ['Deactivate', 'Inactive'] : ['Activate', 'Active'];
  return button(act, async () => { await iam(action, { ...input, Status }); refresh(); }, { label: `${act} ${what}` });
}

/** @param {...Child} buttons */
const actions = (...buttons) => h('span', { class: 'actions' }, buttons);

const fetched = 'The client is refused from its next request on. Keys that it has already fetched stay with it.';

/** @type {Record<string, (user: any) => Promise<Child[][]>>} The rows of each kind, by the permission to list it. */
const kinds = {
  ListAccessKeys: async ({ UserName }) => (await iamList('ListAccessKeys', 'AccessKeyMetadata', { UserName })).items.map((k) => {
    const [input, what] = [{ UserName, AccessKeyId: k.AccessKeyId }, `the access key ${k.AccessKeyId}`];
    return ['Access key', h('code', null, k.AccessKeyId), state(k.Status),
      [relative(k.CreateDate), now() - millis(k.CreateDate) > old && [' ', badge('replace it', 'warn')]], 'never', lastUseOfKey(k.AccessKeyId),
      actions(toggle('UpdateAccessKey', input, k.Status, what), removal('Delete', what, 'Programs that sign with it are refused at once.', () => iam('DeleteAccessKey', input)))];
  }),
  ListSigningCertificates: async ({ UserName, Arn }) => (await certificatesOf(UserName)).map((c) => {
    const [input, what] = [{ UserName, CertificateId: c.CertificateId }, `the certificate ${c.CertificateId}`];
    const details = async () => show('Client certificate', facts([['SHA-256', copyable(await fingerprint(c.der), 'the SHA-256')]]),
      h('pre', { tabindex: '0' }, c.CertificateBody), c.Status !== 'Active' && h('details', null, h('summary', null, 'If it came without its key'), approval(Arn, c.CertificateId)));
    return ['Client certificate', button(h('code', null, c.CertificateId), details, { kind: 'link' }), state(c.Status, c.expires),
      relative(c.UploadDate), day(c.expires), lastUse(c, c.UploadDate),
      actions(toggle('UpdateSigningCertificate', input, c.Status, what), removal('Revoke', what, fetched, () => iam('DeleteSigningCertificate', input)))];
  }),
  ListServiceSpecificCredentials: async ({ UserName }) => (await tokensOf({ UserName })).items.map(({ ServiceSpecificCredentialId: id, ...t }) => [
    'Vault token', h('code', null, id), state(t.Status, t.ExpirationDate), relative(t.CreateDate), t.ExpirationDate ? day(t.ExpirationDate) : 'never', lastUse(t, t.CreateDate),
    actions(removal('Revoke', `the token ${id}`, fetched, () => iam('DeleteServiceSpecificCredential', { UserName, ServiceSpecificCredentialId: id })))]),
};

/** @param {any} user as GetUser answers */
export const credentials = (user) => cardWith('Credentials', [
  button('Create an access key', () => createAccessKey(user.UserName)), button('Create a Vault token', () => vaultClient(user.UserName)),
  button(keyringOf(user) ? 'Add a certificate' : hasKeyring(user) ? 'Enrol in this region' : 'Enrol as a KMIP client', () => kmipClient(user)),
], later(async () => {
  /** @type {string[]} */
  const hidden = [];
  const rows = await Promise.all(Object.entries(kinds).map(([action, rowsOf]) => rowsOf(user).catch((error) => {
    if (!error.denied) throw error;
    hidden.push(`iam:${action}`);
    return [];
  })));
  return [table('Credentials', ['Kind', 'ID', 'Status', 'Created', 'Expires', 'Last use', ''], rows.flat(), hidden.length ? '' : 'No credentials.'),
    hidden.length > 0 && h('small', null, `Some are hidden: you need ${hidden.sort().join(', ')}.`)];
}));

/** The most users whose certificates are checked. */
const most = 20;

/** @typedef {{expiring: Array<{user: string, what: string, at: string}>, unchecked?: string}} Expiries */

/**
 * When each user's last active certificate expires. IAM lists them by user, so KMIP clients come first.
 * @returns {Promise<Expiries>}
 */
export async function certificateExpiries() {
  const lists = await Promise.all([kmipPath, '/'].map((PathPrefix) => iamList('ListUsers', 'Users', { PathPrefix }, most)));
  const names = [...new Set(lists.flatMap((l) => l.items.map((u) => String(u.UserName))))];
  const expiring = await Promise.all(names.slice(0, most).map(async (user) => (await certificatesOf(user))
    .filter((c) => c.Status === 'Active').map((c) => c.expires).sort().slice(-1).map((at) => ({ user, what: 'client certificate', at }))));
  return { expiring: expiring.flat(), unchecked: lists[1].more ? `client certificates of all but ${most} users` : undefined };
}

/**
 * When each user's last token expires.
 * @returns {Promise<Expiries>}
 */
export async function tokenExpiries() {
  const { items, more } = await tokensOf({ AllUsers: true });
  const last = new Map(items.map((t) => /** @type {[string, string]} */ ([t.UserName, t.ExpirationDate || 'never'])).sort((a, b) => (a[1] < b[1] ? -1 : 1)));
  return {
    expiring: [...last].filter(([, at]) => at !== 'never').map(([user, at]) => ({ user, what: 'Vault token', at })),
    unchecked: more ? `Vault tokens after the first ${items.length}` : undefined,
  };
}
