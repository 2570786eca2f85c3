// How much an account or a key is used, and by whom.

import { audit, node, now } from './client.js';
import { histogram, ranking } from './chart.js';
import { fill, h, own } from './dom.js';
import { relative, time } from './format.js';
import { keyLink, principalLink } from './names.js';
import { like, liked } from './saved.js';
import { card, cardWith, later, optional, select } from './ui.js';

/** @typedef {{Succeeded: number, Denied: number, Throttled: number, Rejected: number, Failed: number}} Counts */
/** @typedef {Array<Counts & {Name: string}>} Ranked */
/** @typedef {{Time: number, Operation: string, Principal: string, ErrorCode?: string}} Call */
/** @typedef {{Reason: string, Message: string}} Gap */

/**
 * An answer of GetUsage.
 * @typedef {object} Usage
 * @property {number} Period
 * @property {Array<Counts & {Time: number}>} Points
 * @property {Ranked} [Operations]
 * @property {Ranked} [Callers]
 * @property {Ranked} [Keys]
 * @property {boolean} [Approximate]
 * @property {Call} [LastUse]
 * @property {Call} [LastFailure]
 * @property {Gap[]} [Gaps]
 */

/**
 * @param {object} input
 * @returns {Promise<Usage>}
 */
export const usage = (input) => audit('TrentUsage.GetUsage', input);

const [hour, day] = [3600, 86_400];

/**
 * The times and period of a request for about 60 bars. Counts by the minute are kept for a day, others for 90.
 * @param {number} from in seconds
 * @param {number} [to]
 */
export function span(from, to = now() / 1000) {
  const age = now() / 1000 - from;
  const Period = age > day + 60 ? day : [1, 2, 5, 15, 30].map((m) => 60 * m).find((p) => (to - from) / p <= 75) ?? hour;
  return { StartTime: Math.floor(Math.min(to - 1, Math.max(from, now() / 1000 - 89 * day))), EndTime: Math.ceil(to), Period };
}

/**
 * What an answer leaves out.
 * @param {Gap[]} [gaps]
 */
export const gapNotice = (gaps = []) => gaps.length > 0 && h('div', { class: 'notice warn', role: 'status' }, h('strong', null, 'Incomplete. '),
  [...new Set(gaps.map((g) => g.Message))].map((text, i) => [i > 0 && '; ', own(text)]));

/**
 * The address of the audit log with a filter.
 * @param {Record<string, string>} filter
 */
export const logAddress = (filter) => `#/trail?${new URLSearchParams(filter)}`;

/**
 * Opens the audit log at a time.
 * @param {Record<string, string>} filter
 * @returns {(from: number, to: number) => void}
 */
export const zoomTo = (filter) => (from, to) => location.assign(logAddress({ ...filter, from: new Date(from * 1000).toISOString(), to: new Date(to * 1000).toISOString() }));

/**
 * When a call was made, and by whom.
 * @param {Call} call
 */
export const callBy = (call) => [relative(call.Time), ' by ', principalLink(call.Principal), ' (', own(call.Operation), ', ', time(call.Time), ')'];

/** @type {Array<[string, string]>} */
const ranges = [[String(hour / 4), 'Last 15 minutes'], [String(hour), 'Last hour'], [String(day - 60), 'Last 24 hours'], [String(30 * day), 'Last 30 days']];

/** How often the cards are brought up to date, in milliseconds. */
const interval = 20_000;

/**
 * Cards with the calls over time, and who made them. They follow the traffic while they are seen and not in use.
 * @param {string} [KeyId] without it, of the whole account
 */
export function usageCards(KeyId) {
  const range = select('range', ranges, liked('range', String(node.tokens ? hour / 4 : hour)));
  range.setAttribute('aria-label', 'Time range');
  const read = () => usage({ KeyId, ...span(now() / 1000 - Number(range.value)) });
  /**
   * @param {string} caption
   * @param {'Keys' | 'Callers' | 'Operations'} list
   * @param {(name: string) => Node} name
   */
  const top = (caption, list, name) => (/** @type {Usage} */ u) => [ranking(caption, (u[list] ?? []).slice(0, 6).map((c) => [name(c.Name), c]), 'No calls.'),
    list !== 'Operations' && h('small', null, u.Approximate ? 'At least these calls since ' : 'Calls since ',
      time(Math.floor((u.Points[0]?.Time ?? now() / 1000) / day) * day))];
  const views = [(/** @type {Usage} */ u) => [gapNotice(u.Gaps), histogram(u, zoomTo(KeyId ? { key: KeyId } : {}))],
    KeyId ? top('Operations', 'Operations', own) : top('Busiest keys', 'Keys', keyLink), top('Callers', 'Callers', principalLink)];
  const places = views.map(() => h('div'));
  /** @param {Promise<Usage>} answer */
  const draw = (answer) => places.forEach((place, i) => {
    let tries = 0;
    fill(place, later(() => optional((tries++ ? read() : answer).then(views[i]), 'cloudtrail:LookupEvents')));
  });
  const timer = setInterval(async () => {
    const chosen = range.value;
    if (!range.isConnected) clearInterval(timer);
    if (!range.isConnected || document.hidden || !places[0].querySelector('.chart')) return;
    const u = await read().catch(() => null); // the next turn tries again
    if (u && chosen === range.value && !places.some((place) => place.matches(':hover, :focus-within'))) draw(Promise.resolve(u));
  }, interval);
  range.addEventListener('change', () => { like('range', range.value); draw(read()); });
  draw(read());
  return {
    chart: cardWith('Calls', range, places[0]),
    what: card(KeyId ? 'Operations' : 'Busiest keys', places[1]),
    who: card(KeyId ? 'Who uses it' : 'Busiest callers', places[2]),
  };
}
