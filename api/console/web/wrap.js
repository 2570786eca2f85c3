// Key material on its way to the HSM: read as people have it, and wrapped so that only the HSM can open it.

/** @typedef {Uint8Array<ArrayBuffer>} Bytes */

/** How long the material of a key spec is, in bytes; private keys have no length of their own. */
export const lengths = /** @type {Record<string, number>} */ ({ SYMMETRIC_DEFAULT: 32, HMAC_224: 28, HMAC_256: 32, HMAC_384: 48, HMAC_512: 64 });

/** @param {string} digits */
export const fromHex = (digits) => new Uint8Array((digits.match(/../g) ?? []).map((pair) => parseInt(pair, 16)));

/**
 * Decodes base64, of either alphabet.
 * @param {string} text without white space
 * @returns {Bytes | null}
 */
export function fromBase64(text) {
  try {
    return Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), (c) => c.charCodeAt(0));
  } catch {
    return null;
  }
}

/** @param {Uint8Array} bytes */
export const toBase64 = (bytes) => btoa(Array.from(bytes, (b) => String.fromCharCode(b)).join(''));

/**
 * The content of a file or a field as text, null if it is not text.
 * @param {Bytes} bytes
 */
function textOf(bytes) {
  const text = new TextDecoder().decode(bytes).replace(/^\uFEFF/, '');
  return /^[\t\r\n -~]*$/.test(text) ? text : null;
}

/**
 * Reads key material: raw bytes, hexadecimal digits, base64, and for private keys PEM and DER in all common forms.
 * @param {Bytes} bytes of a file, or of what was pasted
 * @param {string} spec of the key
 * @returns {Bytes}
 */
export function readMaterial(bytes, spec) {
  const text = textOf(bytes);
  return lengths[spec] ? readSecret(bytes, text, lengths[spec]) : privateKey(readEncoded(bytes, text), spec);
}

/**
 * @param {Bytes} bytes
 * @param {string | null} text
 * @param {number} length
 */
function readSecret(bytes, text, length) {
  const compact = text?.replace(/[\s:]/g, '').replace(/^0x/i, '');
  /** @param {string} what */
  const wrong = (what) => new Error(`This key takes ${length} bytes; ${what}.`);
  if (compact === '') throw new Error('There is no key material yet. Choose a file or paste it.');
  if (compact === undefined) {
    if (bytes.length !== length) throw wrong(`the file has ${bytes.length}`);
    return bytes;
  }
  if (/^([0-9a-f]{2})+$/i.test(compact)) {
    if (compact.length !== 2 * length) throw wrong(`these ${compact.length} hexadecimal digits are ${compact.length / 2}`);
    return fromHex(compact);
  }
  const decoded = fromBase64(compact);
  if (!decoded) throw wrong('this text is neither hexadecimal nor base64. If its characters are the key itself, encode them in base64 first');
  if (decoded.length !== length) throw wrong(`this base64 holds ${decoded.length}`);
  return decoded;
}

/**
 * The DER data in a text or a file.
 * @param {Bytes} bytes
 * @param {string | null} text
 */
function readEncoded(bytes, text) {
  if (text === null) return bytes;
  if (/ENCRYPTED/.test(text)) throw new Error('The private key is protected by a password. Remove the password first: openssl pkcs8 -topk8 -nocrypt -in FILE -out NEW-FILE');
  if (/BEGIN OPENSSH/.test(text)) throw new Error('This key is in the OpenSSH format. Convert a copy of it first: ssh-keygen -p -m PKCS8 -f COPY');
  const pem = /-----BEGIN (?:\w+ )?PRIVATE KEY-----([^-]+)-----END/.exec(text);
  if (!pem && /-----BEGIN/.test(text)) throw new Error('The file has no private key.');
  const body = (pem?.[1] ?? text).replace(/\s/g, '');
  if (!body) throw new Error('There is no private key yet. Choose a file or paste it.');
  const der = /^([0-9a-f]{2})+$/i.test(body) ? fromHex(body) : fromBase64(body);
  if (!der) throw new Error('This is not a private key in PEM, base64 or DER.');
  return der;
}

