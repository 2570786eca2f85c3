// Creating a key.

import { current, kms, node } from './client.js';
import { fill, h } from './dom.js';
import { chosenIn, otherAccounts, pick, policyFor } from './policy.js';
import { pickRegions, regionsIn, replicate } from './regions.js';
import { keyStores } from './stores.js';
import { alert, card, field, head, later, say, tick } from './ui.js';

/** @type {Array<[string, string, string, string[]]>} usage, title, what for, specs */
const allKinds = [
  ['ENCRYPT_DECRYPT', 'Encrypt data', 'One secret key that never leaves the HSM. Right for almost everything: files, databases, disks, secrets.', ['SYMMETRIC_DEFAULT']],
  ['SIGN_VERIFY', 'Sign', 'Signatures that anybody can verify with the public key.', ['ECC_NIST_P256', 'ECC_NIST_P384', 'ECC_NIST_P521', 'ECC_NIST_EDWARDS25519', 'ECC_SECG_P256K1', 'RSA_2048', 'RSA_3072', 'RSA_4096', 'ML_DSA_44', 'ML_DSA_65', 'ML_DSA_87']],
  ['GENERATE_VERIFY_MAC', 'Authenticate', 'Codes (HMAC) that only the holder of the key can make and verify.', ['HMAC_256', 'HMAC_224', 'HMAC_384', 'HMAC_512']],
  ['ENCRYPT_DECRYPT:PUBLIC', 'Encrypt with a public key', 'For those who encrypt outside and cannot call this service.', ['RSA_4096', 'RSA_3072', 'RSA_2048']],
  ['KEY_AGREEMENT', 'Agree on a secret', 'A shared secret with somebody else’s public key (ECDH).', ['ECC_NIST_P256', 'ECC_NIST_P384', 'ECC_NIST_P521']],
  ['ENCAPSULATE_DECAPSULATE', 'Receive a secret', 'From anybody who has the public key, also safe from quantum computers (ML-KEM).', ['ML_KEM_768', 'ML_KEM_512', 'ML_KEM_1024']],
];

/** @type {Array<[string, string, string]>} */
const origins = [
  ['AWS_KMS', 'The HSM makes it', 'It never exists anywhere else.'],
  ['EXTERNAL', 'I bring it', 'You import the key material afterwards, and keep a copy.'],
  ['STORE', 'In a key store', 'It needs your own key manager or HSM cluster.'],
];

/**
 * Cards, one of which is chosen.
 * @param {string} name
 * @param {string} legend for those who do not see the card around it
 * @param {string[][]} options value, title, what for
 * @param {string} chosen
 */
const choice = (name, legend, options, chosen) => h('fieldset', { class: 'kinds' }, h('legend', { class: 'hidden' }, legend), options.map(([value, title, about]) =>
  h('label', { class: 'kind' }, h('input', { type: 'radio', name, value, checked: value === chosen }), h('span', null, h('strong', null, title), h('small', null, about)))));

