// What needs attention in the account and the region. Each check fails on its own, so a user sees what they may.

import { backupProblem } from './backup.js';
import { ServiceError, iam, isOperator, kms, now, operator } from './client.js';
import { certificates } from './coming.js';
import { certificateExpiries, tokenExpiries } from './credentials.js';
import { h, own } from './dom.js';
import { millis, number, relative } from './format.js';
import { keyName, principalLink, userAddress } from './names.js';
import { problemsOf } from './region.js';
import { badge, explain } from './ui.js';
import { logAddress, usage } from './usage.js';
import { list } from './xml.js';

/** @typedef {import('./key.js').FoundKey} FoundKey */
/** @typedef {{mood: 'bad' | 'warn' | '', text: import('./dom.js').Child, to: string, remedy: string}} Item */
/** @typedef {(unchecked: (what: string) => void) => Promise<Item[]>} Check */

const day = 86_400_000;

/** The most keys and users that are asked about one by one. */
const few = 10;

/** @param {{KeyId: string, AliasNames?: string[]}} k */
const named = (k) => h('strong', null, own(keyName(k)));

/**
 * @param {number} n
 * @param {string} noun
 * @param {boolean} [more]
 */
const count = (n, noun, more) => `${more ? 'At least ' : ''}${number(n)} ${noun}${n === 1 ? '' : 's'}`;

/** @type {Check} */
async function deletions(unchecked) {
  const { Keys, Truncated } = await kms('SearchKeys', { SortBy: 'DeletionDate', Limit: few });
  if (Truncated) unchecked(`deletions after the next ${Keys.length}`);
  return Promise.all(Keys.map(async (/** @type {FoundKey} */ k) => {
    const u = await usage({ KeyId: k.KeyId }).catch(() => unchecked('whether keys pending deletion are still called'));
    const last = u?.LastFailure;
    const called = last?.ErrorCode === 'KMSInvalidStateException' && now() - millis(last.Time) < 30 * day;
    return {
      mood: called ? 'bad' : 'warn', to: `#/key/${k.KeyId}`, remedy: 'Review the deletion',
      text: [named(k), ` will be deleted ${relative(k.KeyMetadata?.DeletionDate ?? 0)}`,
        called && [', but ', principalLink(last.Principal), ` still calls it (${relative(last.Time)})`]],
    };
  }));
}

/** @type {Check} */
async function expiries(unchecked) {
  const { Keys, Truncated } = await kms('SearchKeys', { SortBy: 'ExpirationDate', Limit: few });
  /** @type {FoundKey[]} */
  const soon = Keys.filter((/** @type {FoundKey} */ k) => millis(k.KeyMetadata?.ValidTo ?? 0) < now() + 30 * day);
  if (Truncated && soon.length === Keys.length) unchecked(`expiring material after the next ${Keys.length}`);
  return soon.map((k) => ({
    mood: 'warn', to: `#/key/${k.KeyId}/material`, remedy: 'Import it again', text: ['The material of ', named(k), ` expires ${relative(k.KeyMetadata?.ValidTo ?? 0)}`],
  }));
}

/**
 * @param {typeof tokenExpiries} read
 * @returns {Check}
 */
const credentials = (read) => async (unchecked) => {
  const found = await read();
  const soon = found.expiring.filter((c) => Math.abs(millis(c.at) - now()) < 30 * day).sort((a, b) => millis(a.at) - millis(b.at));
  if (found.unchecked) unchecked(found.unchecked);
  if (soon.length > few) unchecked(`${soon.length - few} more ${soon[0].what}s that expire`);
  return soon.slice(0, few).map(({ user, what, at }) => ({
    mood: millis(at) < now() + 7 * day ? 'bad' : 'warn', to: userAddress(user), remedy: 'Renew it',
    text: [`The ${what} of `, h('strong', null, own(user)), ` ${millis(at) < now() ? 'expired' : 'expires'} ${relative(at)}`],
  }));
};

/** @type {Check} */
async function refusals() {
  const n = (await usage({})).Points.reduce((sum, p) => sum + p.Denied, 0);
  return n ? [{ mood: 'warn', text: [h('strong', null, count(n, 'call')), ' denied in the last 24 hours'], to: logAddress({ error: 'AccessDenied' }), remedy: 'See denied calls' }] : [];
}

/** @type {Check} */
async function outsiders(unchecked) {
  const { Keys = [], Truncated, KeyCount } = await kms('ListKeyInventory', { Limit: 200 });
  if (Truncated) unchecked(`outside access to ${number(KeyCount - Keys.length)} of ${number(KeyCount)} keys`);
  /** @type {Array<{KeyId: string, AliasNames?: string[], OutsideAccess?: string, Outsiders?: string[]}>} */
  const all = Keys;
  if (all.some((k) => (k.OutsideAccess ?? 'Unknown') === 'Unknown')) unchecked('outside access to some keys');
  const open = ['Public', 'Accounts'].flatMap((reach) => all.filter((k) => k.OutsideAccess === reach));
  if (open.length > few) unchecked(`${open.length - few} more keys that are open to others`);
  return open.slice(0, few).map((k) => ({
    mood: k.OutsideAccess === 'Public' ? 'bad' : '', to: `#/key/${k.KeyId}/access`, remedy: 'Review access',
    text: [named(k), ' is open to ',
      k.OutsideAccess === 'Public' ? 'anyone, in any account' : (k.Outsiders ?? []).map((arn, i) => [i > 0 && ', ', arn === '*' ? 'other accounts, under a condition' : principalLink(arn)])],
  }));
}

