// The region, for its operators.

import { backupFacts, backupProblem } from './backup.js';
import { node, now, operator } from './client.js';
import { h, own } from './dom.js';
import { day, number, relative, size, time } from './format.js';
import { regionLink } from './regions.js';
import { badge, card, command, copyable, facts, head, later, notice, table } from './ui.js';

/** @typedef {import('./dom.js').Child} Child */

/**
 * What a node reports about itself.
 * @typedef {object} Told
 * @property {string} id
 * @property {string} version
 * @property {string} startedAt
 * @property {Record<string, string>} health by part of the node: ok, or what is wrong
 * @property {{kind: string, manufacturer?: string, model?: string, label?: string, protection?: string}} hsm
 * @property {Array<{for: string, freeBytes: number, low: boolean}>} disks
 * @property {{savedAt?: string, everySeconds: number}} [snapshots]
 * @property {string} [certificateUntil]
 */

/** @type {import('./main.js').Page} */
export const region = () => h('div', null, head('Region', `${node.region}, served by Trent ${node.version}`), later(async () => {
  const [status, members, { nodes, silent = {} }] = await Promise.all(['/v1/status', '/v1/members', '/v1/nodes'].map(operator));
  /** @type {Map<string, Told>} */
  const told = new Map(nodes.map((/** @type {Told} */ n) => [n.id, n]));
  // A single node of trent dev has no cluster port.
  const alone = Boolean(node.socket) && members.length === 1 && Object.keys(node.regions ?? {}).length < 2;
  return [
    summary(members, problemsOf(members, { nodes, silent }), status.backup),
    card('Nodes', table('Nodes', ['Node', 'Site', 'Role', 'Behind by', 'HSM', 'Free space', 'Version'], members.map((/** @type {any} */ m) => row(m, told.get(m.id), status))),
      !alone && commands(['Let another node join', 'trent operator join-token create'], ['Transfer leadership', 'trent operator step-down'], ['Remove a node', 'trent operator remove NODE']),
      commands(['Collect the information for a bug report', 'trent operator debug bundle FILE.tar.gz'])),
    h('div', { class: 'cards top-aligned' }, card('Before production', risks(status, true)), h('div', { class: 'stack' },
      part('Domain key', '/v1/recovery-keys', (keys) => [facts([
        ['In use', `version ${status.domainKey}`], status.rotation && ['Rotation', own(status.rotation.phase)],
        ['Recovery keys', keys?.length ? keys.map((/** @type {any} */ k) => h('div', null, own(k.name))) : badge('None: a restore needs an HSM of this region', 'warn')],
      ]), !node.socket && commands(['What the HSM can do', 'trent operator hsm']), commands(['Rotate the domain key', 'trent operator rotate-domain-key'], ['Make a recovery key', 'trent operator recovery-key generate FILE'])]),
      card('Backup', backupFacts(status.backup), h('h3', null, 'Snapshots'), snapshots([...told.values()], status.backup?.state === 'verified'), commands(['Save one now', 'trent operator snapshot save FILE'], ['Verify one', 'trent operator snapshot verify FILE'])))),
    h('div', { class: 'cards top-aligned' },
      part('Quotas', '/v1/quotas?use=1', (q) => [table('Quotas', ['Quota', 'Most in use', 'Limit'], q.Quotas.map((/** @type {any} */ x) => [own(x.QuotaName), used(x), number(x.Value)])),
        commands(['Change one', 'trent operator quotas set NAME VALUE'])]),
      part('Other regions', '/v1/regions', (all) => [table('Other regions', ['Region', 'State', 'Last contact', 'Shared keys'], all.filter((/** @type {any} */ r) => r.state !== 'self').map((/** @type {any} */ r) => [
        regionLink(r.region, '#/region'), badge(r.reachable ? r.state : `${r.state}, unreachable`, r.reachable ? 'good' : 'bad'), [r.lastContact ? relative(r.lastContact) : 'never', r.lagSeconds >= 1 && h('div', { class: 'quiet' }, `${number(Math.round(r.lagSeconds))} s behind`)], number(r.keysShared)]), 'This region stands alone.'),
      !alone && commands(['Federate with another region', 'trent operator region token create REGION'])]))];
}));

/** @param {Array<[string, string]>} all what it does, and the line */
const commands = (...all) => h('div', { class: 'commands' }, all.map(([does, line]) => command(does, line)));

/**
 * A card with an answer of the operator API.
 * @param {string} title
 * @param {string} path
 * @param {(answer: any) => Child} view
 */
const part = (title, path, view) => card(title, later(() => operator(path).then(view, (error) => {
  if (/no cluster block/.test(error.message)) return h('p', { class: 'none' }, node.socket ? 'None. To try several, start trent dev with --regions us-east-1,eu-west-1.' : 'None: this node has no cluster block in its configuration.');
  throw error;
})));

/** @param {any} m a member that does not answer */
function unreachable(m) {
  if (!m.lastContact || /^0001/.test(m.lastContact)) return 'Unreachable';
  const s = Math.max(1, Math.round((now() - Date.parse(m.lastContact)) / 1000));
  return `Unreachable for ${s < 120 ? `${s} s` : s < 7200 ? `${Math.round(s / 60)} min` : `${number(Math.round(s / 3600))} h`}`;
}

/** @param {any} m member of the region */
export const nodeState = (m) => (!m.reachable ? badge(unreachable(m), 'bad') : m.leader ? badge('Leader', 'good') : badge(m.voter ? 'Voter' : m.standby ? 'Standby' : 'Joining'));

