// The key policy that the console writes: administrators and users, in the form of AWS's console.

import { iamList, node } from './client.js';
import { h, own } from './dom.js';
import { field, later, tick } from './ui.js';

/** The account's first 1,000 users and roles. */
export async function principals() {
  const [users, roles] = await Promise.all(['User', 'Role'].map(async (type) => {
    const { items, more } = await iamList(`List${type}s`, `${type}s`, {}, 500);
    return { items: items.map((i) => ({ name: i[`${type}Name`], arn: i.Arn, kind: type.toLowerCase() })), more };
  }));
  return { items: /** @type {Array<{name: string, arn: string, kind: string}>} */ ([...users.items, ...roles.items]), more: users.more || roles.more };
}

/** @param {string} account */
export const rootOf = (account) => `arn:${node.partition}:iam::${account}:root`;

/** @param {string[]} list */
const oneOrMore = (list) => (list.length === 1 ? list[0] : list);

/**
 * What administrators may do: everything except using the key.
 * @param {{Origin: string, MultiRegion: boolean}} key
 * @param {boolean} mayDelete
 */
function administration(key, mayDelete) {
  const actions = ['Create*', 'Describe*', 'Enable*', 'List*', 'Put*', 'Update*', 'Revoke*', 'Disable*', 'Get*', 'Delete*', 'TagResource', 'UntagResource'];
  if (mayDelete) actions.push('ScheduleKeyDeletion', 'CancelKeyDeletion');
  actions.push('RotateKeyOnDemand');
  if (key.Origin === 'EXTERNAL') actions.push('ImportKeyMaterial');
  if (key.MultiRegion) actions.push('ReplicateKey', 'UpdatePrimaryRegion');
  return actions.map((a) => `kms:${a}`);
}

/** @type {Record<string, string[]>} */
const uses = {
  GENERATE_VERIFY_MAC: ['DescribeKey', 'GenerateMac', 'VerifyMac'],
  SIGN_VERIFY: ['DescribeKey', 'GetPublicKey', 'Sign', 'Verify'],
  KEY_AGREEMENT: ['DescribeKey', 'GetPublicKey', 'DeriveSharedSecret'],
  ENCAPSULATE_DECAPSULATE: ['DescribeKey', 'GetPublicKey', 'Decapsulate'],
};

/** @param {{KeyUsage: string, KeySpec: string}} key */
const useActions = (key) => (uses[key.KeyUsage] ?? (key.KeySpec === 'SYMMETRIC_DEFAULT'
  ? ['Encrypt', 'Decrypt', 'ReEncrypt*', 'GenerateDataKey*', 'DescribeKey'] : ['Encrypt', 'Decrypt', 'ReEncrypt*', 'DescribeKey', 'GetPublicKey'])).map((a) => `kms:${a}`);

/** @typedef {{name: string, about: string, sid: string, actions: string[]}} Level */

/**
 * The levels of access that suit a key, the least first.
 * @param {Kind} key
 * @returns {Level[]}
 */
export function levelsOf(key) {
  const least = { ENCRYPT_DECRYPT: 'Decrypt', SIGN_VERIFY: 'Verify', GENERATE_VERIFY_MAC: 'VerifyMac' }[key.KeyUsage];
  return [
    ...least ? [{ name: `${least.replace('Mac', '')} only`, about: 'And see the key’s description', sid: `Allow ${least} only`, actions: [`kms:${least}`, 'kms:DescribeKey'] }] : [],
    { name: 'Use', about: 'All cryptographic operations', sid: 'Allow use of the key', actions: useActions(key) },
    { name: 'Administer', about: 'Change, disable and delete it, and give access to anybody', sid: 'Allow access for Key Administrators', actions: administration(key, true) }];
}

/** @type {Level[]} The further levels of a keyring. */
export const secretLevels = [
  { name: 'Read secrets', about: 'List them and fetch their values', sid: 'Allow reading secrets', actions: ['secrets:GetSecretValue', 'secrets:DescribeSecret', 'secrets:ListSecrets'] },
  { name: 'Manage secrets', about: 'Read, store, change and destroy them', sid: 'Allow managing secrets', actions: ['secrets:*'] }];

/**
 * A key policy that also gives a principal a level. The principal joins only a statement that says exactly that.
 * @param {string} text of the policy
 * @param {string} arn
 * @param {Level} level
 */