/** @type {import('./main.js').Page} */
export function create(_, query) {
  const kinds = allKinds.map(([usage, title, about, specs]) => /** @type {typeof allKinds[number]} */ (
    [usage, title, about, specs.filter((s) => !node.keySpecs || node.keySpecs[usage.split(':')[0]]?.includes(s))])).filter(([, , , specs]) => specs.length);
  const problem = h('div');
  const spec = h('select', { name: 'spec' });
  const submit = h('button', { type: 'submit', class: 'primary' }, 'Create key');
  const alias = h('input', { name: 'alias', required: true, maxlength: '250', pattern: '[a-zA-Z0-9\\/_\\-]+', autocomplete: 'off', spellcheck: 'false', placeholder: 'orders' });
  const store = h('fieldset', null, later(async () => {
    const all = (await keyStores()).filter((s) => s.ConnectionState === 'CONNECTED');
    if (!all.length) return h('p', null, 'No key store is connected. ', h('a', { href: '#/stores' }, 'Connect one'));
    const external = h('fieldset', null, field('External key ID', h('input', { name: 'external', required: true, maxlength: '128', spellcheck: 'false', autocomplete: 'off' }), 'The name of the key in your key manager'));
    const choice = h('select', { name: 'store', onchange: () => show(external, /^EXTERNAL/.test(choice.value)) }, all.map((s) => h('option', { value: `${s.CustomKeyStoreType} ${s.CustomKeyStoreId}`, selected: s.CustomKeyStoreId === query.get('store') }, s.CustomKeyStoreName)));
    show(external, /^EXTERNAL/.test(choice.value));
    return h('div', { class: 'pair' }, field('Key store', choice), external);
  }));
  const regions = h('fieldset', null, tick('multiRegion', 'The key can have replicas in other regions'), pickRegions('Make replicas at once in'));
  const preview = h('pre');
  /** Shows the fields that belong to the choice. */
  function follow() {
    const form = new FormData(element);
    const kind = kinds.find(([usage]) => usage === form.get('kind')) ?? kinds[0];
    if (spec.dataset.kind !== kind[0]) fill(spec, kind[3].map((s) => h('option', { value: s }, s)));
    spec.dataset.kind = kind[0];
    spec.closest('.field')?.toggleAttribute('hidden', kind[3].length === 1);
    const stored = form.get('origin') === 'STORE';
    show(store, stored);
    show(regions, !stored);
    show(/** @type {HTMLFieldSetElement} */ (regions.lastElementChild), form.has('multiRegion') && form.get('origin') === 'AWS_KMS');
    try { fill(preview, JSON.stringify(policyIn(new FormData(element)), null, 2)); } catch { /* the form is not filled in yet */ }
  }
  const element = h('form', {
    class: 'create', onchange: follow,
    async onsubmit(/** @type {Event} */ event) {
      event.preventDefault();
      submit.disabled = true;
      fill(problem);
      try {
        location.hash = await make(new FormData(element));
      } catch (error) {
        fill(problem, alert(error));
      } finally {
        submit.disabled = false;
      }
    },
  }, card('What for?', choice('kind', 'What is the key for?', kinds.map(([usage, ...texts]) => [usage, ...texts.slice(0, 2).map(String)]), kinds[0][0]), field('Key spec', spec)),
  card('Name', field('Alias', alias, 'Programs can use this name instead of the key ID: alias/orders'),
    field('Description', h('textarea', { name: 'description', rows: '2', maxlength: '8192' })),
    field('Tags', h('textarea', { name: 'tags', rows: '2', placeholder: 'team=payments', spellcheck: 'false' }), 'One key=value on each line. Names, descriptions and tags appear in the audit log: do not put secrets there.')),
  card('Who?', h('p', { class: 'quiet' }, 'Without a choice, the policies of users and roles decide.'), pick('users', 'May use the key'), otherAccounts(), pick('administrators', 'May administer the key'),
    tick('mayDelete', 'Administrators may delete the key', true), h('details', null, h('summary', null, 'The key policy that says so'), preview)),
  h('details', { class: 'card', open: query.has('store') }, h('summary', null, 'Where the key material comes from, and other regions'),
    choice('origin', 'Where does the key material come from?', origins, query.has('store') ? 'STORE' : 'AWS_KMS'), store, regions),
  problem, h('div', { class: 'actions' }, submit, h('a', { class: 'button', href: '#/keys' }, 'Cancel')));
  follow();
  return h('div', { class: 'narrow' }, head('Create a key'), element);
}

/**
 * Shows a part of a form, or hides it and excludes it from what is sent.
 * @param {HTMLFieldSetElement} part
 * @param {boolean} on
 */
const show = (part, on) => Object.assign(part, { hidden: !on, disabled: !on });

/** @param {FormData} form */
const keyIn = (form) => ({
  KeyUsage: String(form.get('kind')).split(':')[0], KeySpec: String(form.get('spec')), MultiRegion: form.has('multiRegion'),
  Origin: String(form.get('origin') === 'STORE' ? form.get('store') ?? 'STORE' : form.get('origin')).split(' ')[0],
});

/** @param {FormData} form */
const policyIn = (form) => policyFor(keyIn(form), chosenIn(form, current()?.account ?? ''));

/**
 * Creates the key, and returns the address of its page.
 * @param {FormData} form
 */
async function make(form) {
  /** @param {string} name */
  const text = (name) => String(form.get(name) ?? '').trim();
  const name = text('alias').replace(/^alias\//, '');
  if (/^aws\//.test(name)) throw new Error('Aliases that begin with aws/ belong to the service. Choose another one.');
  const key = keyIn(form);
  if (key.Origin === 'STORE') throw new Error('Choose another origin of the key material: no key store is connected.');
  const Tags = text('tags').split('\n').map((l) => l.trim()).filter(Boolean).map((line) => {
    const at = line.indexOf('=');
    return at < 0 ? { TagKey: line, TagValue: '' } : { TagKey: line.slice(0, at).trim(), TagValue: line.slice(at + 1).trim() };
  });
  const { Keys } = await kms('SearchKeys', { Filters: [{ Name: 'Alias', Value: `alias/${name}` }] });
  if (Keys.some((/** @type {import('./key.js').FoundKey} */ k) => k.AliasNames?.includes(`alias/${name}`))) throw new Error(`The alias ${name} already names another key.`);
  const made = { Description: text('description'), Tags: Tags.length ? Tags : undefined, Policy: JSON.stringify(policyIn(form)) };
  const { KeyMetadata: { KeyId } } = await kms('CreateKey', { ...key, ...made, CustomKeyStoreId: text('store').split(' ')[1], XksKeyId: text('external') || undefined });
  try {
    await kms('CreateAlias', { AliasName: `alias/${name}`, TargetKeyId: KeyId });
    await replicate(KeyId, regionsIn(form), made);
    say(`The key ${name} is ready.`);
  } catch (error) {
    say(`The key was created, but something that belongs to it was not: ${error instanceof Error ? error.message : error}`, true);
  }
  return `#/key/${KeyId}${key.Origin === 'EXTERNAL' ? '/material' : ''}`;
}
