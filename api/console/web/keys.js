// The list of keys.

import { kms, pages } from './client.js';
import { cell, pageOf, settings, shownColumns, wraps } from './columns.js';
import { scheduleDeletion } from './deletion.js';
import { fill, h, own } from './dom.js';
import { aliasName, number } from './format.js';
import { afterTyping, ask, badge, button, explain, field, head, later, say, select, tabs } from './ui.js';

/** @typedef {import('./key.js').FoundKey} FoundKey */

/** @type {Array<[string, string, Array<[string, string]>]>} */
const filters = [
  ['KeyState', 'Status', [['Enabled', 'Enabled'], ['Disabled', 'Disabled'], ['PendingDeletion', 'Pending deletion'], ['PendingImport', 'Pending import'], ['Unavailable', 'Unavailable']]],
  ['KeyType', 'Type', [['Symmetric', 'Symmetric'], ['Asymmetric', 'Asymmetric']]],
  ['Origin', 'Origin', [['AWS_KMS', 'Made in the HSM'], ['EXTERNAL', 'Imported'], ['EXTERNAL_KEY_STORE', 'External key store']]],
  ['Regionality', 'Regions', [['SingleRegion', 'Single-Region'], ['Primary', 'Multi-Region primary'], ['Replica', 'Multi-Region replica']]],
  ['KeyManager', 'Managed by', [['CUSTOMER', 'You'], ['AWS', 'Services']]],
  ['NotUsedFor', 'Not used for', [['30', '30 days'], ['90', '90 days'], ['365', 'A year']]],
];

/** Filters without a field of their own: they come from links. */
const linked = ['CustomKeyStoreId', 'KeySpec'];

/**
 * The links between the keys and the key stores.
 * @param {string} here
 */
export const keyViews = (here) => tabs('Keys and key stores', [['#/keys', 'All keys'], ['#/stores', 'Key stores']], here);

/** @param {URLSearchParams} query */
function searchOf(query) {
  /** @type {Array<{Name: string, Value: string | null, Key?: string}>} */
  const found = [...filters.map(([name]) => name), ...linked].flatMap((name) => (query.get(name) ? [{ Name: name, Value: query.get(name) }] : []));
  const tag = query.get('tag');
  if (tag) found.push({ Name: 'Tag', Key: tag.split('=')[0], Value: tag.split('=').slice(1).join('=') });
  return { Text: query.get('text') ?? '', Filters: found, MatchAny: query.get('any') === '1', SortBy: query.get('sort') || 'Alias', Descending: query.get('down') === '1' };
}

/**
 * Searches until a page of keys is full or no key is left: one answer covers only as many keys as a request may examine.
 * @param {object} search
 * @param {string} [marker]
 */
async function page(search, marker) {
  let count = 0;
  const { items } = await pages(async (next) => {
    const out = await kms('SearchKeys', { ...search, ...pageOf(), Marker: next ?? marker });
    count = out.KeyCount;
    marker = out.NextMarker;
    return { items: out.Keys, next: out.NextMarker };
  }, pageOf().Limit / 2);
  return { found: /** @type {FoundKey[]} */ (items), next: marker, count };
}

/** @param {URLSearchParams} query */
const address = (query) => `#/keys${[...query].length ? `?${query}` : ''}`;

/** @type {import('./main.js').Page} */
export function keys(_, query) {
  const text = h('input', { type: 'search', name: 'text', value: query.get('text') ?? '', placeholder: 'Alias, key ID or description', 'aria-label': 'Search keys' });
  const tag = h('input', { name: 'tag', value: query.get('tag') ?? '', placeholder: 'team=payments', spellcheck: 'false' });
  const list = h('div');
  const form = h('form', { class: 'search', role: 'search', onsubmit: (/** @type {Event} */ event) => { event.preventDefault(); change(); } }, text,
    h('details', { open: filters.some(([name]) => query.get(name)) || Boolean(query.get('tag')) }, h('summary', null, 'Filters'),
      h('div', { class: 'filters', onchange: change }, filters.map(([name, label, values]) => field(label, select(name, [['', 'All'], ...values], query.get(name) ?? ''))),
        field('Tag', tag), field('Which must match', select('any', [['', 'All of these'], ['1', 'One of these']], query.get('any') ?? '')))));
  afterTyping(text, change);
  function change() {
    if (!form.isConnected) return; // the address is another page's by now
    const next = new URLSearchParams();
    for (const [name, value] of new FormData(form)) if (value) next.set(name, String(value).trim());
    for (const name of ['sort', 'down', ...linked]) if (query.get(name)) next.set(name, query.get(name) ?? '');
    if (next.toString() === query.toString()) return;
    query = next;
    history.replaceState(null, '', address(query));
    refill();
  }
  function refill() {
    fill(list, later(() => results(query, refill, (/** @type {URLSearchParams} */ q) => { query = q; history.replaceState(null, '', address(q)); refill(); })));
  }
  refill();
  return h('div', null, head('Keys', null, h('a', { class: 'button primary', href: '#/create' }, 'Create a key')), keyViews('#/keys'), form, list);
}

/**
 * @param {URLSearchParams} query
 * @param {() => void} again
 * @param {(query: URLSearchParams) => void} sorted
 */
