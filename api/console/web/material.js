// The material of keys that users import.

import { kms, kmsList } from './client.js';
import { h, own } from './dom.js';
import { relative, time } from './format.js';
import { ask, badge, button, card, field, later, notice, refresh, say, select, table } from './ui.js';
import { fromBase64, lengths, readMaterial, toBase64, wrap } from './wrap.js';

/** @typedef {import('./key.js').Metadata} Metadata */

/**
 * @typedef {object} Material
 * @property {string} KeyMaterialId
 * @property {string} [KeyMaterialDescription]
 * @property {string} ImportState
 * @property {string} KeyMaterialState
 * @property {number} [ValidTo]
 */

/**
 * All material that a key has or had.
 * @param {string} KeyId
 */
const materialsOf = (KeyId) => kmsList('ListKeyRotations', 'Rotations', { KeyId, IncludeKeyMaterial: 'ALL_KEY_MATERIAL' }, 500).then(({ items }) => /** @type {Material[]} */ (items));

/** @type {Record<string, string>} */
const roles = {
  CURRENT: 'Encrypts and decrypts', NON_CURRENT: 'Decrypts what it has encrypted', PENDING_ROTATION: 'Waits for the rotation',
  PENDING_MULTI_REGION_IMPORT_AND_ROTATION: 'Waits for its import into the replicas',
};

/**
 * The page about the material of a key.
 * @param {Metadata} k
 */
export const material = (k) => later(async () => {
  const symmetric = k.KeySpec === 'SYMMETRIC_DEFAULT';
  const all = symmetric ? await materialsOf(k.KeyId) : [];
  const waits = all.some((m) => m.KeyMaterialState === 'PENDING_ROTATION' && m.ImportState === 'IMPORTED');
  const there = symmetric ? all.some((m) => m.ImportState === 'IMPORTED') : k.KeyState !== 'PendingImport';
  return card('Key material', h('p', { class: 'quiet' }, 'You made this key’s material, and you keep a copy: if it is deleted or expires here, only the same material makes the key work again.'),
    symmetric && table('Key material', ['Material', 'What it does', 'Here', 'Expires', ''], all.map((m) => [
      h('span', null, h('code', { title: m.KeyMaterialId }, `${m.KeyMaterialId.slice(0, 12)}…`), m.KeyMaterialDescription && h('div', { class: 'quiet' }, own(m.KeyMaterialDescription))),
      roles[m.KeyMaterialState] ?? m.KeyMaterialState, m.ImportState === 'IMPORTED' ? badge('Yes', 'good') : badge('Import it again', 'warn'),
      m.ValidTo === undefined ? 'Never' : h('span', null, time(m.ValidTo), h('div', { class: 'quiet' }, relative(m.ValidTo))),
      m.ImportState === 'IMPORTED' && button('Delete', () => remove(k, m), { kind: 'danger-text', label: `Delete the material ${m.KeyMaterialId.slice(0, 12)}` })]),
    'None yet. The key works once its material is imported.'),
    !symmetric && h('p', null, there ? ['It is here. ', k.ValidTo === undefined ? 'It does not expire.' : ['It expires ', relative(k.ValidTo), ', on ', time(k.ValidTo), '.']] : 'There is none: the key works once its material is imported.'),
    h('div', { class: 'actions' }, button(there ? 'Import more' : 'Import key material', () => bring(k, all), { kind: there ? '' : 'primary' }),
      waits && button('Rotate to the new material', async () => { await kms('RotateKeyOnDemand', { KeyId: k.KeyId }); say('The key rotates to the new material.'); refresh(); }, { kind: 'primary' }),
      !symmetric && there && button('Delete the material', () => remove(k), { kind: 'danger-text' })));
});

/**
 * @param {Metadata} k
 * @param {Material} [m]
 */
async function remove(k, m) {
  await ask({
    title: 'Delete this key material?', act: 'Delete', danger: true,
    body: h('p', null, 'What it has encrypted cannot be decrypted until you import the same material again. Make sure that you still have it.'),
    submit: () => kms('DeleteImportedKeyMaterial', { KeyId: k.KeyId, KeyMaterialId: m?.KeyMaterialId }),
  }) && (say('The key material is deleted.'), refresh());
}