/** @type {Check} */
async function unusedKeys(unchecked) {
  const { Keys, Truncated } = await kms('SearchKeys', { Filters: [{ Name: 'NotUsedFor', Value: '90' }, { Name: 'KeyState', Value: 'Enabled' }], Limit: 100 });
  if (Truncated && !Keys.length) unchecked('whether all keys are in use');
  return Keys.length ? [{ mood: '', text: `${count(Keys.length, 'enabled key', Truncated)} not used for 90 days`, to: '#/keys?NotUsedFor=90&KeyState=Enabled', remedy: 'See unused keys' }] : [];
}

/** @type {Check} */
async function unusedAccessKeys(unchecked) {
  /** @param {string} at */
  const old = (at) => now() - millis(at) > 90 * day;
  const out = await iam('ListUsers', { MaxItems: 100 });
  const users = list(out.Users).filter((u) => old(u.CreateDate));
  if (out.IsTruncated === 'true' || users.length > 2 * few) unchecked(`access keys of all but ${Math.min(users.length, 2 * few)} users`);
  /** @type {Item[]} */
  const found = [];
  for (const { UserName } of users.slice(0, 2 * few)) {
    for (const k of list((await iam('ListAccessKeys', { UserName })).AccessKeyMetadata).filter((k) => k.Status === 'Active' && old(k.CreateDate))) {
      if (!old((await iam('GetAccessKeyLastUsed', { AccessKeyId: k.AccessKeyId })).AccessKeyLastUsed?.LastUsedDate || k.CreateDate)) continue;
      found.push({
        mood: '', to: userAddress(UserName), remedy: 'Review the user',
        text: ['An access key of ', h('strong', null, own(UserName)), ' was not used in this region for 90 days'],
      });
    }
  }
  return found;
}

/** @type {Check} */
async function nodes() {
  if (!await isOperator()) return []; // only operators expect to see nodes
  const [members, told, status] = await Promise.all(['/v1/members', '/v1/nodes', '/v1/status'].map(operator));
  /** @type {Item[]} */
  const problems = problemsOf(members, told).map((text) => ({ mood: 'bad', text: own(text), to: '#/region', remedy: 'See the nodes' }));
  const trouble = backupProblem(status.backup);
  if (trouble) problems.push({ mood: trouble.mood, text: own(trouble.text), to: '#/region', remedy: 'See the backup' });
  return problems.concat(certificates(told.nodes).filter((c) => !c.renews && millis(c.at) < now() + 30 * day)
    .map((c) => ({ mood: 'warn', text: [c.about, `: a certificate expires ${relative(c.at)}`], to: '#/coming', remedy: 'See what expires' })));
}

/** @type {Record<string, Check>} */
const checks = {
  nodes, deletions, 'expiring material': expiries, 'client certificates': credentials(certificateExpiries), 'Vault tokens': credentials(tokenExpiries),
  'denied calls': refusals, 'access from other accounts': outsiders, 'unused keys': unusedKeys, 'unused access keys': unusedAccessKeys,
};

/** The list, most urgent first. Items appear as their checks finish. */
export function attention() {
  const levels = { bad: 'Urgent', warn: 'Warning', '': 'Review' };
  const items = h('ul', { class: 'attention' });
  const section = h('section', { class: 'card', 'aria-busy': 'true' }, h('h2', null, 'Needs attention'), items);
  /** @type {Set<string>} */
  const unchecked = new Set();
  /** @type {string[]} */
  const hidden = [];
  Promise.all(Object.entries(checks).map(async ([what, check], order) => {
    try {
      for (const item of await check((text) => unchecked.add(text))) {
        const rank = 10 * Object.keys(levels).indexOf(item.mood) + order;
        items.insertBefore(h('li', { 'data-rank': rank }, badge(levels[item.mood], item.mood), h('span', null, item.text), h('a', { href: item.to }, item.remedy)),
          [...items.children].find((li) => Number(li.getAttribute('data-rank')) > rank) ?? null);
      }
    } catch (error) {
      if (error instanceof ServiceError && error.denied) hidden.push(what);
      else unchecked.add(`${what} (${explain(error)})`);
    }
  })).then(() => {
    if (!items.children.length) items.replaceWith(h('p', { class: 'none' }, hidden.length || unchecked.size ? 'Nothing in what could be checked.' : 'Nothing needs attention.'));
    if (hidden.length) section.append(h('small', null, `Hidden by your permissions: ${hidden.sort().join(', ')}.`));
    if (unchecked.size) section.append(h('small', null, 'Not shown: ', own([...unchecked].join('; ')), '.'));
    section.removeAttribute('aria-busy');
  });
  return section;
}
