// The last questions before keys are deleted.

import { kms } from './client.js';
import { fill, h } from './dom.js';
import { number, relative, time } from './format.js';
import { keyLink } from './names.js';
import { alert, ask, field, later, tick } from './ui.js';
import { callBy, usage } from './usage.js';

/** @typedef {import('./dom.js').Child} Child */

/**
 * When a key was last used, and by whom if the user may see that.
 * @param {string} KeyId
 * @param {boolean} [deleting] also warns of what a deletion erases
 * @returns {Promise<Child>}
 */
export async function lastUse(KeyId, deleting) {
  const [u, counted] = await Promise.all([kms('GetKeyLastUsage', { KeyId }), usage({ KeyId }).catch(() => null)]);
  const [recorded, latest] = [u.KeyLastUsage?.Timestamp ?? 0, counted?.LastUse];
  const silent = counted?.Gaps?.some((g) => g.Reason === 'Unreachable');
  return h('span', null, latest && latest.Time + 1 >= recorded ? callBy(latest)
    : recorded ? [relative(recorded), ` (${u.KeyLastUsage.Operation}, `, time(recorded), '), perhaps later; the caller is not known']
      : ['none since ', time(u.TrackingStartDate)],
  silent && '. A node is unreachable and may know of a later use',
  deleting && u.SecretCount > 0 && h('div', { class: 'notice bad' }, `The deletion erases its ${u.SecretCount === 1 ? 'secret' : `${number(u.SecretCount)} secrets`}.`));
}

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
    const some = await Promise.all(ids.slice(0, 10).map((id) => lastUse(id, true).catch(alert)));
    return h('ul', { class: 'uses' }, some.map((use, i) => h('li', null, ids.length > 1 && [keyLink(ids[i]), '. '], h('strong', null, 'Last use: '), use)),
      ids.length > 10 && h('li', null, `${ids.length - 10} more keys were not checked`));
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
