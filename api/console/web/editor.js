// The editor of key policies, which checks the policy while the user types, and says what a change would do.

import { kms } from './client.js';
import { fill, h, own } from './dom.js';
import { discard, draftOf, setDraft } from './drafts.js';
import { afterTyping, ask, badge, button, cardWith, later, optional, refresh, say } from './ui.js';
import { difference, warnings } from './verdict.js';

/** @typedef {import('./key.js').Metadata} Metadata */

/**
 * Where a text stops being valid JSON.
 * @param {string} text
 * @param {unknown} error
 */
function syntaxError(text, error) {
  const message = error instanceof Error ? error.message : String(error);
  const at = /position (\d+)/.exec(message);
  if (!at) return message;
  const before = text.slice(0, Number(at[1])).split('\n');
  return `Line ${before.length}, column ${before[before.length - 1].length + 1}: ${message.replace(/ in JSON at position.*/, '')}`;
}

/**
 * What is wrong with a key policy, and what its author should know. The service checks it as PutKeyPolicy would.
 * @param {string} Policy
 * @returns {Promise<{problem?: string, unchecked?: boolean, Warnings?: import('./verdict.js').Warning[]}>}
 */
async function review(Policy) {
  try {
    JSON.parse(Policy);
  } catch (error) {
    return { problem: syntaxError(Policy, error) };
  }
  return kms('CheckPolicy', { Policy, PolicyType: 'KeyPolicy' })
    .catch((error) => (/^(Malformed|Validation|LimitExceeded)/.test(error.code) ? { problem: error.message } : { unchecked: true }));
}

/**
 * The editor of a key's policy.
 * @param {Metadata} key
 */
export const editor = ({ KeyId }) => later(async () => {
  const { Policy } = await kms('GetKeyPolicy', { KeyId });
  const stored = JSON.stringify(JSON.parse(Policy), null, 2);
  const { text: value, base } = draftOf(KeyId) ?? { text: stored, base: Policy };
  const text = h('textarea', { class: 'code', spellcheck: 'false', rows: '24', 'aria-label': 'Key policy', 'aria-describedby': 'policy-state', value });
  const state = h('div', { id: 'policy-state', class: 'stack', 'aria-live': 'polite' });
  const save = button('Review and save', put, { kind: 'primary', disabled: true });
  let turn = 0;
  async function check() {
    const mine = ++turn;
    const { problem, unchecked, Warnings } = await review(text.value);
    if (mine !== turn) return;
    text.setAttribute('aria-invalid', String(Boolean(problem)));
    save.disabled = Boolean(problem) || text.value === stored;
    const bytes = new TextEncoder().encode(text.value).length;
    fill(state, problem ? h('div', { class: 'notice bad' }, own(problem))
      : h('p', null, unchecked ? badge('Checked when you save') : badge('Valid', 'good'), ` ${bytes.toLocaleString()} of 32,768 bytes`), warnings(Warnings));
  }
  async function put() {
    const next = text.value;
    const overtaken = (await kms('GetKeyPolicy', { KeyId })).Policy !== base;
    const saved = await ask({
      title: 'Save this key policy?', act: 'Save', wide: true,
      body: [overtaken && h('div', { class: 'notice warn' }, 'Somebody has changed the policy since you began. Saving undoes that change.'),
        h('p', null, 'It takes effect at once, everywhere in the region.'),
        later(() => optional(difference(KeyId, next), 'kms:ListGrants and iam:GetAccountAuthorizationDetails to see the difference'))],
      submit: () => kms('PutKeyPolicy', { KeyId, Policy: next, PolicyName: 'default' }),
    });
    if (!saved) return;
    setDraft(KeyId);
    say('The key policy is saved.');
    refresh();
  }
  text.addEventListener('input', () => {
    setDraft(KeyId, text.value === stored ? undefined : { text: text.value, base });
    save.disabled = true;
    turn++;
  });
  afterTyping(text, check);
  check();
  return cardWith('Key policy', [button('Start over', async () => await discard([KeyId]) && refresh()), save], state, text);
});
