// Files that the browser saves.

import { h } from './dom.js';

/**
 * @param {string} name
 * @param {string} type
 * @param {string} text
 */
export function download(name, type, text) {
  const url = URL.createObjectURL(new Blob([text], { type }));
  h('a', { href: url, download: name }).click();
  URL.revokeObjectURL(url);
}

/**
 * Rows as CSV. A cell that a spreadsheet would take for a formula gets an apostrophe in front.
 * @param {string[][]} rows
 */
export const csv = (rows) => rows.map((row) => `${row.map((cell) => `"${cell.replace(/^(?=\s*[=+\-@])/, "'").replaceAll('"', '""')}"`).join(',')}\r\n`).join('');
