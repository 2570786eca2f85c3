// Key policies that were edited but not saved. They outlast a change of page, and a bar on every page shows them.

import { fill, h } from './dom.js';
import { keyLink } from './names.js';
import { ask, button, refresh } from './ui.js';

/** @typedef {{text: string, base: string}} Draft base is the policy that the edit began with */

/** @type {Map<string, Draft>} */
const drafts = new Map();

export const draftBar = h('section', { class: 'drafts', 'aria-label': 'Unsaved changes' });

/** @param {string} id of a key */
export const draftOf = (id) => drafts.get(id);

/**
 * Keeps a draft, or drops it.
 * @param {string} id of a key
 * @param {Draft} [draft]
 */
export function setDraft(id, draft) {
  const had = drafts.has(id);
  if (draft) drafts.set(id, draft);
  else drafts.delete(id);
  if (had === drafts.has(id)) return;
  fill(draftBar, [...drafts.keys()].map((key) => h('div', null, h('span', null, 'Unsaved changes to the key policy of ', keyLink(key)),
    h('a', { href: `#/key/${key}/policy` }, 'Review'), button('Discard', async () => await discard([key]) && refresh(), { kind: 'link' }))));
}

/**
 * Asks before drafts are dropped.
 * @param {string[]} [ids] all if not given
 * @returns {Promise<boolean>} whether none of them is left
 */
export async function discard(ids = [...drafts.keys()]) {
  return !ids.some(draftOf) || ask({
    title: 'Discard the unsaved changes?', act: 'Discard', danger: true, body: h('p', null, 'The key policy stays as it was saved last.'),
    submit: () => ids.forEach((id) => setDraft(id)),
  });
}

let owner = '';

/**
 * Drafts outlast the end of a session, but only for the same user.
 * @param {string} arn of who has signed in
 */
export function draftsFor(arn) {
  if (arn !== owner) [...drafts.keys()].forEach((id) => setDraft(id));
  owner = arn;
}

addEventListener('beforeunload', (event) => { if (drafts.size) event.preventDefault(); });
