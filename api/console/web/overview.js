// The first page: what needs attention, and how the account is used.

import { current, isOperator, kms, node, operator } from './client.js';
import { attention } from './attention.js';
import { backupBadge } from './backup.js';
import { ranking } from './chart.js';
import { fill, h, own } from './dom.js';
import { number, word } from './format.js';
import { nodeState, risks } from './region.js';
import { aws, card, command, copyable, facts, head, later, optional } from './ui.js';
import { usageCards } from './usage.js';

/** How many keys are counted. IDs are random, so the first by ID are a fair sample of a larger account. */
const sample = 500;

/** @type {import('./main.js').Page} */
export function overview() {
  const found = kms('SearchKeys', { SortBy: 'KeyId', Limit: sample });
  const { chart, what, who } = usageCards();
  const start = h('div');
  found.then(({ KeyCount }) => KeyCount === 0 && fill(start, firstSteps()), () => {}); // the card Keys shows the error
  const side = h('div', { class: 'stack' }, card('Keys', later(() => optional(found.then(census), 'kms:ListKeys and kms:ListAliases'))));
  isOperator().then((is) => is && side.append(card('Region', later(nodes))));
  return h('div', null, head('Overview', null, h('a', { class: 'button primary', href: '#/create' }, 'Create a key')),
    h('div', { class: 'split' }, h('div', { class: 'stack' }, start, attention(), chart, h('div', { class: 'cards small' }, what, who)), side));
}

async function nodes() {
  const [status, members] = await Promise.all(['/v1/status', '/v1/members'].map(operator));
  return [h('ul', { class: 'nodes' }, members.map((/** @type {any} */ m) =>
    h('li', null, h('a', { href: '#/region' }, own(m.address === m.id ? `Node ${m.id.slice(0, 8)}` : m.address),
      m.name && h('div', { class: 'quiet' }, own(`${m.name}, site ${m.site}`))), nodeState(m))),
  h('li', null, h('a', { href: '#/region' }, 'Backup'), backupBadge(status.backup))), risks(status)];
}

const firstSteps = () => card('No keys yet',
  facts([['Endpoint', copyable(location.origin, 'the endpoint')], ['Region', node.region], ['Account', current()?.account]]),
  command('Create the first key with the AWS CLI', aws('create-key')));

/** @param {{Keys: import('./key.js').FoundKey[], KeyCount: number}} found */
function census({ Keys, KeyCount }) {
  /**
   * @param {string} caption
   * @param {'KeyState' | 'KeySpec'} member
   */
  const by = (caption, member) => {
    /** @type {Map<string, number>} */
    const counts = new Map();
    for (const { KeyMetadata: m } of Keys) counts.set(m?.[member] ?? '', (counts.get(m?.[member] ?? '') ?? 0) + 1);
    return [h('h3', null, caption), ranking(caption, [...counts].sort((a, b) => b[1] - a[1]).map(([value, n]) =>
      [value ? h('a', { href: `#/keys?${member}=${value}` }, value === 'SYMMETRIC_DEFAULT' ? 'AES-256' : word(value)) : 'Hidden from you', n]), 'None.')];
  };
  return [h('p', null, h('strong', { class: 'figure' }, number(KeyCount)), KeyCount === 1 ? ' key' : ' keys'),
    KeyCount > 0 && [by('By state', 'KeyState'), by('By algorithm', 'KeySpec')],
    Keys.length < KeyCount && h('small', null, `Counted in a sample of ${number(Keys.length)} keys.`)];
}