/**
 * What is wrong with the nodes.
 * @param {any[]} members
 * @param {{nodes: Told[], silent?: Record<string, string>}} reports
 */
export function problemsOf(members, { nodes, silent = {} }) {
  const up = `${members.filter((m) => m.reachable).length} of ${members.length} nodes are up`;
  const problems = members.flatMap((m) => {
    if (!m.reachable) return [`Node ${m.address}: ${unreachable(m)}. ${up}.`];
    if (silent[m.id]) return [`Node ${m.address} does not report its health: ${silent[m.id]}`];
    return Object.entries(nodes.find((n) => n.id === m.id)?.health ?? {}).filter(([, state]) => state !== 'ok').map(([what, state]) => `Node ${m.address}, ${what}: ${state}`);
  });
  if (!members.some((m) => m.leader)) problems.push('The region has no leader. Nothing can be changed until a quorum is back.');
  return problems;
}

/**
 * @param {any[]} members
 * @param {string[]} problems
 * @param {import('./backup.js').Backup} [backup]
 */
function summary(members, problems, backup) {
  const trouble = backupProblem(backup);
  if (!problems.length && trouble?.mood !== 'bad') {
    const healthy = members.length === 1 ? 'Healthy, but not redundant. Add two nodes.' : `All ${members.length} nodes are healthy.`;
    return h('div', { class: `notice ${trouble ? 'warn' : 'good'}`, role: 'status' }, healthy, trouble && [' ', own(trouble.text)]);
  }
  const all = trouble ? [...problems, trouble.text] : problems;
  return h('div', { class: 'notice bad', role: 'alert' }, h('ul', null, all.map((text) => h('li', null, own(text)))));
}

/**
 * The region's risks, each with its remedy.
 * @param {{risks?: Array<{node?: string, finding: string, remedy: string}>, risksUncheckedNodes?: string[]}} status
 * @param {boolean} [open]
 */
export const risks = ({ risks: all, risksUncheckedNodes: unchecked }, open) => h('div', { class: 'risks' }, h('h3', null, all?.length ? `Risks (${all.length})` : 'No known risks'),
  all?.map((r) => h('details', { open }, h('summary', null, r.node && `Node ${r.node.slice(0, 8)}: `, own(r.finding)), h('p', { class: 'quiet' }, own(r.remedy)))),
  unchecked && h('small', null, `Not checked: node ${unchecked.map((id) => id.slice(0, 8)).join(', ')}`));

/**
 * @param {any} m member of the region
 * @param {Told | undefined} n what it reports about itself
 * @param {any} status
 * @returns {Child[]}
 */
const row = (m, n, status) => [
  h('span', null, m.name && h('div', null, own(m.name)), m.address !== m.id && own(m.address), h('div', { class: 'quiet' }, copyable(m.id, `the ID of the node ${m.address}`))),
  m.site ? own(m.site) : '–',
  nodeState(m),
  m.reachable ? `${number(Math.max(0, status.lastIndex - m.appliedIndex))} changes` : '–',
  n ? n.hsm.kind === 'embedded' ? own(n.hsm.protection?.startsWith('sealed') ? `Embedded, ${n.hsm.protection}` : 'Embedded') : own([n.hsm.manufacturer, n.hsm.model, n.hsm.label].filter(Boolean).join(' ')) : '–',
  n ? space(n.disks) : '–',
  n ? h('span', null, own(n.version), h('div', { class: 'quiet' }, 'started ', relative(n.startedAt)), n.certificateUntil && h('div', { class: 'quiet' }, 'certificate until ', day(n.certificateUntil))) : '–',
];

/**
 * The free space: one figure if all data is on one disk.
 * @param {Told['disks']} disks
 */
function space(disks) {
  const [least, most] = [Math.min(...disks.map((d) => d.freeBytes)), Math.max(...disks.map((d) => d.freeBytes))];
  if (most - least < most / 100 && !disks.some((d) => d.low)) return size(least);
  return disks.map((d) => h('div', { class: d.low ? 'alarm' : '' }, size(d.freeBytes), h('span', { class: 'quiet' }, ` for ${d.for}`)));
}

/**
 * @param {Told[]} nodes
 * @param {boolean} verified whether the backup is: a recent snapshot alone proves nothing
 */
function snapshots(nodes, verified) {
  const saving = nodes.filter((n) => n.snapshots);
  if (!saving.length) return notice('No node saves snapshots automatically. Set that up with a backup block in the nodes’ configuration, or save them from elsewhere.');
  return facts(saving.map((n) => {
    const { savedAt, everySeconds } = /** @type {{savedAt?: string, everySeconds: number}} */ (n.snapshots);
    const late = !savedAt || Date.now() - Date.parse(savedAt) > 2000 * everySeconds;
    return [`Node ${n.id.slice(0, 8)}`, savedAt ? [badge(relative(savedAt), late ? 'bad' : verified ? 'good' : undefined), ' ', time(savedAt)] : badge('None yet', 'bad')];
  }));
}

/**
 * How much of a quota is in use where it is used most, with a link there.
 * @param {{InUse?: number, InUseBy?: string, Value: number}} quota
 */
function used({ InUse, InUseBy = '', Value }) {
  if (InUse === undefined) return '–';
  const figure = Value > 0 && InUse > 0.8 * Value ? badge(number(InUse), 'warn') : number(InUse);
  return /:key\//.test(InUseBy) ? h('a', { href: `#/key/${InUseBy.replace(/^.*\//, '')}`, title: 'Show this key' }, figure) : figure;
}
