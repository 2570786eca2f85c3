// How far the region's backup reaches. The node decides the state; this file only shows it.

import { h, own } from './dom.js';
import { relative, time } from './format.js';
import { badge, facts } from './ui.js';

/**
 * The member `backup` of the region's status. A node of 0.3.0 leaves it out.
 * @typedef {object} Backup
 * @property {'verified' | 'failing' | 'pending' | 'unknown' | 'unverified' | 'none'} state
 * @property {string} [restorableUpTo]
 * @property {string} [verifiedAt]
 * @property {string} [error] which may quote another server
 * @property {Array<{node: string, target: string, error?: string, errorAt?: string}>} nodes
 * @property {string[]} [uncheckedNodes]
 * @property {{recoveryKey: string, at: string}} [recoveryKeyRehearsal]
 */

/** @type {Record<Backup['state'], {label: string, mood: 'good' | 'warn' | 'bad', meaning: string}>} */
const states = {
  verified: { label: 'Verified', mood: 'good', meaning: '' },
  failing: { label: 'Failing', mood: 'bad', meaning: 'The backup is failing.' },
  pending: { label: 'Not verified yet', mood: 'warn', meaning: 'The backup has not been verified yet.' },
  unknown: { label: 'Unknown', mood: 'warn', meaning: 'No node can tell whether the backup can be restored.' },
  unverified: { label: 'Unverified', mood: 'warn', meaning: 'Trent cannot verify what a backup command stores.' },
  none: { label: 'None', mood: 'warn', meaning: '' },
};

/** @param {Backup | undefined} backup */
const stateOf = (backup) => states[backup?.state ?? 'unknown'] ?? states.unknown;

/**
 * What is wrong with a backup that is set up, or null.
 * @param {Backup | undefined} backup
 */
export function backupProblem(backup) {
  const { mood, meaning } = stateOf(backup);
  if (mood === 'good' || !meaning) return null;
  return { mood, text: backup?.error ? `${meaning} Last error: ${backup.error}` : meaning };
}

/** @param {Backup | undefined} backup */
export function backupBadge(backup) {
  const { label, mood } = stateOf(backup);
  return badge(label, mood);
}

/**
 * @param {string | undefined} at
 * @param {string} otherwise
 */
const when = (at, otherwise) => (at ? [time(at), h('span', { class: 'quiet' }, ` (${relative(at)})`)] : otherwise);

/** @param {Backup | undefined} backup */
export function backupFacts(backup) {
  const nodes = backup?.nodes ?? [];
  const targets = [...new Set(nodes.map((n) => n.target))];
  const errors = nodes
    .filter((n) => n.error)
    .map((n) =>
      h('div', { class: 'notice bad' }, `Node ${n.node.slice(0, 8)}, `, time(n.errorAt), ': ', own(n.error ?? '')),
    );
  const unchecked = backup?.uncheckedNodes?.map((id) => id.slice(0, 8)).join(', ');
  return [
    facts([
      ['State', backupBadge(backup)],
      targets.length > 0 && ['Target', targets.map((target) => h('div', null, own(target)))],
      ['Restorable up to', when(backup?.restorableUpTo, 'Unknown')],
      ['Verified at', when(backup?.verifiedAt, 'Unknown')],
      ['Recovery key rehearsed', when(backup?.recoveryKeyRehearsal?.at, 'Not recorded')],
    ]),
    errors,
    unchecked && h('small', null, `Not checked: node ${unchecked}`),
  ];
}
