// Users, groups, roles and policies of the account.

import { current, iam, iamList, now } from './client.js';
import { callBars } from './chart.js';
import { kmipClient, vaultClient } from './clients.js';
import { credentials } from './credentials.js';
import { h, own } from './dom.js';
import { enrolledClients, keyringOf, kmipPath } from './enrol.js';
import { events } from './events.js';
import { day, relative, time } from './format.js';
import { keyLink, userAddress } from './names.js';
import { rootOf } from './policy.js';
import { ask, badge, button, card, cardWith, copyable, facts, field, head, later, notice, refresh, removal, say, select, show, table, tabs } from './ui.js';
import { logAddress, span, usage } from './usage.js';

/** @typedef {{plural: string, name: string, about: string}} Kind */

/** @type {Record<string, Kind>} */
const kinds = {
  user: { plural: 'Users', name: 'User', about: 'People, programs and appliances with credentials of their own.' },
  group: { plural: 'Groups', name: 'Group', about: 'Users that share policies.' },
  role: { plural: 'Roles', name: 'Role', about: 'Permissions that users and programs assume for a limited time.' },
  policy: { plural: 'Policies', name: 'Policy', about: 'Documents that allow or deny, for several identities.' },
};

/** @type {import('./main.js').Page} */
export function identities([kind = 'user', name]) {
  const k = Object.hasOwn(kinds, kind) ? kind : 'user';
  const enrol = [button('Enrol a KMIP client', () => kmipClient()), button('Enrol a Vault client', () => vaultClient())];
  /** @type {Array<[string, string]>} */
  const links = Object.entries(kinds).map(([to, { plural }]) => [`#/identities/${to}`, plural]);
  links.push(['#/identities/client', 'Clients']);
  if (kind === 'client') {
    return h('div', null, head('Identities', 'Users and roles that get keys by KMIP or by Vault’s API.', enrol),
      tabs('Kinds', links, '#/identities/client'), later(enrolledClients));
  }
  if (name && k !== 'policy') return detail(k, name);
  return h('div', null, head('Identities', kinds[k].about, button(`Create a ${kinds[k].name.toLowerCase()}`, () => make(k), { kind: 'primary' }), k === 'user' && enrol),
    tabs('Kinds', links, `#/identities/${k}`), later(() => overview(k)));
}

/** @param {string} kind */
async function overview(kind) {
  const { plural, name } = kinds[kind];
  const [{ items, more }, used] = await Promise.all([iamList(`List${plural}`, plural, kind === 'policy' ? { Scope: 'All' } : {}),
    kind === 'user' ? usage(span(now() / 1000 - 60)).catch(() => null) : null]);
  const calls = used && callBars(used.Callers ?? []);
  const rows = items.map((i) => {
    const label = i[`${name}Name`];
    return [kind === 'policy' ? button(own(label), () => policy(i), { kind: 'link' })
      : h('span', null, h('a', { href: `#/identities/${kind}/${encodeURIComponent(label)}` }, own(label)), i.Path === kmipPath && [' ', badge('KMIP')]),
    ...calls ? [calls(i.Arn)] : [], h('code', { class: 'quiet' }, own(i.Arn)), day(i.CreateDate)];
  });
  return card('', table(plural, ['Name', ...calls ? ['Calls today (UTC)'] : [], 'ARN', 'Created'], rows, `No ${plural.toLowerCase()} yet.`),
    calls && items.length > 0 && h('small', null, 'Calls are shown for the busiest callers.'), more && notice(`The first ${items.length} are shown.`));
}

/** @param {any} p */
async function policy(p) {
  const { PolicyVersion } = await iam('GetPolicyVersion', { PolicyArn: p.Arn, VersionId: p.DefaultVersionId });
  show(p.PolicyName, copyable(p.Arn, 'the ARN'), h('pre', { tabindex: '0' }, pretty(PolicyVersion.Document)));
}

/** @param {string} document as IAM writes it */
function pretty(document) {
  const text = decodeURIComponent(document);
  try { return JSON.stringify(JSON.parse(text), null, 2); } catch { return text; }
}