/** The maximum lifetime of material, in days. */
const longest = 365;

/**
 * Asks for material and imports it.
 * @param {Metadata} k
 * @param {Material[]} known
 */
async function bring(k, known) {
  const secret = Boolean(lengths[k.KeySpec]);
  const until = h('input', { type: 'datetime-local', name: 'until' });
  const text = h('textarea', { name: 'text', class: 'code', rows: '4', spellcheck: 'false', autocomplete: 'off' });
  const file = h('input', { type: 'file', name: 'file' });
  const rotates = k.KeySpec === 'SYMMETRIC_DEFAULT' && known.length > 0;
  await ask({
    title: 'Import key material', act: 'Import', body: [
      h('p', null, 'Your browser wraps it so that only the HSM can open it. It is never sent in plain, and the console does not keep it.'),
      field('File', file), field('or paste it', text, secret ? `${lengths[k.KeySpec]} bytes: as they are in a file, in hexadecimal digits or in base64` : 'A private key without a password: PEM, DER or base64'),
      field('Expires', until, `Empty: never. At most ${longest} days from now; the key stops working then.`),
      rotates && field('What is it?', select('kind', [['EXISTING_KEY_MATERIAL', 'Material that this key had before'], ['NEW_KEY_MATERIAL', 'New material, to rotate to']])),
      k.KeySpec === 'SYMMETRIC_DEFAULT' && field('Note', h('input', { name: 'note', maxlength: '256' }), 'To distinguish it from others; it appears in the audit log'),
    ],
    async submit(form) {
      const chosen = file.files?.[0];
      if (chosen && text.value.trim()) throw new Error('You gave both a file and a text. Remove one of them.');
      if (chosen && chosen.size > 64 * 1024) throw new Error('The file is too large for a key.');
      const given = chosen ? new Uint8Array(await chosen.arrayBuffer()) : new TextEncoder().encode(text.value);
      const plain = readMaterial(given, k.KeySpec);
      try {
        await send(k, plain, {
          ...(until.value ? { ExpirationModel: 'KEY_MATERIAL_EXPIRES', ValidTo: new Date(until.value).getTime() / 1000 } : { ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE' }),
          ImportType: form.get('kind') ?? undefined, KeyMaterialDescription: form.get('note') || undefined,
        });
      } finally {
        plain.fill(0);
        given.fill(0);
      }
      text.value = '';
    },
  }) && (say('The key material is in the HSM.'), refresh());
}

/**
 * Wraps material for the HSM and sends it. If the HSM cannot unwrap with SHA-256, like SoftHSM2, it uses SHA-1, which is secure for this purpose.
 * @param {Metadata} k
 * @param {import('./wrap.js').Bytes} plain
 * @param {object} more
 */
async function send(k, plain, more) {
  const family = lengths[k.KeySpec] ? 'RSAES_OAEP' : 'RSA_AES_KEY_WRAP';
  /** @param {string} WrappingAlgorithm */
  const ready = async (WrappingAlgorithm) => ({ WrappingAlgorithm, ...await kms('GetParametersForImport', { KeyId: k.KeyId, WrappingAlgorithm, WrappingKeySpec: 'RSA_3072' }) });
  const to = await ready(`${family}_SHA_256`).catch((error) => {
    if (error.code !== 'UnsupportedOperationException') throw error;
    return ready(`${family}_SHA_1`);
  });
  const wrapped = await wrap(plain, /** @type {import('./wrap.js').Bytes} */ (fromBase64(to.PublicKey)), to.WrappingAlgorithm);
  await kms('ImportKeyMaterial', { KeyId: k.KeyId, ImportToken: to.ImportToken, EncryptedKeyMaterial: toBase64(wrapped), ...more });
}

/**
 * The notice in the overview of a key whose material is missing.
 * @param {Metadata} k
 */
export const missing = (k) => notice('The key works once its material is imported. ', h('a', { href: `#/key/${k.KeyId}/material` }, 'Import it'));
