// The parts that all pages are made of.

import { ServiceError, node } from './client.js';
import { fill, h, icon, own } from './dom.js';

/** @typedef {import('./dom.js').Child} Child */

/**
 * The message for a failure, with what to do about it.
 * @param {unknown} error
 */
export function explain(error) {
  if (!(error instanceof ServiceError)) return error instanceof Error ? error.message : String(error);
  if (error.denied) return `You may not do this. ${error.message}`;
  if (/Throttl/.test(error.code)) return 'Too many requests at the moment. Try again in a few seconds.';
  return error.message;
}

/** @param {Child[]} content */
export const notice = (...content) => h('div', { class: 'notice' }, content);

/** @param {unknown} error */
export const alert = (error) => h('div', { class: 'notice bad', role: 'alert' }, own(explain(error)));

/**
 * A button. It ignores clicks while its action is under way, and reports a failure.
 * @param {Child} label
 * @param {() => unknown} act
 * @param {{kind?: string, disabled?: boolean, label?: string}} [options]
 */
export function button(label, act, options = {}) {
  let busy = false; // instead of disabled: a disabled button loses the focus, and a dialog could not return to it
  return h('button', {
    type: 'button', class: options.kind, disabled: options.disabled, 'aria-label': options.label,
    async onclick() {
      if (busy) return;
      busy = true;
      try {
        await act();
      } catch (error) {
        say(explain(error), true);
      } finally {
        busy = false;
      }
    },
  }, label);
}

const messages = h('div', { class: 'messages', role: 'status', 'aria-live': 'polite' });

/** An open dialog covers everything else, so messages move into it, and out again when it closes. */
const showMessages = () => ([...document.querySelectorAll('dialog[open]')].at(-1) ?? document.body).append(messages);

/**
 * Shows a short message.
 * @param {string} text
 * @param {boolean} [bad]
 */
export function say(text, bad = false) {
  showMessages();
  /** @type {HTMLElement} */
  const message = h('div', { class: bad ? 'bad' : '' }, own(text), button('×', () => message.remove(), { kind: 'plain', label: 'Close the message' }));
  messages.append(message);
  setTimeout(() => message.remove(), bad ? 12_000 : 5_000);
}

let ids = 0;

/**
 * A labelled input.
 * @param {string} label
 * @param {HTMLElement} control
 * @param {Child} [hint]
 */
export function field(label, control, hint) {
  control.id ||= `field-${++ids}`;
  const explained = hint ? h('small', { id: `${control.id}-hint` }, hint) : null;
  if (explained) control.setAttribute('aria-describedby', explained.id);
  return h('div', { class: 'field' }, h('label', { for: control.id }, label), control, explained);
}

/**
 * A box to tick.
 * @param {string} name
 * @param {Child} label
 * @param {boolean} [checked]
 * @param {string} [value]
 */
export const tick = (name, label, checked = false, value = 'on') =>
  h('label', { class: 'tick' }, h('input', { type: 'checkbox', name, checked, value }), h('span', null, label));

/**
 * A choice of one value.
 * @param {string} name
 * @param {Array<[string, string]>} options value and text
 * @param {string} [chosen]
 */
export const select = (name, options, chosen) =>
  h('select', { name }, options.map(([value, text]) => h('option', { value, selected: value === chosen }, text)));

/**
 * @param {string} title
 * @param {Child} body
 * @param {Child} footer
 * @param {boolean} [wide]
 */
function modal(title, body, footer, wide) {
  const id = `dialog-${++ids}`;
  const form = h('form', { method: 'dialog' }, h('h2', { id }, title), h('div', { class: 'body' }, body), footer);
  const dialog = h('dialog', { class: wide ? 'wide' : '', 'aria-labelledby': id, onclose() { dialog.remove(); showMessages(); } }, form);
  document.body.append(dialog);
  dialog.showModal();
  return { dialog, form };
}

