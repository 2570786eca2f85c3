// Who can use a key, and giving access.

import { current, kms } from './client.js';
import { fill, h, own } from './dom.js';
import { draftOf } from './drafts.js';
import { aliasOf, principalLink } from './names.js';
import { levelsOf, principals, secretLevels, withAccess } from './policy.js';
import { afterTyping, ask, button, cardWith, field, later, notice, optional, refresh, say, show, table } from './ui.js';
import { actionNames, analyse, answerBadge, conditionsOf, difference, principalName, statements, warnings } from './verdict.js';

/** @typedef {import('./key.js').Metadata} Metadata */
/** @typedef {import('./verdict.js').Verdict} Verdict */

/**
 * @typedef {object} Row
 * @property {import('./verdict.js').Principal} Principal
 * @property {Array<Verdict & {Actions: string[]}>} [Access]
 * @property {Array<Verdict & {Kind: string, Action?: string, Via?: string[]}>} [Indirect]
 * @property {boolean} [MoreIndirect]
 */

/** The actions that get a column, if they suit the key. The others are behind "Why?". */
const columns = {
  'kms:Encrypt': 'Encrypt', 'kms:Decrypt': 'Decrypt', 'kms:GenerateDataKey': 'Data keys', 'kms:Sign': 'Sign', 'kms:Verify': 'Verify',
  'kms:GenerateMac': 'Generate MAC', 'kms:VerifyMac': 'Verify MAC', 'kms:DeriveSharedSecret': 'Derive secret', 'kms:Decapsulate': 'Decapsulate',
  'secrets:GetSecretValue': 'Read secrets', 'secrets:CreateSecret': 'Store secrets',
  'kms:PutKeyPolicy': 'Change policy', 'kms:ScheduleKeyDeletion': 'Delete',
};

/** @type {Record<string, string>} */
const ways = { AssumeRole: 'assuming a role', PutKeyPolicy: 'changing the key policy', CreateGrant: 'creating a grant', IAM: 'changing IAM',
  TagResource: 'adding a tag', UntagResource: 'removing a tag', CreateAlias: 'adding an alias', UpdateAlias: 'moving an alias', DeleteAlias: 'removing an alias',
  ReEncryptFrom: 're-encrypting to another key' };