const example = () => JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action: ['kms:Decrypt', 'kms:DescribeKey'], Resource: '*' }] }, null, 2);

/** @param {string} value */
const documentField = (value) => field('Document', h('textarea', { name: 'document', class: 'code', rows: '14', spellcheck: 'false', required: true, value }));

/** @param {string} kind */
async function make(kind) {
  const { name } = kinds[kind];
  const trust = JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Principal: { AWS: rootOf(current()?.account ?? '') }, Action: 'sts:AssumeRole' }] }, null, 2);
  let made = '';
  await ask({
    title: `Create a ${name.toLowerCase()}`, act: 'Create', wide: kind === 'role' || kind === 'policy',
    body: [field('Name', h('input', { name: 'name', required: true, maxlength: '64', pattern: '[\\w+=,.@\\-]+', spellcheck: 'false', autocomplete: 'off' }), 'Letters, digits and + = , . @ _ -'),
      kind === 'role' && documentField(trust), kind === 'policy' && documentField(example())],
    async submit(form) {
      made = String(form.get('name'));
      await iam(`Create${name}`, { [`${name}Name`]: made, [kind === 'role' ? 'AssumeRolePolicyDocument' : 'PolicyDocument']: form.get('document') ?? undefined });
    },
  }) && (kind === 'policy' ? refresh() : location.assign(`#/identities/${kind}/${encodeURIComponent(made)}`));
}

/**
 * @param {string} kind
 * @param {string} id
 */
function detail(kind, id) {
  const { name, plural } = kinds[kind];
  const who = { [`${name}Name`]: id };
  return h('div', null, h('a', { class: 'back', href: `#/identities/${kind}` }, `‹ ${plural}`), head(own(id), name, button('Delete', async () => {
    await ask({
      title: `Delete ${id}?`, act: 'Delete', danger: true, body: h('p', null, 'First remove its credentials, groups and policies. Key policies and grants that name it stop working permanently, even for a new one with the same name.'),
      submit: () => iam(`Delete${name}`, who),
    }) && location.assign(`#/identities/${kind}`);
  }, { kind: 'danger-text' })), later(async () => {
    const found = (await iam(`Get${name}`, who))[name];
    const keyring = kind === 'user' && keyringOf(found);
    return [h('div', { class: 'split wide even' }, policies(name, who), h('div', { class: 'stack' },
      card('About', facts([['ARN', copyable(found.Arn, 'the ARN')], ['Created', time(found.CreateDate)], keyring ? ['Keyring', keyLink(keyring)] : null,
        kind === 'role' && ['Last use', found.RoleLastUsed?.LastUsedDate ? relative(found.RoleLastUsed.LastUsedDate) : 'never in this region'],
        kind === 'user' && ['Groups', groups(who)]]),
      kind === 'role' && h('details', null, h('summary', null, 'Trust policy'), h('pre', { tabindex: '0' }, pretty(found.AssumeRolePolicyDocument)))),
      kind === 'group' && members(who))),
    kind === 'user' && credentials(found),
    kind !== 'group' && cardWith('Recent activity', h('a', { href: logAddress({ user: found.Arn }) }, 'Search it in the audit log'), events({ user: found.Arn }, 10))];
  }));
}

/** @param {{PolicyName: string, PolicyArn: string}} p an attached policy */
const managed = ({ PolicyName, PolicyArn }) => button(own(PolicyName), async () => policy((await iam('GetPolicy', { PolicyArn })).Policy), { kind: 'link' });

/**
 * Rows for the policies that a user has through groups.
 * @param {Record<string, string>} who
 */
async function ofGroups(who) {
  const { items } = await iamList('ListGroupsForUser', 'Groups', who);
  return (await Promise.all(items.map(async ({ GroupName }) => {
    const [attached, inline] = await Promise.all([iamList('ListAttachedGroupPolicies', 'AttachedPolicies', { GroupName }), iamList('ListGroupPolicies', 'PolicyNames', { GroupName })]);
    return [...attached.items.map(managed), ...inline.items.map((name) => button(own(name), () => edit('Group', { GroupName }, name), { kind: 'link' }))]
      .map((link) => [link, ['Of the group ', h('a', { href: `#/identities/group/${encodeURIComponent(GroupName)}` }, own(GroupName))], '']);
  }))).flat();
}