/** The algorithms of private keys in PKCS #8: the object identifier of a curve, or RSA. */
const algorithms = /** @type {Record<string, string>} */ ({
  ECC_NIST_P256: '301306072a8648ce3d020106082a8648ce3d030107', ECC_NIST_P384: '301006072a8648ce3d020106052b81040022', ECC_NIST_P521: '301006072a8648ce3d020106052b81040023',
  ECC_SECG_P256K1: '301006072a8648ce3d020106052b8104000a', RSA: '300d06092a864886f70d0101010500',
});

/**
 * A DER element.
 * @param {number} tag
 * @param {...Uint8Array} content
 * @returns {Bytes}
 */
export function element(tag, ...content) {
  const length = content.reduce((sum, part) => sum + part.length, 0);
  return joined(new Uint8Array(length < 128 ? [tag, length] : length < 256 ? [tag, 0x81, length] : [tag, 0x82, length >> 8, length & 255]), ...content);
}

/**
 * @param {...Uint8Array} parts
 * @returns {Bytes}
 */
function joined(...parts) {
  const all = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}

/**
 * A private key as PKCS #8, which the HSM accepts. The element after the version shows the form: an algorithm in PKCS #8, a number in PKCS #1
 * (RSA) and octets in SEC 1 (curves).
 * @param {Bytes} der
 * @param {string} spec
 * @returns {Bytes}
 */
function privateKey(der, spec) {
  const version = der[1] < 128 ? 2 : 2 + (der[1] & 127);
  if (der[0] !== 0x30 || der[version] !== 0x02 || der[version + 1] !== 1) throw new Error('This is not a private key in PEM, base64 or DER.');
  const form = der[version + 3];
  if (form === 0x30) return der;
  const algorithm = form === 0x02 ? algorithms.RSA : algorithms[spec];
  if (!algorithm || (form === 0x02) !== /^RSA/.test(spec)) throw new Error(`This private key does not fit the key spec ${spec}.`);
  return element(0x30, new Uint8Array([2, 1, 0]), fromHex(algorithm), element(0x04, der));
}

/**
 * AES for one block: CBC does that if the initialization vector is zero.
 * @param {CryptoKey} key
 * @param {Bytes} block
 */
const encryptBlock = async (key, block) => new Uint8Array(await crypto.subtle.encrypt({ name: 'AES-CBC', iv: new Uint8Array(16) }, key, block), 0, 16);

/**
 * AES Key Wrap with Padding (RFC 5649), which browsers lack.
 * @param {Bytes} raw the wrapping key
 * @param {Bytes} material
 * @returns {Promise<Bytes>}
 */
export async function wrapPadded(raw, material) {
  const key = await crypto.subtle.importKey('raw', raw, 'AES-CBC', false, ['encrypt']);
  const blocks = Math.ceil(material.length / 8);
  const out = new Uint8Array(8 * (blocks + 1));
  const block = new Uint8Array(16);
  out.set([0xa6, 0x59, 0x59, 0xa6]);
  new DataView(out.buffer).setUint32(4, material.length);
  out.set(material, 8);
  if (blocks === 1) return new Uint8Array(await encryptBlock(key, out));
  for (let step = 1; step <= 6 * blocks; step++) {
    const at = 8 * (1 + ((step - 1) % blocks));
    block.set(out.subarray(0, 8));
    block.set(out.subarray(at, at + 8), 8);
    const next = await encryptBlock(key, block);
    out.set(next.subarray(0, 8));
    out.set(next.subarray(8), at);
    for (let i = 7, count = step; count > 0; i--, count >>= 8) out[i] ^= count & 255;
  }
  block.fill(0);
  return out;
}

/**
 * Wraps material for an HSM.
 * @param {Bytes} material
 * @param {Bytes} publicKey of GetParametersForImport
 * @param {string} algorithm WrappingAlgorithm of GetParametersForImport
 * @returns {Promise<Bytes>}
 */
export async function wrap(material, publicKey, algorithm) {
  const hash = algorithm.endsWith('SHA_1') ? 'SHA-1' : 'SHA-256';
  const to = await crypto.subtle.importKey('spki', publicKey, { name: 'RSA-OAEP', hash }, false, ['encrypt']);
  /** @param {Bytes} secret */
  const seal = async (secret) => new Uint8Array(await crypto.subtle.encrypt('RSA-OAEP', to, secret));
  if (algorithm.startsWith('RSAES_OAEP')) return seal(material);
  const once = crypto.getRandomValues(new Uint8Array(32));
  const all = joined(await seal(once), await wrapPadded(once, material));
  once.fill(0);
  return all;
}