/** @param {NonNullable<Row['Indirect']>[number]} way */
const indirect = (way) => [`By ${ways[way.Kind] ?? way.Kind}`, (way.Via ?? []).filter((arn) => !/:key\//.test(arn)).map((arn, i) => [i ? ' → ' : ': ', principalLink(arn)]),
  way.Answer === 'OnlyIf' && [', only if ', own(conditionsOf(way))], way.Answer === 'Unknown' && ', perhaps'];

/** @param {Row} row */
const why = ({ Principal, Access = [], Indirect = [] }) => show(`What ${Principal.Name || Principal.Type} may do`,
  Access.map((a) => h('div', { class: 'stack' }, h('p', null, answerBadge(a.Answer), ' ', actionNames(a.Actions)), h('p', { class: 'quiet' }, own(a.Text)), statements(a))),
  Indirect.map((way) => h('div', { class: 'stack' }, h('p', null, indirect(way)), h('p', { class: 'quiet' }, own(way.Text)), statements(way))));

/**
 * @param {Metadata} key
 * @param {boolean} keyring
 * @param {boolean} IncludeNoAccess
 */
async function matrix(key, keyring, IncludeNoAccess) {
  const { first, items, more } = await analyse('GetKeyAccess', { KeyId: key.KeyId, IncludeNoAccess });
  const shown = Object.entries(columns).filter(([action]) => first.Actions.includes(action) && (keyring || !action.startsWith('secrets:')));
  /** @param {Row} row of somebody who may be listed only for actions that have no column */
  const others = ({ Access = [] }) => {
    const may = Access.filter((a) => a.Answer !== 'No').flatMap((a) => a.Actions);
    return may.length > 0 && !shown.some(([action]) => may.includes(action))
      && h('div', { class: 'fine' }, `Only ${actionNames(may.slice(0, 2))}${may.length > 2 ? ` and ${may.length - 2} more` : ''}`);
  };
  /** @param {Row} row */
  const cells = (row) => [
    [principalName(row.Principal), row.Principal.Type !== 'Root' && h('small', null, row.Principal.External ? ' outside this account' : ` ${row.Principal.Type.toLowerCase()}`), others(row)],
    ...shown.map(([action]) => {
      const verdict = row.Access?.find((a) => a.Actions.includes(action));
      if (!verdict || verdict.Answer === 'No') return h('span', { class: 'quiet' }, 'No');
      return [answerBadge(verdict.Answer), verdict.Answer === 'OnlyIf' && h('div', { class: 'fine' }, own(conditionsOf(verdict)))];
    }),
    [(row.Indirect ?? []).map((way) => h('div', { class: 'fine' }, indirect(way))), row.MoreIndirect && h('div', { class: 'fine' }, 'and more')],
    button('Why?', () => why(row), { kind: 'link', label: `Why ${row.Principal.Name || row.Principal.Type} may or may not` })];
  return [warnings(first.Warnings), h('div', { class: 'matrix' },
    table('Who can do what with this key', ['Who', ...shown.map(([, text]) => text), 'Indirectly', ''], items.map(cells), 'Nobody can use this key.')),
    more && notice(`The first ${items.length} are shown.`),
    h('details', null, h('summary', null, 'What this assumes'), h('ul', null, (first.Assumptions ?? []).map((/** @type {string} */ text) => h('li', null, own(text)))))];
}

/**
 * The page about who can use a key.
 * @param {Metadata} key
 * @param {string} _alias
 * @param {number} [held] the number of its secrets
 */
export function access(key, _alias, held) {
  const place = h('div');
  const load = () => fill(place, later(() => optional(matrix(key, Boolean(held), all.checked), 'kms:GetKeyPolicy, kms:ListGrants and iam:GetAccountAuthorizationDetails')));
  const all = h('input', { type: 'checkbox', onchange: load });
  load();
  return cardWith('Who can use this key', [h('label', { class: 'tick' }, all, h('span', null, 'Also show who cannot')),
    button('Give access', () => giveAccess(key, '', held ? 'secrets:GetSecretValue' : ''), { kind: 'primary' })], place);
}

/**
 * Asks who gets which access, shows the difference, and saves the key policy.
 * @param {Metadata} key
 * @param {string} [who] an ARN to propose
 * @param {string} [action] that the proposed level has to allow
 */
export async function giveAccess(key, who = '', action = '') {
  const { KeyId } = key;
  if (draftOf(KeyId)) throw new Error('The policy of this key has unsaved changes. Save or discard them first.');
  const [{ Policy }, alias, { items }] = await Promise.all([kms('GetKeyPolicy', { KeyId }), aliasOf(KeyId), principals().catch(() => ({ items: [] }))]);
  const levels = [...action.startsWith('secrets:') ? secretLevels : [], ...levelsOf(key)];
  const proposed = levels.find((l) => l.actions.some((a) => (a.endsWith('*') ? action.startsWith(a.slice(0, -1)) : a === action))) ?? levels[0];
  const person = h('input', {
    required: true, list: 'people', autocomplete: 'off', spellcheck: 'false', value: items.filter((p) => p.name === items.find((q) => q.arn === who)?.name).length === 1 ? who.replace(/^.*\//, '') : who,
  });
  const choice = h('fieldset', { class: 'kinds levels' }, h('legend', null, 'Level'), levels.map((l, i) => h('label', { class: 'kind' },
    h('input', { type: 'radio', name: 'level', value: i, checked: l === proposed }), h('span', null, h('strong', null, l.name), h('small', null, l.about)))));
  const effect = h('div', { 'aria-live': 'polite' });
  /** The new policy; "" while the field names nobody, or several. */
  const next = () => {
    const typed = person.value.trim();
    const named = items.filter((p) => p.name === typed);
    const arn = typed.startsWith('arn:') ? typed : named.length === 1 && named[0].arn;
    return arn ? withAccess(Policy, arn, levels[Number(/** @type {HTMLInputElement} */ (choice.querySelector(':checked')).value)]) : '';
  };
  const preview = () => fill(effect, next()
    ? later(async () => [h('h3', null, 'When you save'), await optional(difference(KeyId, next()), 'kms:ListGrants and iam:GetAccountAuthorizationDetails')])
    : h('p', { class: 'quiet' }, 'Choose somebody to see the difference.'));
  person.addEventListener('input', () => fill(effect));
  afterTyping(person, preview);
  choice.addEventListener('change', preview);
  preview();
  const saved = await ask({
    title: `Give access to ${alias || KeyId}`, act: 'Save', wide: true,
    body: [field('User or role', person, `A name in account ${current()?.account}, or an ARN`),
      h('datalist', { id: 'people' }, items.map((p) => h('option', { value: p.name }, p.kind))), choice, effect],
    async submit() {
      if (!next()) throw new Error(`“${person.value}” is not the name of exactly one user or role. Choose from the list, or give an ARN.`);
      if ((await kms('GetKeyPolicy', { KeyId })).Policy !== Policy) throw new Error('Somebody has changed the key policy meanwhile. Cancel and start again.');
      await kms('PutKeyPolicy', { KeyId, Policy: next(), PolicyName: 'default' });
    },
  });
  if (!saved) return;
  say('The key policy is saved.');
  refresh();
}
