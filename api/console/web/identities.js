// Users, groups, roles and policies of the account.

import { current, iam, node, pages } from './client.js';
import { h, own } from './dom.js';
import { events } from './events.js';
import { millis, relative, time } from './format.js';
import { list } from './xml.js';
import { ask, badge, button, card, copyable, facts, field, head, later, mood, notice, optional, refresh, say, select, show, table, tabs } from './ui.js';
import { logAddress } from './usage.js';

/** @typedef {{plural: string, title: string, name: string, about: string}} Kind */

/** @type {Record<string, Kind>} */
const kinds = {
  user: { plural: 'Users', title: 'Users', name: 'User', about: 'People and programs with access keys of their own.' },
  group: { plural: 'Groups', title: 'Groups', name: 'Group', about: 'Users that share policies.' },
  role: { plural: 'Roles', title: 'Roles', name: 'Role', about: 'Rights that users and programs take on for a limited time.' },
  policy: { plural: 'Policies', title: 'Policies', name: 'Policy', about: 'Documents that allow or deny, for several identities.' },
};

/**
 * @param {string} action
 * @param {string} member
 * @param {object} [input]
 */
const all = (action, member, input = {}) => pages(async (Marker) => {
  const out = await iam(action, { ...input, Marker, MaxItems: 200 });
  return { items: list(out[member]), next: out.IsTruncated === 'true' ? out.Marker : undefined };
}, 1000);

/** @type {import('./main.js').Page} */
export function identities([kind = 'user', name]) {
  const k = Object.hasOwn(kinds, kind) ? kind : 'user';
  if (name && k !== 'policy') return detail(k, name);
  return h('div', null, head('Identities', kinds[k].about, button(`Create a ${kinds[k].name.toLowerCase()}`, () => make(k), { kind: 'primary' })),
    tabs('Kinds', Object.entries(kinds).map(([to, { title }]) => [`#/identities/${to}`, title]), `#/identities/${k}`), later(() => overview(k)));
}

/** @param {string} kind */
async function overview(kind) {
  const { plural, name } = kinds[kind];
  const { items, more } = await all(`List${plural}`, plural, kind === 'policy' ? { Scope: 'All' } : {});
  const rows = items.map((i) => {
    const label = i[`${name}Name`];
    return [kind === 'policy' ? button(own(label), () => policy(i), { kind: 'link' }) : h('a', { href: `#/identities/${kind}/${encodeURIComponent(label)}` }, own(label)), h('code', null, own(i.Arn)), time(i.CreateDate)];
  });
  return card('', table(plural, ['Name', 'ARN', 'Created'], rows, `No ${plural.toLowerCase()} yet.`), more && notice(`The first ${items.length} are shown.`));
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
  const trust = JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Principal: { AWS: `arn:${node.partition}:iam::${current()?.account}:root` }, Action: 'sts:AssumeRole' }] }, null, 2);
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
      title: `Delete ${id}?`, act: 'Delete', danger: true, body: h('p', null, 'First remove its access keys, groups and policies. Key policies and grants that name it stop working for good, even for a new one with the same name.'),
      submit: () => iam(`Delete${name}`, who),
    }) && location.assign(`#/identities/${kind}`);
  }, { kind: 'danger-text' })), later(async () => {
    const found = (await iam(`Get${name}`, who))[name];
    return [h('div', { class: 'cards' }, card('About', facts([['ARN', copyable(found.Arn, 'the ARN')], ['Created', time(found.CreateDate)],
      kind === 'role' && ['Last use', found.RoleLastUsed?.LastUsedDate ? relative(found.RoleLastUsed.LastUsedDate) : 'never in this region']]),
      kind === 'role' && h('details', null, h('summary', null, 'Who may assume it'), h('pre', { tabindex: '0' }, pretty(found.AssumeRolePolicyDocument)))),
    policies(name, who), kind === 'user' && accessKeys(who), kind === 'user' && groups(who), kind === 'group' && members(who)),
    kind !== 'group' && card('Recent activity', h('a', { href: logAddress({ user: found.Arn }) }, 'Search it in the audit log'), events({ user: found.Arn }, 10))];
  }));
}

/** @param {{PolicyName: string, PolicyArn: string}} p an attached policy */
const managed = ({ PolicyName, PolicyArn }) => button(own(PolicyName), async () => policy((await iam('GetPolicy', { PolicyArn })).Policy), { kind: 'link' });

/**
 * Rows for the policies that a user has through groups.
 * @param {Record<string, string>} who
 */
async function ofGroups(who) {
  const { items } = await all('ListGroupsForUser', 'Groups', who);
  return (await Promise.all(items.map(async ({ GroupName }) => {
    const [attached, inline] = await Promise.all([all('ListAttachedGroupPolicies', 'AttachedPolicies', { GroupName }), all('ListGroupPolicies', 'PolicyNames', { GroupName })]);
    return [...attached.items.map(managed), ...inline.items.map((name) => button(own(name), () => edit('Group', { GroupName }, name), { kind: 'link' }))]
      .map((link) => [link, ['Of the group ', h('a', { href: `#/identities/group/${encodeURIComponent(GroupName)}` }, own(GroupName))], '']);
  }))).flat();
}

/**
 * @param {string} name of the kind
 * @param {Record<string, string>} who
 */