export function withAccess(text, arn, { sid, actions }) {
  const policy = JSON.parse(text);
  const all = policy.Statement = [policy.Statement].flat();
  const rule = { Effect: 'Allow', Action: actions, Resource: '*' };
  const there = all.find(({ Sid, Principal, ...rest }) => Sid?.startsWith(sid) && Principal?.AWS && plain(rest) === plain(rule));
  if (there) {
    there.Principal.AWS = oneOrMore([...new Set([there.Principal.AWS, arn].flat())]);
  } else {
    let Sid = sid;
    for (let n = 2; all.some((s) => s.Sid === Sid); n++) Sid = `${sid} ${n}`;
    all.push({ Sid, Effect: 'Allow', Principal: { AWS: arn }, Action: actions, Resource: '*' });
  }
  return JSON.stringify(policy, null, 2);
}

/**
 * Who was chosen, by ARN. Other accounts are users too.
 * @typedef {{account: string, administrators: string[], mayDelete: boolean, users: string[]}} Chosen
 */

/** @typedef {{KeyUsage: string, KeySpec: string, Origin: string, MultiRegion: boolean}} Kind */

/**
 * The key policy for chosen administrators and users.
 * @param {Kind} key
 * @param {Chosen} chosen
 */
export function policyFor(key, { account, administrators, mayDelete, users }) {
  /** @type {object[]} */
  const statements = [{ Sid: 'Enable IAM User Permissions', Effect: 'Allow', Principal: { AWS: rootOf(account) }, Action: 'kms:*', Resource: '*' }];
  if (administrators.length) {
    statements.push({
      Sid: 'Allow access for Key Administrators', Effect: 'Allow', Principal: { AWS: oneOrMore(administrators) }, Action: administration(key, mayDelete), Resource: '*',
    });
  }
  if (users.length) {
    statements.push({ Sid: 'Allow use of the key', Effect: 'Allow', Principal: { AWS: oneOrMore(users) }, Action: useActions(key), Resource: '*' });
    if (key.KeyUsage !== 'GENERATE_VERIFY_MAC') {
      statements.push({
        Sid: 'Allow attachment of persistent resources', Effect: 'Allow', Principal: { AWS: oneOrMore(users) },
        Action: ['kms:CreateGrant', 'kms:ListGrants', 'kms:RevokeGrant'], Resource: '*', Condition: { Bool: { 'kms:GrantIsForAWSResource': true } },
      });
    }
  }
  return { Version: '2012-10-17', Id: 'key-consolepolicy-3', Statement: statements };
}

/**
 * A text that is equal for policies with the same meaning: the order of members and actions does not count, nor whether a flag is a text.
 * @param {any} value
 * @returns {string}
 */
function plain(value) {
  if (Array.isArray(value)) return value.length === 1 ? plain(value[0]) : `[${value.map(plain).sort()}]`;
  if (value && typeof value === 'object') return `{${Object.keys(value).sort().map((name) => `${name}:${plain(value[name])}`)}}`;
  return String(value);
}

/**
 * A list of the account's users and roles to choose from.
 * @param {string} name
 * @param {string} label
 */
export const pick = (name, label) => h('fieldset', null, h('legend', null, label), later(async () => {
  const { items, more } = await principals();
  if (!items.length) return h('p', { class: 'quiet' }, 'This account has no users and roles yet.');
  const list = h('div', { class: 'picks' }, items.map((p) => tick(name, [own(p.name), h('small', null, ` ${p.kind}`)], false, p.arn)));
  const search = h('input', {
    type: 'search', placeholder: 'Find', 'aria-label': `Find in ${label}`,
    oninput() { for (const item of list.children) item.toggleAttribute('hidden', !item.textContent?.toLowerCase().includes(search.value.toLowerCase())); },
  });
  return [items.length > 8 && search, list, more && h('p', { class: 'quiet' }, `The first ${items.length} are shown.`)];
}));

/** A field for other accounts, whose own policies then decide who uses the key. */
export const otherAccounts = () => field('Other accounts that may use the key', h('input', { name: 'accounts', placeholder: '444455556666', pattern: '[0-9, ]*', inputmode: 'numeric' }), 'Twelve digits each, separated by commas');

/**
 * What was chosen in a form with pick and otherAccounts.
 * @param {FormData} form
 * @param {string} account
 * @returns {Chosen}
 */
export function chosenIn(form, account) {
  const others = String(form.get('accounts') ?? '').split(/[\s,]+/).filter(Boolean);
  const wrong = others.find((id) => !/^\d{12}$/.test(id));
  if (wrong) throw new Error(`${wrong} is not an account ID, which has twelve digits.`);
  return { account, administrators: form.getAll('administrators').map(String), users: [...form.getAll('users').map(String), ...others.map(rootOf)], mayDelete: form.has('mayDelete') };
}
