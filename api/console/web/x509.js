// Client certificates: made, read and proven as package clientcert does it. Private keys never leave the browser.

import { element, fromBase64, fromHex, readMaterial, toBase64 } from './wrap.js';

/** @typedef {import('./wrap.js').Bytes} Bytes */

/**
 * A certificate, and a signature of its key, unless the appliance keeps that.
 * @typedef {{certificate: Bytes, sign?: (data: Bytes) => Promise<Bytes>, privateKey?: string}} Identity
 */

/** @param {string} text */
const utf8 = (text) => new TextEncoder().encode(text);

/** @param {...Uint8Array} content */
const sequence = (...content) => element(0x30, ...content);

/**
 * @param {string} label
 * @param {Uint8Array} bytes
 */
export const pem = (label, bytes) => `-----BEGIN ${label}-----\n${toBase64(bytes).replace(/.{1,64}/g, '$&\n')}-----END ${label}-----\n`;

/**
 * The DER elements that follow one another in some bytes.
 * @param {Bytes} bytes
 */
function elements(bytes) {
  const all = [];
  for (let at = 0; at < bytes.length;) {
    const start = at + 2 + (bytes[at + 1] < 128 ? 0 : bytes[at + 1] & 127);
    const end = start + (bytes[at + 1] < 128 ? bytes[at + 1] : bytes.subarray(at + 2, start).reduce((n, b) => 256 * n + b, 0));
    if (!(end <= bytes.length)) throw new Error('truncated DER');
    all.push({ tag: bytes[at], whole: bytes.subarray(at, end), content: bytes.subarray(start, end) });
    at = end;
  }
  return all;
}

/**
 * Reads the first certificate in PEM or DER.
 * @param {Bytes | string} given
 */
export function readCertificate(given) {
  const bytes = typeof given === 'string' ? utf8(given) : given;
  const text = new TextDecoder(bytes[0] === 0xff ? 'utf-16le' : 'utf-8').decode(bytes);
  try {
    const block = /-----BEGIN CERTIFICATE-----([^-]+)-----END/.exec(text);
    const [{ whole: der, content }] = elements((block && fromBase64(block[1].replace(/\s/g, ''))) ?? bytes);
    const [, , , validity, , publicKey] = elements(elements(content)[0].content).filter((e) => e.tag !== 0xa0);
    const end = new TextDecoder().decode(elements(validity.content)[1].content);
    const century = end.length > 13 ? '' : end < '50' ? '20' : '19';
    const expires = new Date((century + end).replace(/^(\d{4})(..)(..)(..)(..)(..)Z$/, '$1-$2-$3T$4:$5:$6Z')).toISOString();
    return { der, publicKey: publicKey.whole, expires };
  } catch {
    throw new Error('The file has no certificate in PEM or DER. A signing request has to be signed first, by any CA or by trent kmip enrol --request.');
  }
}

/**
 * The SHA-256 of a certificate, as OpenSSL prints it.
 * @param {Bytes} der
 */
export const fingerprint = async (der) =>
  Array.from(new Uint8Array(await crypto.subtle.digest('SHA-256', der)), (b) => b.toString(16).padStart(2, '0')).join(':').toUpperCase();

const rsa = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' };

/** @param {number} at in milliseconds */
function derTime(at) {
  const text = new Date(at).toISOString().replace(/[-:T]|\.\d+/g, '');
  return text < '2050' ? element(0x17, utf8(text.slice(2))) : element(0x18, utf8(text));
}

/**
 * Makes a key and a self-signed certificate. It is RSA, which every appliance takes, and begins a day early, for clocks that lag.
 * @param {string} name
 * @param {number} now in milliseconds
 * @param {number} days
 * @returns {Promise<Identity>}
 */
export async function makeIdentity(name, now, days) {
  const pair = await crypto.subtle.generateKey({ ...rsa, modulusLength: 2048, publicExponent: fromHex('010001') }, true, ['sign']);
  /** @param {Bytes} data */
  const sign = async (data) => new Uint8Array(await crypto.subtle.sign(rsa, pair.privateKey, data));
  const sha256WithRSA = fromHex('300d06092a864886f70d01010b0500');
  const subject = sequence(element(0x31, sequence(fromHex('0603550403'), element(0x0c, utf8(name)))));
  const extensions = sequence(
    fromHex('300e0603551d0f0101ff040403020780'), // key usage: digital signature
    fromHex('30130603551d25040c300a06082b06010505070302'), // extended key usage: TLS client
    fromHex('300c0603551d130101ff04023000')); // basic constraints: no CA
  const signed = sequence(fromHex('a003020102'), element(0x02, fromHex('01'), crypto.getRandomValues(new Uint8Array(16))), sha256WithRSA,
    subject, sequence(derTime(now - 86_400_000), derTime(now + days * 86_400_000)), subject,
    new Uint8Array(await crypto.subtle.exportKey('spki', pair.publicKey)), element(0xa3, extensions));
  return {
    certificate: sequence(signed, sha256WithRSA, element(0x03, fromHex('00'), await sign(signed))), sign,
    privateKey: pem('PRIVATE KEY', new Uint8Array(await crypto.subtle.exportKey('pkcs8', pair.privateKey))),
  };
}

/** The kinds of keys that can sign a proof, by key spec. */
const algorithms = {
  RSA: rsa, ECC_NIST_EDWARDS25519: { name: 'Ed25519' },
  ...Object.fromEntries([256, 384, 521].map((n) => [`ECC_NIST_P${n}`, { name: 'ECDSA', namedCurve: `P-${n}`, hash: 'SHA-256' }])),
};

/** @param {Bytes} digits of a positive number @returns {Bytes} */
const integer = (digits) => (digits[0] === 0 && digits.length > 1 ? integer(digits.subarray(1)) : element(0x02, fromHex(digits[0] < 128 ? '' : '00'), digits));

/**
 * An appliance's own certificate, with its key if it gives that away.
 * @param {Bytes} certificateFile
 * @param {Bytes} keyFile empty for none
 * @returns {Promise<Identity>}
 */
export async function readIdentity(certificateFile, keyFile) {
  const { der: certificate, publicKey } = readCertificate(certificateFile);
  if (!keyFile.length) return { certificate };
  for (const [spec, algorithm] of Object.entries(algorithms)) {
    const verifier = await crypto.subtle.importKey('spki', publicKey, algorithm, false, ['verify']).catch(() => null);
    if (!verifier) continue;
    const key = await crypto.subtle.importKey('pkcs8', readMaterial(keyFile, spec), algorithm, false, ['sign']).catch(() => null);
    if (!key || !await crypto.subtle.verify(algorithm, verifier, await crypto.subtle.sign(algorithm, key, certificate), certificate)) break;
    return {
      certificate,
      async sign(data) {
        const s = new Uint8Array(await crypto.subtle.sign(algorithm, key, data));
        return algorithm.name === 'ECDSA' ? sequence(integer(s.subarray(0, s.length / 2)), integer(s.subarray(s.length / 2))) : s;
      },
    };
  }
  throw new Error('This is not the certificate’s private key, or it is neither RSA, P-256, P-384, P-521 nor Ed25519.');
}

/**
 * What UploadSigningCertificate takes: the certificate, with its key's signature over the user's ARN.
 * @param {Identity} identity
 * @param {string} arn
 */
export const certificateBody = async ({ certificate, sign }, arn) => pem('CERTIFICATE', certificate) + (sign ? pem('TRENT PROOF', await sign(utf8(arn))) : '');
