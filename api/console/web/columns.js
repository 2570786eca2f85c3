// How the list of keys looks: its columns, and how many keys are on a page.

import { h } from './dom.js';
import { day, relative, word } from './format.js';
import { like, liked } from './saved.js';
import { ask, badge, field, mood, select, tick } from './ui.js';

/** @typedef {import('./key.js').FoundKey} FoundKey */
/** @typedef {import('./key.js').Metadata} Metadata */
/** @typedef {import('./dom.js').Child} Child */

/**
 * The columns besides the alias: their titles, what they sort by, and what they show of a key or of the answer to DescribeKey.
 * @type {Record<string, {text: string, sort?: string, of?: (k: FoundKey) => Child, view?: (m: Metadata) => Child}>}
 */
const columns = {
  status: { text: 'Status', view: (m) => badge(word(m.KeyState), mood(m.KeyState)) },
  type: { text: 'Type', sort: 'KeyType', view: (m) => (/^(SYMMETRIC|HMAC)/.test(m.KeySpec) ? 'Symmetric' : 'Asymmetric') },
  spec: { text: 'Key spec', view: (m) => (m.KeySpec === 'SYMMETRIC_DEFAULT' ? 'AES-256' : m.KeySpec) },
  usage: { text: 'Usage', view: (m) => word(m.KeyUsage) },
  id: { text: 'Key ID', sort: 'KeyId', of: (k) => h('code', null, k.KeyId) },
  created: { text: 'Created', view: (m) => day(m.CreationDate) },
  used: { text: 'Last use', of: (k) => (k.LastUsageDate ? relative(k.LastUsageDate) : unused(k)) },
  origin: { text: 'Origin', view: (m) => word(m.Origin) },
  expires: { text: 'Material expires', view: (m) => day(m.ValidTo) },
  store: { text: 'Key store', view: (m) => (m.CustomKeyStoreId ? h('a', { href: '#/stores' }, m.CustomKeyStoreId) : '–') },
  regions: { text: 'Regions', view: (m) => (m.MultiRegion ? `Multi-Region ${m.MultiRegionConfiguration?.MultiRegionKeyType.toLowerCase()}` : 'This one') },
};

/** @param {FoundKey} k that was not used for as long as anybody knows */
function unused({ UsageTrackedSince: since, KeyMetadata: m }) {
  if (!since) return '–';
  return h('span', { class: 'quiet' }, m && since <= m.CreationDate ? 'never' : ['not since ', day(since)]);
}

/** The columns that are shown. */
export const shownColumns = () => liked('columns', ['status', 'spec', 'id', 'used']).filter((name) => Object.hasOwn(columns, name)).map((name) => columns[name]);

/**
 * A cell of a column.
 * @param {ReturnType<typeof shownColumns>[number]} column
 * @param {FoundKey} k
 */
export const cell = ({ text, of, view }, k) => h('td', { 'data-head': text }, of?.(k) ?? (k.KeyMetadata ? view?.(k.KeyMetadata) : '–'));

/** The request for a page of the list. */
export const pageOf = () => ({ Limit: liked('size', 50), WithLastUsage: shownColumns().includes(columns.used) });

/** Whether long texts are shown in full. */
export const wraps = () => liked('wrap', false);

/** Asks how the list should look, and remembers it. */
export function settings() {
  const chosen = shownColumns();
  return ask({
    title: 'How the list looks', act: 'Save',
    body: [h('fieldset', null, h('legend', null, 'Columns'), Object.entries(columns).map(([name, column]) => tick('column', column.text, chosen.includes(column), name))),
      field('Keys on a page', select('size', ['25', '50', '100', '200'].map((n) => [n, n]), String(pageOf().Limit))), tick('wrap', 'Show long texts whole', wraps())],
    submit(form) {
      like('columns', form.getAll('column'));
      like('size', Number(form.get('size')));
      like('wrap', form.has('wrap'));
    },
  });
}
