// Using a key once, in the browser or from a terminal.

import { kms } from './client.js';
import { fill, h } from './dom.js';
import { alert, aws, button, card, command, field, select } from './ui.js';
import { fromBase64, toBase64 } from './wrap.js';

/** @typedef {import('./key.js').Metadata} Metadata */

/** @param {string} text */
const encoded = (text) => toBase64(new TextEncoder().encode(text));

/**
 * Bytes as text if they are UTF-8.
 * @param {string} base64
 */
function readable(base64) {
  try {
    return `Decrypted: ${new TextDecoder('utf-8', { fatal: true }).decode(fromBase64(base64) ?? undefined)}`;
  } catch {
    return `Decrypted, in base64: ${base64}`;
  }
}

/** @param {Metadata} k */
const algorithmsOf = (k) => k.EncryptionAlgorithms ?? k.SigningAlgorithms ?? k.MacAlgorithms;

/** @param {Metadata} k */
export const canTry = (k) => Boolean(algorithmsOf(k));

/** @param {Metadata} k */
export function tryIt(k) {
  const { KeyId } = k;
  const algorithm = select('algorithm', (algorithmsOf(k) ?? []).map((a) => [a, a]));
  const [text, made, context] = [3, 4, 2].map((rows) => h('textarea', { rows, class: 'code', spellcheck: 'false', autocomplete: 'off' }));
  const result = h('div', { 'aria-live': 'polite' });
  const proof = () => made.value.replace(/\s/g, '');
  const pairs = () => Object.fromEntries(context.value.split('\n').filter((line) => line.trim()).map((line) => [line.split('=')[0], line.split('=').slice(1).join('=')]));
  const cipher = () => ({ KeyId, EncryptionAlgorithm: algorithm.value, EncryptionContext: context.value.trim() ? pairs() : undefined });
  const message = () => ({ KeyId, Message: encoded(text.value), [k.MacAlgorithms ? 'MacAlgorithm' : 'SigningAlgorithm']: algorithm.value });
  /**
   * @param {string} label
   * @param {() => Promise<string>} act returns what to tell
   */
  const step = (label, act) => button(label, async () => {
    fill(result);
    fill(result, await act().then((told) => h('div', { class: 'notice good description' }, told),
      (error) => alert(/^KMSInvalid(Signature|Mac)/.test(error.code) ? 'Not valid for this message and key.' : error.code === 'InvalidCiphertextException' ? 'This ciphertext is damaged, or was made with another key or encryption context.' : error)));
  });
  /**
   * @param {string} value
   * @param {string} told
   */
  const put = (value, told) => { made.value = value; return told; };
  const [output, forth, back] = k.EncryptionAlgorithms ? ['Ciphertext',
    step('Encrypt', async () => put((await kms('Encrypt', { ...cipher(), Plaintext: encoded(text.value) })).CiphertextBlob, 'Encrypted.')),
    step('Decrypt', async () => readable((await kms('Decrypt', { ...cipher(), CiphertextBlob: proof() })).Plaintext))]
    : k.MacAlgorithms ? ['MAC',
      step('Generate MAC', async () => put((await kms('GenerateMac', message())).Mac, 'Generated.')),
      step('Verify', async () => await kms('VerifyMac', { ...message(), Mac: proof() }) && 'The MAC is valid.')]
      : ['Signature',
        step('Sign', async () => put((await kms('Sign', message())).Signature, 'Signed.')),
        step('Verify', async () => await kms('Verify', { ...message(), Signature: proof() }) && 'The signature is valid.')];
  return card('Try it', h('p', { class: 'quiet' }, 'These are real calls with your permissions. The audit log records them, without the text.'),
    algorithm.length > 1 && field('Algorithm', algorithm), field(k.EncryptionAlgorithms ? 'Plaintext' : 'Message', text),
    k.KeySpec === 'SYMMETRIC_DEFAULT' && field('Encryption context', context, 'Optional: one key=value on each line'),
    forth, field(output, made, 'In base64'), back, result);
}

/**
 * Commands that use a key.
 * @param {Metadata} k
 * @param {string} name its alias or ID, neither of which needs quoting
 */
export function commands(k, name) {
  const key = `--key-id ${name}`;
  const first = algorithmsOf(k)?.[0];
  /** @param {string} member */
  const saved = (member) => `--query ${member} --output text | base64 -d`;
  const algorithm = k.KeySpec === 'SYMMETRIC_DEFAULT' ? '' : ` --encryption-algorithm ${first}`;
  return card('Commands', k.EncryptionAlgorithms && [
    command('Encrypt the file message', `${aws(`encrypt ${key}${algorithm}`)} --plaintext fileb://message ${saved('CiphertextBlob')} > message.enc`),
    command('Decrypt it', `${aws(`decrypt ${key}${algorithm}`)} --ciphertext-blob fileb://message.enc ${saved('Plaintext')}`)],
  k.SigningAlgorithms && command('Sign the file message', `${aws(`sign ${key}`)} --signing-algorithm ${first} --message fileb://message ${saved('Signature')} > message.sig`),
  k.MacAlgorithms && command('Authenticate the file message', `${aws(`generate-mac ${key}`)} --mac-algorithm ${first} --message fileb://message`),
  !/^(SYMMETRIC|HMAC)/.test(k.KeySpec) && command('Get the public key', `${aws(`get-public-key ${key}`)} ${saved('PublicKey')} > public.der`));
}
