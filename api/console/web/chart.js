// Charts, made of plain elements so that they follow the page's width and colours.

import { fill, h } from './dom.js';
import { number, time } from './format.js';
import { table } from './ui.js';

/** @typedef {import('./dom.js').Child} Child */
/** @typedef {import('./usage.js').Counts} Counts */

/** @param {Counts} c */
export const total = (c) => c.Succeeded + c.Denied + failed(c);

/** @param {Counts} c */
export const failed = (c) => c.Throttled + c.Rejected + c.Failed;

/** @type {Array<{name: string, kind: string, of: (c: Counts) => number}>} */
const outcomes = [
  { name: 'Succeeded', kind: 'succeeded', of: (c) => c.Succeeded },
  { name: 'Denied', kind: 'denied', of: (c) => c.Denied },
  { name: 'Other errors', kind: 'failed', of: failed },
];

/**
 * A part of a bar. The Content-Security-Policy forbids style attributes, but not the style object.
 * @param {string} kind
 * @param {'width' | 'height'} side
 * @param {number} share 0 to 1
 */
function part(kind, side, share) {
  if (share === 0) return null;
  const element = h('i', { class: kind });
  element.style[side] = `${100 * share}%`;
  return element;
}

/**
 * The next even number of the form 2, 4, 6, 8 or 10 times a power of ten.
 * @param {number} n
 */
function ceiling(n) {
  const step = 2 * 10 ** Math.floor(Math.log10(Math.max(1, n)));
  return Math.max(1, Math.ceil(n / step)) * step;
}

/**
 * Calls over time, by outcome.
 * @param {import('./usage.js').Usage} usage
 * @param {(from: number, to: number) => void} zoom gets the times, in seconds, that were clicked or dragged over
 * @param {string} [only] the one kind of outcome to show
 */
export function histogram({ Points: points, Period: period }, zoom, only) {
  const series = outcomes.filter((s) => !only || s.kind === only);
  const top = ceiling(Math.max(...points.map((p) => series.reduce((n, s) => n + s.of(p), 0))));
  const daily = period % 86_400 === 0;
  const format = new Intl.DateTimeFormat(undefined, daily ? { month: 'short', day: 'numeric', timeZone: 'UTC' } : { hour: 'numeric', minute: '2-digit' });
  /** @param {number} at */
  const label = (at) => format.format(at * 1000);
  const legend = h('div', { class: 'legend' });
  const step = daily ? 'day (UTC)' : period === 3600 ? 'hour' : period === 60 ? 'minute' : `${period / 60} minutes`;
  /** @param {typeof points} some */
  const sum = (some) => fill(legend,
    series.map((s) => h('span', null, h('i', { class: s.kind }), h('strong', null, number(some.reduce((n, p) => n + s.of(p), 0))), ` ${s.name.toLowerCase()}`)),
    h('span', { class: 'quiet' }, some === points ? `One bar per ${step}. Drag to zoom.` : `from ${label(some[0].Time)}`));
  let start = -1;
  /** @param {PointerEvent} event */
  const range = (event) => {
    const box = plot.getBoundingClientRect();
    const at = Math.max(0, Math.min(points.length - 1, Math.floor((event.clientX - box.left) / box.width * points.length)));
    return start < 0 ? [at, at] : [Math.min(start, at), Math.max(start, at)];
  };
  /** @param {number[]} range */
  const mark = ([first, last]) => {
    [...plot.children].forEach((bar, i) => bar.classList.toggle('marked', i >= first && i <= last));
    sum(first < 0 ? points : points.slice(first, last + 1));
  };
  /** @type {HTMLElement} */
  const plot = h('div', {
    class: 'plot',
    onpointerdown(event) { [start] = range(event); },
    onpointermove: (event) => mark(range(event)),
    onpointerleave() { start = -1; mark([-1, -1]); },
    onpointerup(event) {
      if (start < 0) return;
      const [first, last] = range(event);
      start = -1;
      zoom(points[first].Time, points[last].Time + period);
    },
  }, points.map((p) => h('div', null, series.map((s) => part(s.kind, 'height', s.of(p) / top)))));
  sum(points);
  const ticks = [...new Set([0, 0.5, 1].map((share) => Math.round(share * (points.length - 1))))];
  return h('figure', { class: 'chart' }, legend,
    h('div', { class: 'axes', 'aria-hidden': 'true' }, h('div', { class: 'y' }, [top, top / 2, 0].map((n) => h('span', null, number(n)))), plot,
      h('div', { class: 'x' }, ticks.map((i) => h('span', null, label(points[i].Time))))),
    h('div', { class: 'hidden' }, table(`Calls per ${step}`, ['From', ...series.map((s) => s.name)],
      points.filter(total).map((p) => [time(p.Time), ...series.map((s) => number(s.of(p)))]), 'No calls.')));
}

/** @param {Counts | number} c */
const size = (c) => (typeof c === 'number' ? c : total(c));

/**
 * A bar and its figure.
 * @param {Counts | number} c
 * @param {number} most fills the bar
 */
const meter = (c, most) => h('span', { class: 'meter' },
  h('span', { class: 'bar' }, typeof c === 'number' ? part('succeeded', 'width', c / most) : outcomes.map((s) => part(s.kind, 'width', s.of(c) / most))),
  h('span', null, number(size(c)), typeof c !== 'number' && h('span', { class: 'hidden' }, ` calls, ${number(c.Denied)} denied, ${number(failed(c))} with other errors`)));

/**
 * Names with a bar and a figure each.
 * @param {string} caption
 * @param {Array<[Child, Counts | number]>} rows
 * @param {string} none
 */
export function ranking(caption, rows, none) {
  if (!rows.length) return h('p', { class: 'none' }, none);
  const most = Math.max(1, ...rows.map(([, c]) => size(c)));
  return h('ul', { class: 'ranking', 'aria-label': caption }, rows.map(([name, c]) => h('li', null, h('span', null, name), meter(c, most))));
}

/**
 * Bars for a column of a table.
 * @param {import('./usage.js').Ranked} ranked
 * @returns {(name: string) => Child}
 */
export function callBars(ranked) {
  const most = Math.max(1, ...ranked.map(total));
  return (name) => {
    const c = ranked.find((x) => x.Name === name);
    return c ? meter(c, most) : h('span', { class: 'quiet' }, '–');
  };
}