/**
 * @param {string} name of the kind
 * @param {Record<string, string>} who
 */
const policies = (name, who) => cardWith('Policies', [button('Attach a policy', async () => {
  const { items } = await iamList('ListPolicies', 'Policies', { Scope: 'All' });
  await ask({
    title: 'Attach a policy', act: 'Attach', body: field('Policy', select('arn', items.map((p) => [p.Arn, p.PolicyName]))),
    submit: (form) => iam(`Attach${name}Policy`, { ...who, PolicyArn: form.get('arn') }),
  }) && refresh();
}), button('Add an inline policy', () => edit(name, who, ''))], later(async () => {
  const [attached, inline] = await Promise.all([iamList(`ListAttached${name}Policies`, 'AttachedPolicies', who), iamList(`List${name}Policies`, 'PolicyNames', who)]);
  const inherited = name === 'User' ? await ofGroups(who).catch((error) => (error.denied ? [['Hidden from you', 'Policies of groups', '']] : Promise.reject(error))) : [];
  const effect = 'What it allows or denies no longer applies, at once.';
  const rows = [...attached.items.map((p) => [managed(p), 'Managed policy',
    removal('Detach', p.PolicyName, effect, () => iam(`Detach${name}Policy`, { ...who, PolicyArn: p.PolicyArn }))]),
  ...inline.items.map((/** @type {string} */ PolicyName) => [button(own(PolicyName), () => edit(name, who, PolicyName), { kind: 'link' }), 'Inline policy',
    removal('Delete', PolicyName, effect, () => iam(`Delete${name}Policy`, { ...who, PolicyName }))]), ...inherited];
  return table('Policies', ['Policy', 'Kind', ''], rows, 'No policies: only key policies and grants that name it give it permissions.');
}));

/**
 * @param {string} name of the kind
 * @param {Record<string, string>} who
 * @param {string} PolicyName
 */
async function edit(name, who, PolicyName) {
  const text = PolicyName ? pretty((await iam(`Get${name}Policy`, { ...who, PolicyName })).PolicyDocument) : example();
  await ask({
    title: PolicyName || 'Add an inline policy', act: 'Save', wide: true, body: [field('Name', h('input', { name: 'name', required: true, value: PolicyName, readonly: Boolean(PolicyName), pattern: '[\\w+=,.@\\-]+' })), documentField(text)],
    submit: (form) => iam(`Put${name}Policy`, { ...who, PolicyName: form.get('name'), PolicyDocument: form.get('document') }),
  }) && (say('The policy is saved.'), refresh());
}

/** @param {Record<string, string>} who */
const groups = (who) => later(async () => {
  const { items } = await iamList('ListGroupsForUser', 'Groups', who);
  return [items.map(({ GroupName }) => h('div', { class: 'actions' }, h('a', { href: `#/identities/group/${encodeURIComponent(GroupName)}` }, own(GroupName)),
    button('×', async () => { await iam('RemoveUserFromGroup', { ...who, GroupName }); refresh(); }, { kind: 'link', label: `Leave ${GroupName}` }))),
  button('Add to a group', async () => {
    const found = await iamList('ListGroups', 'Groups');
    if (!found.items.length) throw new Error('There is no group yet. Create one first.');
    await ask({ title: 'Add to a group', act: 'Add', body: field('Group', select('group', found.items.map((g) => [g.GroupName, g.GroupName]))), submit: (form) => iam('AddUserToGroup', { ...who, GroupName: form.get('group') }) }) && refresh();
  }, { kind: 'link' })];
});

/** @param {Record<string, string>} who */
const members = (who) => card('Members', later(async () => {
  const { items } = await iamList('GetGroup', 'Users', who);
  return table('Members', ['User'], items.map((u) => [h('a', { href: userAddress(u.UserName) }, own(u.UserName))]), 'Nobody yet.');
}));