/**
 * Asks in a dialog. It closes when submit has succeeded. An edited document is not dropped without a question.
 * @param {{title: string, body: Child, act: string, danger?: boolean, submit: (form: FormData) => unknown, wide?: boolean}} options
 * @returns {Promise<boolean>} whether it was done
 */
export async function ask({ title, body, act, danger, submit, wide }) {
  let [outcome, busy, edited] = [Promise.resolve(false), false, false];
  const problem = h('div', { class: 'problem' });
  const { dialog, form } = modal(title, body, [problem, h('footer', null, h('button', { type: 'button', onclick: cancel }, 'Cancel'),
    h('button', { type: 'submit', class: danger ? 'danger' : 'primary' }, act))], wide);
  /** @param {Event} event */
  async function cancel(event) {
    if (event.target !== event.currentTarget) return; // the choice of a file was cancelled
    event.preventDefault();
    const question = { title: 'Discard the unsaved changes?', act: 'Discard', danger: true, body: null, submit() {} };
    if (!edited || await ask(question)) dialog.close();
  }
  async function send() {
    busy = true;
    fill(problem);
    try {
      await submit(new FormData(form));
      dialog.close();
      return true;
    } catch (error) {
      if (!dialog.open) say(explain(error), true);
      fill(problem, alert(error));
      problem.scrollIntoView({ block: 'nearest' });
      return false;
    } finally {
      busy = false;
    }
  }
  dialog.addEventListener('cancel', cancel);
  form.addEventListener('input', ({ target }) => { edited ||= target instanceof Element && target.matches('[name=document]'); });
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    if (!busy) outcome = send();
  });
  await new Promise((resolve) => { dialog.addEventListener('close', resolve); });
  return outcome; // closing does not stop a call that is under way
}

/**
 * Shows something in a dialog.
 * @param {string} title
 * @param {...Child} body
 */
export const show = (title, ...body) => modal(title, body, h('footer', null, h('button', { class: 'primary' }, 'Close')), true).dialog;

/**
 * A button that asks before it takes something away, and then shows the page again.
 * @param {string} act such as Delete
 * @param {string} what it is taken from
 * @param {Child} effect
 * @param {() => unknown} submit
 */
export const removal = (act, what, effect, submit) => button(act, async () => {
  if (await ask({ title: `${act} ${what}?`, act, danger: true, body: h('p', null, effect), submit })) refresh();
}, { kind: 'danger-text', label: `${act} ${what}` });

/**
 * Calls a function when the user pauses in typing, unless the field is gone by then.
 * @param {HTMLElement} input
 * @param {() => unknown} act
 * @returns {() => void} drops the call that waits
 */
export function afterTyping(input, act) {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let waiting;
  input.addEventListener('input', () => {
    clearTimeout(waiting);
    waiting = setTimeout(() => input.isConnected && act(), 200);
  });
  return () => clearTimeout(waiting);
}

/**
 * Content that needs permissions which the rest of the page does not.
 * @param {Promise<Child>} content
 * @param {string} needs the permissions
 * @returns {Promise<Child>}
 */
export const optional = (content, needs) => content.catch((error) => {
  if (!(error instanceof ServiceError) || !error.denied) throw error;
  return h('span', { class: 'none' }, `Hidden: you need ${needs}.`);
});

/**
 * A place for content that is still being fetched.
 * @param {() => Promise<Child>} make
 */
export function later(make) {
  const place = h('div', { class: 'later', 'aria-busy': 'true' }, h('div', { class: 'skeleton', role: 'status' }, 'Loading …'));
  const load = async () => {
    try {
      fill(place, await make());
    } catch (error) {
      fill(place, alert(error), error instanceof ServiceError && error.denied ? null : button('Try again', load));
    }
    place.removeAttribute('aria-busy');
  };
  load();
  return place;
}

/**
 * A table, which becomes a list of cards on a narrow screen.
 * @param {string} caption for those who do not see it
 * @param {Child[]} heads
 * @param {Child[][]} rows
 * @param {Child} [none] what the table shows if it has no rows
 */
