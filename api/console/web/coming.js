// What happens next: deletions, material that expires, rotations, certificates.

import { kms, operator, pages } from './client.js';
import { h, own } from './dom.js';
import { aliasName, millis, relative, time } from './format.js';
import { badge, card, head, later, notice, table } from './ui.js';

/** @typedef {import('./key.js').FoundKey} FoundKey */

const most = 200;

/** @type {Array<{order: string, what: string, mood: string, date: (k: FoundKey) => number | undefined}>} */
const kinds = [
  { order: 'DeletionDate', what: 'Key deletion', mood: 'bad', date: (k) => k.KeyMetadata?.DeletionDate },
  { order: 'ExpirationDate', what: 'Imported material expires', mood: 'warn', date: (k) => k.KeyMetadata?.ValidTo },
  { order: 'RotationDate', what: 'Automatic rotation', mood: '', date: (k) => k.NextRotationDate },
];

/** @type {import('./main.js').Page} */
export const coming = () => h('div', null, head('Upcoming', 'Deletions, expiring material, rotations and certificates, soonest first.'), later(async () => {
  const lists = await Promise.all(kinds.map(async ({ order, what, mood, date }) => {
    const { items, more } = await pages(async (Marker) => {
      const out = await kms('SearchKeys', { SortBy: order, Limit: 100, Marker });
      return { items: out.Keys, next: out.NextMarker };
    }, most);
    return { more, what, events: items.map((/** @type {FoundKey} */ k) => ({ at: date(k) ?? 0, what: badge(what, mood), about: link(k) })) };
  }));
  const [{ nodes }, unused] = await Promise.all([operator('/v1/nodes').catch(() => ({ nodes: [] })), kms('SearchKeys', { Filters: [{ Name: 'NotUsedFor', Value: '365' }], Limit: 20 })]);
  const events = [...lists.flatMap((l) => l.events), ...certificates(nodes)].sort((a, b) => a.at - b.at);
  return [card('', table('Upcoming', ['When', 'What', 'About'], events.map((e) => [h('span', null, h('strong', null, relative(e.at)), h('br'), time(e.at)), e.what, e.about]),
    'Nothing is due: no deletion, no expiry, no rotation.'), lists.some((l) => l.more) && notice(`Of each kind the first ${most} are shown.`)),
  unused.Keys.length > 0 && card('Not used for a year', h('p', { class: 'quiet' }, 'Does anything still need these keys? Disable one first: that can be undone.'),
    h('ul', null, unused.Keys.map((/** @type {FoundKey} */ k) => h('li', null, link(k)))), unused.Truncated && h('a', { href: '#/keys?NotUsedFor=365' }, 'Show all'))];
}));

/** @param {FoundKey} k */
const link = (k) => h('a', { href: `#/key/${k.KeyId}` }, own(k.AliasNames?.[0] ? aliasName(k.AliasNames[0]) : k.KeyId), k.SecretCount ? ` (secrets: ${k.SecretCount})` : '');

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
