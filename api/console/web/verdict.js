// How the answers of the access analysis are shown. The service analyses; the browser only displays.

import { kms, pages } from './client.js';
import { h, own } from './dom.js';
import { principalLink } from './names.js';
import { badge, notice } from './ui.js';

/** @typedef {{Type: string, Arn?: string, Name?: string, Account?: string, External?: boolean}} Principal */
/** @typedef {{Conditions?: Array<{Text: string}>, Sources?: Array<{Text: string}>}} Clause */
/** @typedef {{Answer: string, Text: string, Ways?: Clause[], Unless?: Clause[], Unmet?: Clause[]}} Verdict */
/** @typedef {{Code: string, Message: string}} Warning */

/** @type {Record<string, [string, string]>} */
const answers = { Yes: ['Yes', 'good'], No: ['No', ''], OnlyIf: ['Only if', 'warn'], Unknown: ['Unknown', 'warn'] };

/** @param {string} answer */
export const answerBadge = (answer) => badge(...answers[answer] ?? answers.Unknown);

/** @param {string[]} actions */
export const actionNames = (actions) => actions.map((a) => a.replace(/^kms:/, '')).join(', ');

/** @param {Principal} p */
export const principalName = (p) => (p.Arn?.startsWith('arn:') && p.Type !== 'Provider' ? principalLink(p.Arn) : own(p.Name || p.Arn || p.Type));

/** @param {Clause} c */
const conditions = (c) => (c.Conditions ?? []).map((x) => x.Text).join(' and ');

/**
 * The conditions of a verdict in one line.
 * @param {Verdict} v
 */
export const conditionsOf = (v) => [(v.Ways ?? []).every(conditions) && (v.Ways ?? []).map(conditions).join(', or '),
  v.Unless?.length && `not when ${v.Unless.map(conditions).join(', or ')}`].filter(Boolean).join('; ');

/**
 * The statements behind a verdict.
 * @param {Verdict} v
 */
export function statements(v) {
  /** @type {Array<[string, string, Clause[] | undefined]>} */
  const kinds = [['Allows', 'good', v.Ways], ['Denies', 'bad', v.Unless], ['Condition not met', 'warn', v.Unmet]];
  const items = kinds.flatMap(([text, mood, clauses = []]) => clauses.map((c) => h('li', null, badge(text, mood), ' ',
    own((c.Sources ?? []).map((s) => s.Text).join(', with ')), conditions(c) && [', if ', own(conditions(c))])));
  return items.length > 0 && h('ul', { class: 'statements' }, items);
}

/** @param {Warning[]} [all] */
export const warnings = (all = []) => all.map((w) => h('div', { class: `notice ${/Public|Lockout/.test(w.Code) ? 'bad' : 'warn'}` }, own(w.Message)));

/**
 * Reads up to 300 principals from an operation of the analysis.
 * @param {string} operation
 * @param {object} input
 * @returns {Promise<{first: any, items: any[], more: boolean}>}
 */
export async function analyse(operation, input) {
  /** @type {any} */
  let first;
  const found = await pages(async (Marker) => {
    const out = await kms(operation, { ...input, Marker });
    first ??= out;
    return { items: out.Principals ?? [], next: out.NextMarker };
  }, 300);
  return { ...found, first };
}

/** @type {Record<string, [string, string]>} */
const changes = { Gains: ['gains', 'good'], Loses: ['loses', 'bad'], Changes: ['changes', 'warn'], Unknown: ['unknown', 'warn'] };

/**
 * Who would gain and lose what, if a policy replaced the one in force.
 * @param {string} KeyId
 * @param {string} Policy
 */
export async function difference(KeyId, Policy) {
  const { first, items, more } = await analyse('CompareKeyPolicies', { KeyId, Policy });
  return [warnings(first.Warnings), items.length ? h('ul', { class: 'statements' }, items.flatMap((p) => p.Changes.map((/** @type {any} */ c) =>
    h('li', null, h('strong', null, principalName(p.Principal)), ' ', badge(...changes[c.Change] ?? changes.Unknown), ' ', actionNames(c.Actions),
      c.After.Answer === 'OnlyIf' && [', only if ', own(conditionsOf(c.After))])))) : notice('Nobody gains or loses anything.'),
  more && notice(`These are the first ${items.length}; more may be affected.`)];
}
