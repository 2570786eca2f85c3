// Records of the audit log: how they are searched, listed and exported.

import { ServiceError, audit, current, isOperator, operator } from './client.js';
import { fill, h, own } from './dom.js';
import { csv, download } from './download.js';
import { readsMetadata } from './effects.js';
import { clock, dayName, number } from './format.js';
import { aliasOf, keyLink, principalLink } from './names.js';
import { badge, button, later, say, show } from './ui.js';
import { gapNotice } from './usage.js';
import { whyRefused } from './why.js';

/** @typedef {import('./usage.js').Gap} Gap */
/** @typedef {{records: any[], next?: string, gaps: Gap[]}} Found */

/**
 * By the names in the page's address: key, user, event, error, from and to (ISO 8601), reads, everywhere.
 * @typedef {Record<string, string>} Filter
 */

/**
 * The records of the user's account.
 * @param {Filter} f
 * @param {string} [cursor]
 * @returns {Promise<Found>}
 */
async function ofAccount(f, cursor) {
  /** @param {string} [at] */
  const seconds = (at) => (at ? Date.parse(at) / 1000 : undefined);
  const out = await audit('TrentAudit.SearchEvents', {
    KeyId: f.key, Principal: f.user, EventName: f.event, ErrorCode: f.error, StartTime: seconds(f.from), EndTime: seconds(f.to), MaxResults: 200, NextToken: cursor,
  });
  return { records: (out.Events ?? []).map((/** @type {string} */ e) => JSON.parse(e)), next: out.NextToken, gaps: out.Gaps ?? [] };
}

/**
 * The records of all accounts, for operators.
 * @param {Filter} f
 * @param {string} [cursor]
 * @returns {Promise<Found>}
 */
async function ofRegion(f, cursor) {
  const given = Object.entries({ key: f.key, principal: f.user, event: f.event, error: f.error, from: f.from, to: f.to, limit: '200', cursor });
  const out = await operator(`/v1/audit?${new URLSearchParams(given.flatMap(([name, value]) => (value ? [[name, value]] : [])))}`);
  /** @param {{reason: string, node?: string, from?: string, to?: string}} g */
  const gap = (g) => ({ Reason: g.reason, Message: `records${g.node ? ` of node ${g.node}` : ''}${g.from ? ` from ${g.from}` : ''}${g.to ? ` until ${g.to}` : ''} are missing (${g.reason})` });
  return { records: out.records ?? [], next: out.next, gaps: (out.gaps ?? []).map(gap) };
}

/**
 * Whether a call only looked at metadata, as the pages of this console do all the time. An unknown event did more.
 * @param {any} r
 */
const looked = (r) => /^(NotFoundException|NoSuchEntity\w*)?$/.test(r.errorCode ?? '') && Boolean(readsMetadata[r.eventSource]?.includes(r.eventName));

/**
 * Returns a function that reads the next page. An operator who may not search the account searches the region.
 * @param {Filter} filter
 * @returns {(cursor?: string) => Promise<Found>}
 */
function reader(filter) {
  let read = filter.everywhere ? ofRegion : ofAccount;
  return async (cursor) => {
    const found = await read(filter, cursor).catch(async (error) => {
      if (cursor || read === ofRegion || !(error instanceof ServiceError) || !error.denied || !await isOperator()) throw error;
      const all = await ofRegion(filter).catch(() => { throw error; });
      read = ofRegion;
      return all;
    });
    return { ...found, records: found.records.filter((r) => filter.reads || filter.event || filter.error || !looked(r)) };
  };
}

/** @param {any} r @returns {string} */
const callerOf = (r) => r.userIdentity?.arn ?? r.userIdentity?.userName ?? r.userIdentity?.invokedBy ?? r.userIdentity?.accountId ?? r.userIdentity?.type ?? 'Trent';

