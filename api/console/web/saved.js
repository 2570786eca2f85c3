// What the browser keeps between visits: preferences, the way back from an identity provider, and the console session.
// Never other credentials, and nothing that pages show.
/* eslint no-restricted-globals: off */

const place = 'trent-console';

/** @returns {Record<string, any>} */
function all() {
  try {
    return JSON.parse(localStorage.getItem(place) ?? '{}') ?? {};
  } catch {
    return {}; // the browser may forbid storage, or the stored text was changed
  }
}

/**
 * A preference; fallback if nothing was chosen yet.
 * @template T
 * @param {string} name
 * @param {T} fallback
 * @returns {T}
 */
export const liked = (name, fallback) => all()[name] ?? fallback;

/**
 * @param {string} name
 * @param {unknown} value
 */
export function like(name, value) {
  try {
    localStorage.setItem(place, JSON.stringify({ ...all(), [name]: value }));
  } catch { /* it lasts for this visit */ }
}

/**
 * Keeps a value for the return to this page in the same tab. It can be read once.
 * @param {unknown} value
 */
export const leave = (value) => sessionStorage.setItem(place, JSON.stringify(value));

/** @returns {any} */
export function take() {
  const value = sessionStorage.getItem(place);
  sessionStorage.removeItem(place);
  return JSON.parse(value ?? 'null');
}

/** @typedef {import('./sigv4.js').Narrowed & {expires: number, arn: string, account: string}} Kept a console session */

/**
 * Works on the stored session in one transaction. IndexedDB is the only storage that holds a key without revealing it to scripts.
 * @param {(store: IDBObjectStore, kept: Kept | undefined) => void} act
 * @returns {Promise<Kept | undefined>} what was stored before; nothing if the browser forbids storage
 */
const withSession = (act) => new Promise((resolve, reject) => {
  const opening = indexedDB.open(place, 1);
  opening.onupgradeneeded = () => opening.result.createObjectStore('session');
  opening.onerror = reject;
  opening.onsuccess = () => {
    const transaction = opening.result.transaction('session', 'readwrite');
    const store = transaction.objectStore('session');
    const reading = store.get('current');
    reading.onsuccess = () => act(store, reading.result);
    transaction.oncomplete = () => resolve(reading.result);
    transaction.onabort = reject;
    opening.result.close();
  };
}).catch(() => undefined);

export const keptSession = () => withSession(() => {});

/** @param {Kept} [kept] replaces the stored session, which is returned */
export const keepSession = (kept) => withSession((store) => (kept ? store.put(kept, 'current') : store.clear()));

/** @param {string} accessKeyId of the session to drop: another tab may have stored a newer one */
export const dropSession = (accessKeyId) => withSession((store, kept) => kept?.accessKeyId === accessKeyId && store.clear());