export function table(caption, heads, rows, none = 'Nothing here yet.') {
  if (rows.length === 0) return h('p', { class: 'none' }, none);
  return h('table', null, h('caption', null, caption), h('thead', null, h('tr', null, heads.map((head) => h('th', { scope: 'col' }, head || h('span', { class: 'hidden' }, 'Actions'))))),
    h('tbody', null, rows.map((row) => h('tr', null, row.map((cell, i) => h('td', { 'data-head': typeof heads[i] === 'string' ? heads[i] : '' }, cell))))));
}

/**
 * Names with values.
 * @param {Array<[string, Child] | null | false | undefined>} entries
 */
export const facts = (entries) => h('dl', { class: 'facts' },
  entries.map((entry) => entry && h('div', null, h('dt', null, entry[0]), h('dd', null, entry[1]))));

/**
 * A text that people copy.
 * @param {string} text
 * @param {string} what
 */
export const copyable = (text, what) => h('span', { class: 'copyable' }, h('code', null, own(text)), button(icon('copy'), async () => {
  await navigator.clipboard.writeText(text);
  say('Copied.');
}, { kind: 'plain', label: `Copy ${what}` }));

/**
 * Commands to run in a terminal.
 * @param {string} does
 * @param {string} line
 */
export const command = (does, line) => h('div', { class: 'command' }, h('span', null, does), copyable(runnable(line), `the command: ${does}`));

/**
 * A node of trent dev has no configuration file in which commands could find its socket.
 * @param {string} line
 */
function runnable(line) {
  if (!node.socket || !/^trent operator (?!recovery-key generate)/.test(line)) return line;
  return `${line} --socket ${/^[\w/.-]+$/.test(node.socket) ? node.socket : `'${node.socket.replaceAll("'", "'\\''")}'`}`;
}

/**
 * A command of the AWS CLI for this node.
 * @param {string} operation with its arguments
 */
export const aws = (operation) => `aws kms ${operation} --endpoint-url ${location.origin} --region ${node.region}`;

const moods = { Enabled: 'good', Active: 'good', Disabled: '', Inactive: '', PendingDeletion: 'bad', PendingReplicaDeletion: 'bad', Unavailable: 'bad' };

/**
 * A state in one word.
 * @param {string} text
 * @param {string} [mood] good, bad or warn
 */
export const badge = (text, mood) => h('span', { class: `badge ${mood ?? ''}` }, text);

/** @param {string} state of a key or access key */
export const mood = (state) => moods[/** @type {keyof typeof moods} */ (state)] ?? 'warn';

/**
 * @param {string} title
 * @param {...Child} content
 */
export const card = (title, ...content) => h('section', { class: 'card' }, title && h('h2', null, title), content);

/**
 * A card with controls beside its title.
 * @param {string} title
 * @param {Child} controls
 * @param {...Child} content
 */
export const cardWith = (title, controls, ...content) =>
  card('', h('div', { class: 'above' }, h('h2', null, title), h('div', { class: 'actions' }, controls)), content);

/**
 * The head of a page.
 * @param {Child} title
 * @param {Child} [about]
 * @param {...Child} actions
 */
export const head = (title, about, ...actions) => h('div', { class: 'page-head' },
  h('div', null, h('h1', { tabindex: '-1' }, title), about && h('p', null, about)), h('div', { class: 'actions' }, actions));

/**
 * Links between the parts of a page.
 * @param {string} label
 * @param {Array<[string, string]>} entries address and text
 * @param {string} here
 */
export const tabs = (label, entries, here) => h('nav', { class: 'tabs', 'aria-label': label },
  entries.map(([to, text]) => h('a', { href: to, 'aria-current': to === here ? 'page' : null }, text)));

/** Shows the page again, with what has changed. */
export const refresh = () => { dispatchEvent(new Event('hashchange')); };

/**
 * Goes to a page at once, so that a dialog can be opened on it.
 * @param {string} to
 */
export function visit(to) {
  if (to !== location.hash) history.pushState(null, '', to);
  refresh();
}
