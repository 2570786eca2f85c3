// One search box for keys, people and pages.

import { kms } from './client.js';
import { fill, h, own } from './dom.js';
import { keyName } from './names.js';
import { principals } from './policy.js';
import { afterTyping, explain, show } from './ui.js';

/** @typedef {{to: string, name: string, kind: string}} Hit */

/** @param {Hit[]} pages */
export function search(pages) {
  if (document.querySelector('dialog[open]')) return;
  const hits = h('ul', { class: 'hits' });
  const status = h('small', { role: 'status' });
  const people = principals();
  people.catch(() => {}); // find reports it
  let turn = 0;
  async function find() {
    const mine = ++turn;
    const text = input.value.trim();
    /** @param {{name: string}} x */
    const matches = (x) => x.name.toLowerCase().includes(text.toLowerCase());
    /** @type {string[]} */
    const left = [];
    /** @param {string} what */
    const without = (what) => (/** @type {any} */ error) => { left.push(error.denied ? `You may not list ${what}.` : explain(error)); return []; };
    /** @type {Hit[][]} */
    const found = text ? await Promise.all([
      kms('SearchKeys', { Text: text, Limit: 8 }).then((out) => {
        if (out.Truncated) left.push('More keys may match.');
        return out.Keys.map((/** @type {any} */ k) => ({ to: `#/key/${k.KeyId}`, name: keyName(k), kind: 'key' }));
      }, without('keys')),
      people.then(({ items, more }) => {
        if (more || items.filter(matches).length > 6) left.push('More users and roles may match.');
        return items.filter(matches).slice(0, 6).map((p) => ({ ...p, to: `#/identities/${p.kind}/${encodeURIComponent(p.name)}` }));
      }, without('users and roles'))]) : [];
    if (mine !== turn) return;
    fill(hits, [...pages.filter(matches), ...found.flat()].map((x) => h('li', null, h('a', { href: x.to }, own(x.name), h('small', null, ` ${x.kind}`)))));
    fill(status, [!hits.children.length && 'Nothing matches.', ...left].filter(Boolean).join(' '));
  }
  const input = h('input', { 'aria-label': 'Search keys, people and pages', autocomplete: 'off', spellcheck: 'false', maxlength: '256' });
  const stop = afterTyping(input, find);
  const dialog = show('Search', input, hits, status);
  dialog.classList.add('finder');
  // Enter must not submit the dialog's form, which would close it before the hits are there.
  input.addEventListener('keypress', (event) => { if (event.key === 'Enter') event.preventDefault(); });
  dialog.addEventListener('keydown', async (event) => {
    const stops = [input, ...hits.querySelectorAll('a')];
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step) {
      event.preventDefault();
      stops.at((stops.findIndex((e) => e === document.activeElement) + step) % stops.length)?.focus();
    } else if (event.key === 'Enter' && event.target === input) {
      event.preventDefault();
      stop();
      await find();
      if (dialog.open) hits.querySelector('a')?.click();
    }
  });
  find();
}
