// Signatures of AWS Signature Version 4, made by the browser's own cryptography. Secrets become keys that no script can read again.

const text = new TextEncoder();

/** @param {ArrayBuffer} bytes */
const hex = (bytes) => Array.from(new Uint8Array(bytes), (b) => b.toString(16).padStart(2, '0')).join('');

/** @param {string} data */
const sha256 = async (data) => hex(await crypto.subtle.digest('SHA-256', text.encode(data)));

/** @param {BufferSource} raw */
const hmacKey = (raw) => crypto.subtle.importKey('raw', raw, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign']);

/**
 * @param {CryptoKey} key
 * @param {string} data
 */
const hmac = (key, data) => crypto.subtle.sign('HMAC', key, text.encode(data));

/** @param {number} time in milliseconds */
const dayOf = (time) => new Date(time).toISOString().slice(0, 10).replaceAll('-', '');

/**
 * A signer of requests for one access key.
 * @typedef {object} Signer
 * @property {string} accessKeyId
 * @property {string} [sessionToken]
 * @property {(day: string, region: string, service: string) => Promise<CryptoKey>} keyFor
 */

/**
 * @param {string} accessKeyId
 * @param {string} secret
 * @param {string} [sessionToken]
 * @returns {Promise<Signer>}
 */
export async function signerOf(accessKeyId, secret, sessionToken) {
  const root = await hmacKey(text.encode('AWS4' + secret));
  /** @type {Map<string, Promise<CryptoKey>>} */
  const made = new Map();
  /** @param {string[]} scope */
  const derive = async (scope) => {
    let key = root;
    for (const part of [...scope, 'aws4_request']) key = await hmacKey(await hmac(key, part));
    return key;
  };
  return {
    accessKeyId,
    sessionToken,
    keyFor(...scope) {
      const name = scope.join('/');
      if (!made.has(name)) made.set(name, derive(scope));
      return /** @type {Promise<CryptoKey>} */ (made.get(name));
    },
  };
}

/**
 * Signing keys for some services of one region and for two days. They can sign nothing else, and no script can read them.
 * @typedef {{accessKeyId: string, sessionToken?: string, keys: Map<string, CryptoKey>}} Narrowed
 */

/**
 * @param {Signer} signer
 * @param {string} region
 * @param {string[]} services
 * @param {number} now in milliseconds
 * @returns {Promise<Narrowed>}
 */
export async function narrowed({ accessKeyId, sessionToken, keyFor }, region, services, now) {
  const keys = new Map();
  for (const day of [dayOf(now), dayOf(now + 86_400_000)]) {
    for (const service of services) keys.set([day, region, service].join('/'), await keyFor(day, region, service));
  }
  return { accessKeyId, sessionToken, keys };
}

/**
 * @param {Narrowed} narrow
 * @returns {Signer}
 */
export const signerWith = ({ accessKeyId, sessionToken, keys }) => ({
  accessKeyId,
  sessionToken,
  async keyFor(...scope) {
    const key = keys.get(scope.join('/'));
    if (!key) throw new Error('These credentials have ended. Sign in again.');
    return key;
  },
});

/** @param {string} value */
const encode = (value) => encodeURIComponent(value).replace(/[!'()*]/g, (c) => '%' + c.charCodeAt(0).toString(16).toUpperCase());

/**
 * Returns the headers of a signed request.
 * @param {Signer} signer
 * @param {{method: string, url: URL, headers: Record<string, string>, body: string}} request
 * @param {string} region
 * @param {string} service
 * @param {number} now in milliseconds
 * @returns {Promise<Record<string, string>>}
 */
export async function sign(signer, request, region, service, now) {
  const time = new Date(now).toISOString().replace(/[-:]|\.\d+/g, '');
  const day = time.slice(0, 8);
  /** @type {Record<string, string>} */
  const headers = { ...request.headers, 'x-amz-date': time };
  if (signer.sessionToken) headers['x-amz-security-token'] = signer.sessionToken;
  /** @type {Record<string, string>} */
  const signed = { ...headers, host: request.url.host };
  const names = Object.keys(signed).sort();
  const query = [...request.url.searchParams].map(([k, v]) => `${encode(k)}=${encode(v)}`).sort().join('&');
  const path = request.url.pathname.split('/').map(encode).join('/');
  const canonical = [
    request.method, path, query, ...names.map((n) => `${n}:${signed[n].trim().replace(/ +/g, ' ')}`), '', names.join(';'), await sha256(request.body),
  ].join('\n');
  const scope = `${day}/${region}/${service}/aws4_request`;
  const key = await signer.keyFor(day, region, service);
  const signature = hex(await hmac(key, ['AWS4-HMAC-SHA256', time, scope, await sha256(canonical)].join('\n')));
  headers.authorization = `AWS4-HMAC-SHA256 Credential=${signer.accessKeyId}/${scope}, SignedHeaders=${names.join(';')}, Signature=${signature}`;
  return headers;
}
