// How dates, numbers and names are written.

import { h } from './dom.js';

const dates = new Intl.DateTimeFormat(undefined, { year: 'numeric', month: 'short', day: 'numeric', hour: 'numeric', minute: '2-digit', timeZoneName: 'short' });
const days = new Intl.DateTimeFormat(undefined, { year: 'numeric', month: 'short', day: 'numeric' });
const hours = new Intl.DateTimeFormat(undefined, { hour: 'numeric', minute: '2-digit', second: '2-digit', timeZoneName: 'short' });
const weekdays = new Intl.DateTimeFormat(undefined, { weekday: 'long', year: 'numeric', month: 'long', day: 'numeric' });
const away = new Intl.RelativeTimeFormat(undefined, { numeric: 'auto' });
const numbers = new Intl.NumberFormat();

/** @param {number} n */
export const number = (n) => numbers.format(n);

/**
 * A number of bytes.
 * @param {number} bytes
 */
export function size(bytes) {
  const unit = Math.min(4, Math.floor(Math.log10(Math.max(1, bytes)) / 3));
  return `${number(Math.round(bytes / 1000 ** unit * 10) / 10)} ${['B', 'kB', 'MB', 'GB', 'TB'][unit]}`;
}

/**
 * A time in milliseconds; the APIs write times in seconds or as a text.
 * @param {number | string} at
 */
export const millis = (at) => (typeof at === 'number' ? at * 1000 : Date.parse(at));

/** @type {Array<[Intl.RelativeTimeFormatUnit, number]>} */
const units = [['year', 31_557_600_000], ['month', 2_629_800_000], ['day', 86_400_000], ['hour', 3_600_000], ['minute', 60_000]];

/**
 * How far away a time is: in 3 days.
 * @param {number | string} at
 */
export function relative(at) {
  const distance = millis(at) - Date.now();
  for (const [unit, length] of units) {
    if (Math.abs(distance) >= length) return away.format(Math.round(distance / length), unit);
  }
  return Math.abs(distance) < 5000 ? 'just now' : away.format(Math.round(distance / 1000), 'second');
}

/**
 * A date and time in the reader's time zone, which it names.
 * @param {number | string | undefined} at
 * @returns {HTMLElement | string}
 */
export function time(at) {
  if (at === undefined || at === '' || Number.isNaN(millis(at))) return '–';
  const date = new Date(millis(at));
  return h('time', { datetime: date.toISOString(), title: relative(at) }, dates.format(date));
}

/**
 * @param {number | string | undefined} at
 * @returns {HTMLElement | string}
 */
export function day(at) {
  if (at === undefined || at === '') return '–';
  const date = new Date(millis(at));
  return h('time', { datetime: date.toISOString(), title: dates.format(date) }, days.format(date));
}

/**
 * The time of day, with the zone.
 * @param {number | string} at
 */
export const clock = (at) => h('time', { datetime: new Date(millis(at)).toISOString(), title: `${dates.format(new Date(millis(at)))}, ${relative(at)}` }, hours.format(new Date(millis(at))));

/**
 * A day in words.
 * @param {number | string} at
 */
export const dayName = (at) => weekdays.format(new Date(millis(at)));

/**
 * The name of an alias without its prefix.
 * @param {string} name
 */
export const aliasName = (name) => name.replace(/^alias\//, '');

/** @type {Record<string, string>} */
const words = {
  ENCRYPT_DECRYPT: 'Encrypt and decrypt', SIGN_VERIFY: 'Sign and verify', GENERATE_VERIFY_MAC: 'Generate and verify MAC', KEY_AGREEMENT: 'Key agreement',
  SYMMETRIC_DEFAULT: 'Symmetric (AES-256)', PendingDeletion: 'Pending deletion', PendingImport: 'Pending import', PendingReplicaDeletion: 'Pending replica deletion',
  ENCAPSULATE_DECAPSULATE: 'Encapsulate and decapsulate', AWS_KMS: 'Made in the HSM', EXTERNAL: 'Imported', EXTERNAL_KEY_STORE: 'External key store', AWS_CLOUDHSM: 'HSM key store',
};

/**
 * The common name for a value of the API.
 * @param {string} value
 */
export const word = (value) => words[value] ?? value;