async function results(query, again, sorted) {
  const search = searchOf(query);
  const first = await page(search);
  const asked = Boolean(search.Text || search.Filters.length);
  if (!first.found.length) {
    return h('div', { class: 'none big' }, h('h2', null, asked ? 'No key matches' : 'No keys yet'),
      h('p', null, asked ? `None of the ${number(first.count)} keys of this account, as far as you may see them.` : 'A key encrypts, signs or authenticates for your programs, and never leaves the HSM.'),
      asked ? button('Show all keys', () => { location.hash = '#/keys'; }) : h('a', { class: 'button primary', href: '#/create' }, 'Create the first key'));
  }
  const body = h('tbody');
  const chosen = h('div', { class: 'chosen', role: 'region', 'aria-label': 'What to do with the chosen keys' });
  const count = h('p', { class: 'count', role: 'status' });
  const more = h('div', { class: 'more' });
  let shown = 0;
  /** @param {Awaited<ReturnType<typeof page>>} p */
  const add = (p) => {
    body.append(...p.found.map(row));
    shown += p.found.length;
    fill(count, asked ? `${number(shown)}${p.next ? ' or more' : ''} of ${number(p.count)} keys match` : p.next ? `The first ${number(shown)} of ${number(p.count)} keys` : shown === 1 ? 'One key' : `${number(shown)} keys`);
    fill(more, p.next && button('Show more', async () => add(await page(search, p.next))));
  };
  add(first);
  const picks = () => [...body.querySelectorAll('input:checked')].map((box) => /** @type {HTMLInputElement} */ (box).value);
  body.addEventListener('change', () => fill(chosen, picks().length > 0 && bulk(picks(), again)));
  const all = h('input', {
    type: 'checkbox', 'aria-label': 'Choose all keys shown',
    onchange() {
      body.querySelectorAll('input').forEach((box) => { box.checked = all.checked; });
      body.dispatchEvent(new Event('change'));
    },
  });
  /**
   * @param {string} order
   * @param {string} label
   */
  const sortable = (order, label) => {
    const here = search.SortBy === order;
    return h('th', { scope: 'col', 'aria-sort': here ? (search.Descending ? 'descending' : 'ascending') : 'none' }, h('button', {
      type: 'button',
      onclick() {
        const next = new URLSearchParams(query);
        next.set('sort', order);
        if (here && !search.Descending) next.set('down', '1'); else next.delete('down');
        sorted(next);
      },
    }, label));
  };
  return h('div', null, h('div', { class: 'above' }, count, button('Columns', async () => { if (await settings()) again(); }, { kind: 'link' })), chosen,
    h('table', { class: wraps() ? 'keys wraps' : 'keys' }, h('caption', null, 'Keys'), h('thead', null, h('tr', null, h('th', null, all),
      sortable('Alias', 'Alias'), shownColumns().map(({ text, sort }) => (sort ? sortable(sort, text) : h('th', { scope: 'col' }, text))))), body), more);
}

/** @param {FoundKey} k */
function row(k) {
  const name = k.AliasNames?.[0] ? aliasName(k.AliasNames[0]) : '';
  const m = k.KeyMetadata;
  return h('tr', null,
    h('td', { class: 'pick' }, h('input', { type: 'checkbox', value: k.KeyId, 'aria-label': `Choose ${name || k.KeyId}` })),
    h('td', { class: 'name' }, h('div', null, h('a', { href: `#/key/${k.KeyId}` }, name ? own(name) : h('span', { class: 'quiet' }, 'No alias')),
      k.AliasCount > 1 && h('a', { class: 'quiet', href: `#/key/${k.KeyId}/aliases` }, ` +${k.AliasCount - 1} more`),
      k.SecretCount ? badge(k.SecretCount === 1 ? '1 secret' : `${number(k.SecretCount)} secrets`) : null,
      m ? m.Description && h('span', { class: 'about' }, own(m.Description.slice(0, 200))) : h('span', { class: 'about' }, 'You may not view this key'))),
    shownColumns().map((column) => cell(column, k)));
}

/**
 * Actions for several keys at once.
 * @param {string[]} ids
 * @param {() => void} again
 */
function bulk(ids, again) {
  const what = ids.length === 1 ? 'the key' : `${ids.length} keys`;
  /**
   * @param {string} operation
   * @param {string} done
   * @param {object} [input]
   */
  const forAll = async (operation, done, input) => {
    /** @type {string[]} */
    const failed = [];
    for (const KeyId of ids) await kms(operation, { KeyId, ...input }).catch((error) => failed.push(`${KeyId}: ${explain(error)}`));
    say(`${ids.length - failed.length} of ${ids.length} ${done}.`, failed.length > 0);
    if (failed.length) say(failed.slice(0, 5).join('\n'), true);
    again();
  };
  return [h('strong', null, `${ids.length} chosen`),
    button('Enable', () => forAll('EnableKey', 'enabled')), button('Disable', () => ask({
      title: `Disable ${what}?`, act: 'Disable', danger: true, submit: () => forAll('DisableKey', 'disabled'),
      body: h('p', null, 'Programs that use a disabled key are refused until you enable it again.'),
    })),
    button('Schedule deletion', () => scheduleDeletion(ids, what, (input) => forAll('ScheduleKeyDeletion', 'will be deleted', input)), { kind: 'danger-text' }),
    button('Cancel deletion', () => forAll('CancelKeyDeletion', 'kept, and disabled until you enable them'))];
}
