// How much an account or a key is used, and by whom.

import { audit, node, now } from './client.js';
import { histogram, ranking } from './chart.js';
import { fill, h, own } from './dom.js';
import { relative, time } from './format.js';
import { keyLink, principalLink } from './names.js';
import { like, liked } from './saved.js';
import { card, later, optional, select } from './ui.js';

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

/**
 * Cards with the calls over time, and who made them.
 * @param {string} [KeyId] without it, of the whole account
 */
export function usageCards(KeyId) {
  const range = select('range', ranges, liked('range', String(node.tokens ? hour / 4 : hour)));
  range.setAttribute('aria-label', 'Time range');
  const [chart, first, second] = [h('div'), h('div'), h('div')];
  const load = () => {
    const answer = usage({ KeyId, ...span(now() / 1000 - Number(range.value)) });
    /** @param {(u: Usage) => import('./dom.js').Child} view */
    const from = (view) => later(() => optional(answer.then(view), 'cloudtrail:LookupEvents'));
    /**
     * @param {string} caption
     * @param {'Keys' | 'Callers' | 'Operations'} list
     * @param {(name: string) => Node} name
     */
    const top = (caption, list, name) => from((u) => [ranking(caption, (u[list] ?? []).slice(0, 6).map((c) => [name(c.Name), c]), 'No calls.'),
      list !== 'Operations' && h('small', null, `Calls in whole days (UTC)${u.Approximate ? '; at least these' : ''}`)]);
    fill(chart, from((u) => [gapNotice(u.Gaps), histogram(u, zoomTo(KeyId ? { key: KeyId } : {}))]));
    fill(first, KeyId ? top('Operations', 'Operations', own) : top('Busiest keys', 'Keys', keyLink));
    fill(second, top('Callers', 'Callers', principalLink));
  };
  range.addEventListener('change', () => { like('range', range.value); load(); });
  load();
  return {
    chart: h('section', { class: 'card' }, h('div', { class: 'above' }, h('h2', null, 'Calls'), range), chart),
    what: card(KeyId ? 'Operations' : 'Busiest keys', first),
    who: card(KeyId ? 'Who uses it' : 'Busiest callers', second),
  };
}
