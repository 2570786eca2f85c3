// Links to keys and identities, under the names that people know.

import { current, kms } from './client.js';
import { fill, h, own } from './dom.js';
import { aliasName } from './format.js';

/** @type {Map<string, Promise<string>>} */
const aliases = new Map();

// Aliases change, and the next user may see fewer.
export const forgetNames = () => aliases.clear();

/**
 * The first alias of a key; "" if it has none, or the user may not know.
 * @param {string} KeyId
 */
export function aliasOf(KeyId) {
  const found = aliases.get(KeyId) ?? kms('ListAliases', { KeyId, Limit: 1 }).then((out) => aliasName(out.Aliases[0]?.AliasName ?? ''), () => '');
  aliases.set(KeyId, found);
  return found;
}

/** @param {{KeyId: string, AliasNames?: string[]}} k */
export const keyName = (k) => (k.AliasNames?.[0] ? aliasName(k.AliasNames[0]) : k.KeyId);

/**
 * A link to a key. It shows the ID until the alias is known. A key of another account has no page.
 * @param {string} key its ID or ARN
 */
export function keyLink(key) {
  const id = key.replace(/^.*:key\//, '');
  if (id !== key && key.split(':')[4] !== current()?.account) return own(key);
  const link = h('a', { href: `#/key/${encodeURIComponent(id)}`, title: id }, own(id.slice(0, 8)), '…');
  aliasOf(id).then((name) => name && fill(link, own(name)));
  return link;
}

/** @param {string} name */
export const userAddress = (name) => `#/identities/user/${encodeURIComponent(name)}`;

/**
 * A link to a user or role of this account; only the name for anybody else.
 * @param {string} arn
 */
export function principalLink(arn) {
  const [, account, kind, rest] = /^arn:[^:]*:(?:iam|sts)::(\d+):([a-z-]+)\/?(.*)$/.exec(arn) ?? [];
  if (!kind) return own(/^\d{12}$/.test(arn) ? `account ${arn}` : arn);
  const foreign = account !== current()?.account;
  if (kind === 'root') return own(foreign ? `account ${account}` : 'root');
  const name = kind === 'assumed-role' ? rest.split('/')[0] : rest.replace(/^.*\//, '');
  const shown = own(kind === 'assumed-role' ? rest : name);
  if (foreign) return h('span', null, shown, ` of account ${account}`);
  if (!['user', 'role', 'assumed-role'].includes(kind)) return shown;
  return h('a', { href: `#/identities/${kind === 'user' ? 'user' : 'role'}/${encodeURIComponent(name)}` }, shown);
}