/** @param {any} r @returns {string} */
const keyOf = (r) => r.resources?.find((/** @type {any} */ x) => /:key\//.test(x.ARN))?.ARN ?? '';

/** @param {any} r @returns {string} */
function targetOf(r) {
  const p = r.requestParameters ?? {};
  return String(keyOf(r) || (r.resources?.[0]?.ARN ?? p.keyId ?? p.aliasName ?? p.userName ?? p.roleName ?? p.groupName ?? ''));
}

/** @param {any} r */
const row = (r) => h('tr', null, h('td', { class: 'when' }, clock(r.eventTime)), h('td', null, principalLink(callerOf(r))),
  h('td', null, own(r.eventName)), h('td', null, keyOf(r) ? keyLink(keyOf(r)) : own(targetOf(r))),
  h('td', null, r.errorCode ? badge(r.errorCode, /^AccessDenied/.test(r.errorCode) ? 'bad' : 'warn') : h('span', { class: 'quiet' }, 'OK'),
    /^AccessDenied/.test(r.errorCode) && r.recipientAccountId === current()?.account && [' ', button('Why?', () => whyRefused(r), { kind: 'link' })]),
  h('td', { class: 'quiet' }, own(r.sourceIPAddress ?? '')),
  h('td', null, button('Details', () => show(r.eventName, h('pre', { tabindex: '0' }, JSON.stringify(r, null, 2))), { kind: 'link', label: `Details of ${r.eventName}` })));

/** The most answers that are read for one press of a button. */
const reads = 5;

/**
 * The records that a filter finds, with what is missing above them.
 * @param {Filter} filter
 * @param {number} [size] of a page
 */
export const events = (filter, size = 50) => later(async () => {
  const read = reader(filter);
  const [missing, body, more] = [h('div'), h('tbody'), h('div', { class: 'more' })];
  const heads = ['Time', 'Who', 'Operation', 'On', 'Result', 'From', h('span', { class: 'hidden' }, 'Details')];
  const list = h('table', { class: 'events' }, h('caption', null, 'Calls'), h('thead', null, h('tr', null, heads.map((head) => h('th', { scope: 'col' }, head)))), body);
  /** @type {Found} */
  let ahead = { records: [], gaps: [] }; // read, but not yet shown
  let [day, begun] = ['', false];
  async function load() {
    for (let i = 0; i < reads && ahead.records.length < size && (!begun || ahead.next); i++) {
      const out = await read(ahead.next);
      ahead = { records: [...ahead.records, ...out.records], next: out.next, gaps: [...ahead.gaps, ...out.gaps] };
      begun = true;
    }
    for (const r of ahead.records.splice(0, size)) {
      if (dayName(r.eventTime) !== day) body.append(h('tr', { class: 'day' }, h('td', { colspan: heads.length }, day = dayName(r.eventTime))));
      body.append(row(r));
    }
    list.hidden = !day;
    fill(missing, gapNotice(ahead.gaps));
    fill(more, !day && h('p', { class: 'none' }, ahead.next ? 'No match among the latest records.' : 'No records match.'),
      (ahead.records.length > 0 || Boolean(ahead.next)) && button('Show older', load));
  }
  await load();
  return [missing, list, more];
});

/** The most answers that are read for an export. */
const exportReads = 50;

/**
 * Saves what a filter finds.
 * @param {Filter} filter
 * @param {'csv' | 'jsonl'} format
 */
export async function exportEvents(filter, format) {
  const read = reader(filter);
  /** @type {Found} */
  const all = { records: [], gaps: [] };
  for (let i = 0; i < exportReads && (i === 0 || all.next); i++) {
    const out = await read(all.next);
    all.records.push(...out.records);
    all.gaps.push(...out.gaps);
    all.next = out.next;
  }
  const left = [...new Set(all.gaps.map((g) => g.Message)), all.next && 'older records are left out; narrow the search, or use trent audit events'].filter(Boolean);
  const name = `audit-log${left.length ? '-incomplete' : ''}.${format}`;
  if (format === 'jsonl') {
    download(name, 'application/jsonl', all.records.map((r) => `${JSON.stringify(r)}\n`).join(''));
  } else {
    const rows = [['time', 'principal', 'operation', 'resource', 'alias', 'error', 'source', 'event_id']];
    for (const r of all.records) {
      rows.push([r.eventTime, callerOf(r), r.eventName, targetOf(r), keyOf(r) && await aliasOf(keyOf(r).replace(/^.*\//, '')), r.errorCode, r.sourceIPAddress, r.eventID].map((cell) => String(cell ?? '')));
    }
    download(name, 'text/csv', csv(rows));
  }
  say(`Exported ${number(all.records.length)} records.${left.length ? ` Incomplete: ${left.join('; ')}.` : ''}`, left.length > 0);
}
