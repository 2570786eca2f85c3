// What happens next: deletions, material that expires, rotations, certificates.

import { isOperator, kms, kmsList, now, operator } from './client.js';
import { certificateExpiries, tokenExpiries } from './credentials.js';
import { h, own } from './dom.js';
import { millis, relative, time } from './format.js';
import { keyName, userAddress } from './names.js';
import { badge, card, explain, head, later, notice, table } from './ui.js';

/** @typedef {import('./key.js').FoundKey} FoundKey */

const most = 200;

/** @type {Array<{order: string, what: string, mood: string, date: (k: FoundKey) => number | undefined}>} */
const kinds = [
  { order: 'DeletionDate', what: 'Key deletion', mood: 'bad', date: (k) => k.KeyMetadata?.DeletionDate },
  { order: 'ExpirationDate', what: 'Imported material expires', mood: 'warn', date: (k) => k.KeyMetadata?.ValidTo },
  { order: 'RotationDate', what: 'Automatic rotation', mood: '', date: (k) => k.NextRotationDate },
];

/** @type {import('./main.js').Page} */
export const coming = () => h('div', null, head('Upcoming', 'Deletions, expiring material, rotations and credentials, soonest first.'), later(async () => {
  const lists = await Promise.all(kinds.map(async ({ order, what, mood, date }) => {
    const { items, more } = await kmsList('SearchKeys', 'Keys', { SortBy: order, Limit: 100 }, most);
    return { more, what, events: items.map((/** @type {FoundKey} */ k) => ({ at: date(k) ?? 0, what: badge(what, mood), about: link(k) })) };
  }));
  const [{ nodes }, unused] = await Promise.all([await isOperator() ? operator('/v1/nodes') : { nodes: [] },
    kms('SearchKeys', { Filters: [{ Name: 'NotUsedFor', Value: '365' }], Limit: 20 })]);
  const credentials = await Promise.all(Object.entries({ 'client certificates': certificateExpiries, 'Vault tokens': tokenExpiries }).map(([what, read]) =>
    read().catch((error) => ({ expiring: [], unchecked: `${what} (${error.denied ? 'hidden by your permissions' : explain(error)})` }))));
  const expiries = credentials.flatMap((c) => c.expiring).filter((c) => millis(c.at) > now()).map(({ user, what, at }) => ({
    at: millis(at) / 1000, what: badge(`${what[0].toUpperCase()}${what.slice(1)} expires`, 'warn'), about: h('a', { href: userAddress(user) }, own(user)),
  }));
  const unchecked = credentials.flatMap((c) => c.unchecked ?? []);
  const events = [...lists.flatMap((l) => l.events), ...expiries, ...certificates(nodes)].sort((a, b) => a.at - b.at);
  return [card('', table('Upcoming', ['When', 'What', 'About', 'Date'], events.map((e) => [h('strong', null, relative(e.at)), e.what, e.about, time(e.at)]),
    'Nothing is due: no deletion, no expiry, no rotation.'), lists.some((l) => l.more) && notice(`Of each kind the first ${most} are shown.`),
  unchecked.length > 0 && h('small', null, 'Not shown: ', own(unchecked.join('; ')), '.')),
  unused.Keys.length > 0 && card('Not used for a year', h('p', { class: 'quiet' }, 'Does anything still need these keys? Disable one first: that can be undone.'),
    h('ul', null, unused.Keys.map((/** @type {FoundKey} */ k) => h('li', null, link(k)))), unused.Truncated && h('a', { href: '#/keys?NotUsedFor=365' }, 'Show all'))];
}));

/** @param {FoundKey} k */
const link = (k) => h('a', { href: `#/key/${k.KeyId}` }, own(keyName(k)), k.SecretCount ? ` (secrets: ${k.SecretCount})` : '');

/**
 * The certificates of the nodes and of key stores' proxies.
 * @param {any[]} nodes as they report to operators
 */
export function certificates(nodes) {
  /** @type {Map<string, {at: number, what: Node, about: Node, renews?: boolean}>} */
  const found = new Map();
  for (const n of nodes) {
    if (n.certificateUntil) found.set(n.id, { at: millis(n.certificateUntil) / 1000, renews: n.certificateRenews, what: n.certificateRenews ? badge('TLS certificate expires (renewed automatically)') : badge('TLS certificate expires', 'warn'), about: own(`Node ${n.id.slice(0, 8)}`) });
    for (const [id, { certificateUntil: until }] of Object.entries(/** @type {Record<string, {certificateUntil?: string}>} */ (n.external ?? {}))) {
      if (until) found.set(id, { at: millis(until) / 1000, what: badge('Certificate of a key store’s proxy expires', 'warn'), about: h('a', { href: '#/stores' }, id) });
    }
  }
  return [...found.values()];
}
