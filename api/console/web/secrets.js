// The secrets of a keyring. The console never reads their values.

import { kms } from './client.js';
import { fill, h, own } from './dom.js';
import { day, relative } from './format.js';
import { afterTyping, badge, button, cardWith, later, mood, optional, table } from './ui.js';

/** @param {any} s */
const row = (s) => [h('code', null, own(s.SecretId)), (s.Names ?? []).map((/** @type {string} */ name, /** @type {number} */ i) => [i > 0 && ', ', own(name)]),
  s.Type, s.EraseDate ? badge(`Erased ${relative(s.EraseDate)}`, 'bad') : badge(s.State, mood(s.State)), s.CurrentVersion, day(s.CreationDate)];

/** @param {import('./key.js').Metadata} k */
export function secrets({ KeyId }) {
  const prefix = h('input', { type: 'search', placeholder: 'ID begins with', 'aria-label': 'ID begins with', spellcheck: 'false', maxlength: '512' });
  const destroyed = h('input', { type: 'checkbox', onchange: load });
  const place = h('div');
  function load() {
    const input = { KeyId, Prefix: prefix.value || undefined, Destroyed: destroyed.checked, Limit: 100 };
    const list = h('div');
    /** @type {any[]} */
    const all = [];
    /** @param {string} [Marker] */
    const more = async (Marker) => {
      const out = await kms('ListSecrets', { ...input, Marker });
      all.push(...out.Secrets ?? []);
      fill(list, table('Secrets', ['ID', 'Names', 'Type', 'State', 'Version', 'Created'], all.map(row), out.NextMarker ? 'None among the newest.' : 'No secrets match.'),
        out.NextMarker && h('div', { class: 'more' }, button('Show older', () => more(out.NextMarker))));
      return list;
    };
    fill(place, later(() => optional(more(), 'secrets:ListSecrets, which the key policy has to allow by that name')));
  }
  afterTyping(prefix, load);
  load();
  return cardWith('Secrets', [h('label', { class: 'tick' }, destroyed, h('span', null, 'Destroyed')), prefix], place);
}
