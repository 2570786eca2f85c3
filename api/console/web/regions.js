// Other regions: the switch to their consoles, and the regions of a multi-Region key.

import { isOperator, kms, node, operator } from './client.js';
import { fill, h, own } from './dom.js';
import { ask, badge, button, card, copyable, field, later, refresh, say, select, table, tick } from './ui.js';

/** @typedef {import('./key.js').Metadata} Metadata */

/**
 * The name of a region, as a link to its console if that is known. Each region has a session of its own.
 * @param {string} name
 * @param {string} [page]
 */
export function regionLink(name, page = '') {
  const address = name !== node.region && node.regions?.[name];
  return address ? h('a', { href: new URL(`/console/${page}`, address).href }, own(name)) : own(name);
}

const linked = () => Object.keys(node.regions ?? {}).filter((name) => name !== node.region);

/** This page in another region. Only multi-Region keys have their ID there too. */
const samePage = () => (/^#\/key\/(?!mrk-)/.test(location.hash) ? '#/keys' : location.hash.split('?')[0]);

/** The name of this region, which opens a list of the others. */
export function regionSwitch() {
  if (!linked().length) return h('span', { class: 'where' }, node.region);
  const others = h('ul', { class: 'hits' });
  const summary = h('summary', {
    class: 'where', 'aria-label': `Switch region: ${node.region}`,
    onclick: () => fill(others, linked().map((name) => h('li', null, regionLink(name, samePage())))),
  }, node.region);
  /** @type {HTMLDetailsElement} */
  const element = h('details', {
    class: 'switch',
    onfocusout({ relatedTarget }) { element.open &&= relatedTarget ? element.contains(relatedTarget) : element.matches(':hover'); },
    onkeydown({ key }) {
      if (key !== 'Escape') return;
      summary.focus();
      element.open = false;
    },
  }, summary, others);
  return element;
}

/**
 * The regions that this one is federated with, as far as the user can know.
 * @returns {Promise<string[]>}
 */
async function otherRegions() {
  const all = await isOperator() && await operator('/v1/regions').catch(() => null);
  return all ? all.filter((/** @type {any} */ r) => r.state === 'federated').map((/** @type {any} */ r) => r.region) : linked();
}

/**
 * A choice of regions for replicas.
 * @param {string} label
 * @param {string[]} [taken] where there is one already
 */
export const pickRegions = (label, taken = []) => h('fieldset', null, h('legend', null, label), later(async () => {
  const names = await otherRegions();
  if (!names.length) return field('Regions', h('input', { name: 'region', placeholder: 'eu-west-1', spellcheck: 'false', autocomplete: 'off' }), 'Regions that this one is federated with, separated by commas');
  return names.map((name) => (taken.includes(name) ? h('div', { class: 'quiet' }, own(name), ' has the key already') : tick('region', own(name), false, name)));
}));

/** @param {FormData} form */
export const regionsIn = (form) => form.getAll('region').flatMap((names) => String(names).split(/[\s,]+/)).filter(Boolean);

/**
 * Creates replicas, one after another.
 * @param {string} KeyId
 * @param {string[]} names of the regions
 * @param {{Description?: string, Tags?: object[], Policy?: string}} like
 */
export async function replicate(KeyId, names, like) {
  for (const ReplicaRegion of names) await kms('ReplicateKey', { KeyId, ReplicaRegion, ...like });
}

/** @param {Metadata} k */
export function regions(k) {
  const set = k.MultiRegionConfiguration;
  const replicas = set?.ReplicaKeys ?? [];
  const all = set ? [set.PrimaryKey, ...replicas] : [];
  const primary = set?.MultiRegionKeyType === 'PRIMARY';
  return card('Regions', h('p', { class: 'quiet' }, primary ? 'What one of these keys encrypts, the others decrypt. Each has policies, aliases and grants of its own.' : ['This is a replica. The primary, in ', own(set?.PrimaryKey.Region ?? ''), ', makes replicas and rotates.']),
    table('Related keys', ['Region', 'Role', 'ARN'], all.map((r, i) => [[regionLink(r.Region, `#/key/${k.KeyId}`), r.Region === node.region && h('span', { class: 'quiet' }, ' (here)')], i === 0 ? badge('Primary', 'good') : 'Replica', copyable(r.Arn, 'the ARN')])),
    primary && h('div', { class: 'actions' }, button('Add replicas', async () => {
      await ask({
        title: 'Add replicas', act: 'Replicate', body: [pickRegions('Where?', all.map((r) => r.Region)), tick('like', 'With the description, tags and key policy of this one', true),
          h('p', { class: 'quiet' }, 'From then on each has its own. Aliases are created separately in each region.')],
        async submit(form) {
          const names = regionsIn(form);
          if (!names.length) throw new Error('Choose a region.');
          await replicate(k.KeyId, names, form.has('like') ? await likeness(k) : {});
        },
      }) && (say('The replicas are on their way.'), refresh());
    }, { kind: replicas.length ? '' : 'primary' }), replicas.length > 0 && button('Change the primary', async () => {
      await ask({
        title: 'Change the primary region', act: 'Change', body: [h('p', null, 'The key here becomes a replica. Programs continue to work as before.'), field('New primary', select('region', replicas.map((r) => [r.Region, r.Region])))],
        submit: (form) => kms('UpdatePrimaryRegion', { KeyId: k.KeyId, PrimaryRegion: form.get('region') }),
      }) && refresh();
    })));
}

/**
 * What a replica takes over from its primary on request.
 * @param {Metadata} k
 */
async function likeness({ KeyId, Description }) {
  const [{ Policy }, { Tags }] = await Promise.all([kms('GetKeyPolicy', { KeyId }), kms('ListResourceTags', { KeyId })]);
  return { Description, Policy, Tags: Tags.length ? Tags : undefined };
}
