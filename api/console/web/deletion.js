// The last questions before keys are deleted.

import { kms } from './client.js';
import { fill, h } from './dom.js';
import { day } from './format.js';
import { alert, ask, field, later, tick } from './ui.js';

/** @typedef {import('./dom.js').Child} Child */

/**
 * Asks before keys are scheduled for deletion, with their last use.
 * @param {string[]} ids
 * @param {string} what
 * @param {(input: object) => Promise<unknown>} act
 * @param {Child} [more] what else there is to know
 */
export function scheduleDeletion(ids, what, act, more) {
  const after = h('strong', null, '30 days');
  const days = h('input', { name: 'days', type: 'number', min: '7', max: '30', value: '30', required: true, oninput: () => fill(after, `${days.value} days`) });
  const uses = later(async () => {
    const some = await Promise.all(ids.slice(0, 10).map((KeyId) => kms('GetKeyLastUsage', { KeyId }).catch((error) => ({ KeyId, error }))));
    return h('ul', { class: 'uses' }, some.map((u) => h('li', null, h('code', null, u.KeyId), ' ',
      u.error ? alert(u.error) : u.KeyLastUsage?.Timestamp ? h('strong', null, 'last used ', day(u.KeyLastUsage.Timestamp), ` to ${u.KeyLastUsage.Operation}`)
        : ['not used since ', day(u.TrackingStartDate)],
      u.SecretCount > 0 && h('strong', null, `; its secrets (${u.SecretCount}) are erased with it`))), ids.length > 10 && h('li', null, `and ${ids.length - 10} more`));
  });
  return ask({
    title: `Schedule the deletion of ${what}?`, act: 'Schedule deletion', danger: true,
    body: [h('p', null, 'What a deleted key has encrypted can never be read again. Until then the key cannot be used, and you can cancel.'), more, uses,
      field('Waiting period in days', days, '7 to 30'), tick('sure', ['Nothing needs this any more. Delete it after ', after, '.'])],
    async submit(form) {
      if (!form.has('sure')) throw new Error('Tick the box to confirm.');
      await act({ PendingWindowInDays: Number(form.get('days')) });
    },
  });
}