const policies = (name, who) => card('Policies', later(async () => {
  const [attached, inline] = await Promise.all([all(`ListAttached${name}Policies`, 'AttachedPolicies', who), all(`List${name}Policies`, 'PolicyNames', who)]);
  const inherited = name === 'User' ? await ofGroups(who).catch((error) => (error.denied ? [['Hidden from you', 'Policies of groups', '']] : Promise.reject(error))) : [];
  const rows = [...attached.items.map((p) => [managed(p), 'Managed policy', button('Detach', async () => { await iam(`Detach${name}Policy`, { ...who, PolicyArn: p.PolicyArn }); refresh(); }, { kind: 'danger-text', label: `Detach ${p.PolicyName}` })]),
    ...inline.items.map((/** @type {string} */ PolicyName) => [button(own(PolicyName), () => edit(name, who, PolicyName), { kind: 'link' }), 'Inline policy',
      button('Delete', async () => { await iam(`Delete${name}Policy`, { ...who, PolicyName }); refresh(); }, { kind: 'danger-text', label: `Delete ${PolicyName}` })]), ...inherited];
  return [table('Policies', ['Policy', 'Kind', ''], rows, 'No policies: only key policies and grants that name it give it permissions.'), h('div', { class: 'actions' },
    button('Attach a policy', async () => {
      const { items } = await all('ListPolicies', 'Policies', { Scope: 'All' });
      await ask({ title: 'Attach a policy', act: 'Attach', body: field('Policy', select('arn', items.map((p) => [p.Arn, p.PolicyName]))), submit: (form) => iam(`Attach${name}Policy`, { ...who, PolicyArn: form.get('arn') }) }) && refresh();
    }), button('Add an inline policy', () => edit(name, who, '')))];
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
  }) && (say('The policy is in force.'), refresh());
}

/** The age in milliseconds from which on an access key should be replaced. */
const old = 90 * 86_400_000;

/** @param {Record<string, string>} who */
const accessKeys = (who) => card('Access keys', later(async () => {
  const { items } = await all('ListAccessKeys', 'AccessKeyMetadata', who);
  const uses = await Promise.all(items.map(({ AccessKeyId }) => iam('GetAccessKeyLastUsed', { AccessKeyId })
    .then(({ AccessKeyLastUsed: used }) => (used?.LastUsedDate ? relative(used.LastUsedDate) : 'never'))).map((use) => optional(use, 'iam:GetAccessKeyLastUsed')));
  return [table('Access keys', ['Access key ID', 'Status', 'Created', 'Last use', ''], items.map((k, i) => [h('code', null, k.AccessKeyId), badge(k.Status, mood(k.Status)),
    h('span', null, relative(k.CreateDate), Date.now() - millis(k.CreateDate) > old && [' ', badge('replace it', 'warn')]), uses[i], h('span', { class: 'actions' },
      button(k.Status === 'Active' ? 'Deactivate' : 'Activate', async () => { await iam('UpdateAccessKey', { ...who, AccessKeyId: k.AccessKeyId, Status: k.Status === 'Active' ? 'Inactive' : 'Active' }); refresh(); }),
      button('Delete', async () => {
        await ask({ title: 'Delete this access key?', act: 'Delete', danger: true, body: h('p', null, 'Programs that sign with it are refused at once.'), submit: () => iam('DeleteAccessKey', { ...who, AccessKeyId: k.AccessKeyId }) }) && refresh();
      }, { kind: 'danger-text', label: `Delete the access key ${k.AccessKeyId}` }))])), button('Create an access key', async () => {
    const { AccessKey: k } = await iam('CreateAccessKey', who);
    refresh();
    show('The new access key', notice('The secret is shown this once. Copy it now.'), facts([['Access key ID', copyable(k.AccessKeyId, 'the access key ID')], ['Secret access key', copyable(k.SecretAccessKey, 'the secret')]]));
  })];
}));

/** @param {Record<string, string>} who */
const groups = (who) => card('Groups', later(async () => {
  const { items } = await all('ListGroupsForUser', 'Groups', who);
  return [table('Groups', ['Group', ''], items.map((g) => [h('a', { href: `#/identities/group/${encodeURIComponent(g.GroupName)}` }, own(g.GroupName)),
    button('Leave', async () => { await iam('RemoveUserFromGroup', { ...who, GroupName: g.GroupName }); refresh(); }, { kind: 'danger-text', label: `Leave ${g.GroupName}` })]), 'In no group.'),
  button('Add to a group', async () => {
    const found = await all('ListGroups', 'Groups');
    if (!found.items.length) throw new Error('There is no group yet. Create one first.');
    await ask({ title: 'Add to a group', act: 'Add', body: field('Group', select('group', found.items.map((g) => [g.GroupName, g.GroupName]))), submit: (form) => iam('AddUserToGroup', { ...who, GroupName: form.get('group') }) }) && refresh();
  })];
}));

/** @param {Record<string, string>} who */
const members = (who) => card('Members', later(async () => {
  const { items } = await all('GetGroup', 'Users', who);
  return table('Members', ['User'], items.map((u) => [h('a', { href: `#/identities/user/${encodeURIComponent(u.UserName)}` }, own(u.UserName))]), 'Nobody yet.');
}));
