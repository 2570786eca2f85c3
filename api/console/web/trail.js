// The page of the audit log: filters, a histogram and the records.

import { isOperator, kms, node, now } from './client.js';
import { histogram } from './chart.js';
import { fill, h } from './dom.js';
import { events, exportEvents } from './events.js';
import { aliasOf } from './names.js';
import { principals } from './policy.js';
import { afterTyping, button, card, field, head, later, refresh, tick } from './ui.js';
import { gapNotice, logAddress, span, usage, zoomTo } from './usage.js';

/** @typedef {import('./events.js').Filter} Filter */

const errors = ['AccessDenied', 'KMSInvalidStateException', 'DisabledException', 'NotFoundException', 'InvalidCiphertextException', 'ThrottlingException'];

/**
 * A field that suggests values while the user types. Without permission to list them, it suggests nothing.
 * @param {string} label
 * @param {string} name
 * @param {Filter} filter
 * @param {(typed: string) => Promise<string[]>} suggest
 */
function suggesting(label, name, filter, suggest) {
  const options = h('datalist', { id: `suggest-${name}` });
  const update = async () => fill(options, (await suggest(input.value).catch(() => [])).map((value) => h('option', { value })));
  const input = h('input', {
    name, value: filter[name] ?? '', list: options.id, spellcheck: 'false', autocomplete: 'off', onfocus: update,
  });
  afterTyping(input, update);
  if (name === 'key' && /^(mrk-)?[0-9a-f-]{32,36}$/.test(input.value)) {
    aliasOf(input.value).then((alias) => { if (alias && input.value === filter.key) input.value = `alias/${alias}`; });
  }
  return h('div', null, field(label, input), options);
}

/**
 * Calls a function only once, and only when its answer is needed.
 * @param {() => Promise<string[]>} make
 */
function once(make) {
  /** @type {Promise<string[]> | undefined} */
  let made;
  return () => (made ??= make());
}

/**
 * A time in the reader's zone, as a field shows it.
 * @param {string} [at]
 */
const local = (at) => (at ? new Date(Date.parse(at) - new Date(at).getTimezoneOffset() * 60_000).toISOString().slice(0, 16) : '');

/** @param {Filter} filter */
function form(filter) {
  const scope = h('span');
  isOperator().then((is) => is && fill(scope, tick('everywhere', 'All accounts', Boolean(filter.everywhere))));
  /** @type {HTMLFormElement} */
  const element = h('form', {
    class: 'card',
    onsubmit(/** @type {Event} */ event) {
      event.preventDefault();
      const given = [...new FormData(element)].map(([name, value]) => [name, String(value).trim()]).filter(([, value]) => value);
      const next = logAddress(Object.fromEntries(given.map(([name, value]) => [name, name === 'from' || name === 'to' ? new Date(value).toISOString() : value])));
      if (next === location.hash) refresh();
      else location.assign(next);
    },
  }, h('div', { class: 'filters tight' },
    suggesting('User or role', 'user', filter, once(async () => (await principals()).items.map((p) => p.name))),
    suggesting('Key', 'key', filter, async (Text) => (await kms('SearchKeys', { Text, Limit: 20 })).Keys.map((/** @type {any} */ k) => k.AliasNames?.[0] ?? k.KeyId)),
    suggesting('Operation', 'event', filter, once(async () => ((await usage({})).Operations ?? []).map((o) => o.Name))),
    suggesting('Error', 'error', filter, async () => errors),
    field('From', h('input', { type: 'datetime-local', name: 'from', value: local(filter.from) })),
    field('To', h('input', { type: 'datetime-local', name: 'to', value: local(filter.to) }))),
  h('div', { class: 'actions' }, h('button', { type: 'submit', class: 'primary' }, 'Search'), Object.keys(filter).length > 0 && h('a', { class: 'button', href: '#/trail' }, 'Clear'),
    tick('reads', 'Include calls that only read metadata', Boolean(filter.reads)), scope));
  return element;
}

/** @param {Filter} filter */
const chart = (filter) => later(async () => {
  const to = filter.to ? Date.parse(filter.to) / 1000 : now() / 1000;
  const times = span(filter.from ? Date.parse(filter.from) / 1000 : to - (node.tokens ? 900 : 3600), to);
  // The search below reports what is wrong with a filter or a permission.
  const u = await usage({ KeyId: filter.key, Operations: filter.event ? [filter.event] : undefined, ...times }).catch(() => null);
  if (!u) return null;
  const denied = filter.error === 'AccessDenied';
  const wider = [filter.user && 'all callers', filter.error && !denied && 'all results', filter.everywhere && 'only this account'].filter(Boolean);
  return card('', gapNotice(u.Gaps?.filter((g) => g.Reason !== 'Unreachable')), histogram(u, zoomTo(filter), denied ? 'denied' : ''),
    wider.length > 0 && h('small', null, `The chart counts ${wider.join(' and ')}.`));
});

/** @type {import('./main.js').Page} */
export function trail(_, query) {
  const filter = Object.fromEntries([...query].filter(([name, value]) => value && !((name === 'from' || name === 'to') && Number.isNaN(Date.parse(value)))));
  for (const name of ['from', 'to']) if (filter[name]) filter[name] = new Date(filter[name]).toISOString();
  return h('div', null, head('Audit log', null, button('Export CSV', () => exportEvents(filter, 'csv')), button('Export JSON', () => exportEvents(filter, 'jsonl'))),
    h('div', { class: 'stack log' }, form(filter), chart(filter), card('', events(filter))));
}
