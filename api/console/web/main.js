// The frame around all pages: signing in and out, navigation, and the end of idle sessions.

import * as client from './client.js';
import { fill, h, icon, own } from './dom.js';
import { coming } from './coming.js';
import { create } from './create.js';
import { discard, draftBar, draftsFor } from './drafts.js';
import { identities } from './identities.js';
import { key } from './key.js';
import { keys } from './keys.js';
import { forgetNames } from './names.js';
import { leaveFor, returned } from './oidc.js';
import { overview } from './overview.js';
import { region } from './region.js';
import { regionSwitch } from './regions.js';
import { like, liked } from './saved.js';
import { search } from './search.js';
import { stores } from './stores.js';
import { trail } from './trail.js';
import { alert, field } from './ui.js';

/** A session that nobody uses ends after this time, in milliseconds. */
const idle = 30 * 60_000;

/** @typedef {(parts: string[], query: URLSearchParams) => Node} Page */

/** @type {Record<string, {title: string, page: Page, icon?: Parameters<typeof icon>[0]}>} */
const routes = {
  overview: { title: 'Overview', page: overview, icon: 'home' },
  keys: { title: 'Keys', page: keys, icon: 'key' },
  coming: { title: 'Upcoming', page: coming, icon: 'clock' },
  identities: { title: 'Identities', page: identities, icon: 'people' },
  trail: { title: 'Audit log', page: trail, icon: 'list' },
  region: { title: 'Region', page: region, icon: 'nodes' },
  key: { title: 'Key', page: key },
  create: { title: 'Create a key', page: create },
  stores: { title: 'Key stores', page: stores },
};

const app = /** @type {HTMLElement} */ (document.getElementById('app'));
const main = h('main', { id: 'main' });
const menu = h('nav', { class: 'menu', 'aria-label': 'Console' });

function frame() {
  const who = /** @type {client.Session} */ (client.current());
  fill(app, h('a', { class: 'skip', href: '#main', onclick(/** @type {Event} */ event) { event.preventDefault(); focusTitle(); } }, 'Skip to the page'),
    h('header', { class: 'top' },
      h('a', { class: 'brand', href: '#/overview' }, h('img', { src: 'icon.svg', alt: '', width: 28, height: 28 }), 'Trent'),
      regionSwitch(),
      h('button', { type: 'button', class: 'find', 'aria-label': 'Search everything', 'aria-keyshortcuts': '/ Control+K', onclick: find }, icon('search'), h('span', null, 'Search'), h('kbd', null, '/')),
      h('span', { class: 'who', title: who.arn }, own(who.arn.replace(/^.*:(?:assumed-role\/)?/, '')), h('small', null, who.account)),
      h('button', { type: 'button', class: 'plain', 'aria-label': 'Sign out', title: 'Sign out', onclick: async () => await discard() && client.signOut('You are signed out.') }, icon('out'))),
    menu, main, draftBar);
  draftsFor(who.arn);
}

const find = () => search(Object.entries(routes).filter(([to]) => to !== 'key').map(([to, r]) => ({ to: `#/${to}`, name: r.title, kind: 'page' })));

addEventListener('keydown', (event) => {
  const typing = event.target instanceof Element && event.target.matches('input, textarea, select');
  if (!client.current() || !(event.ctrlKey || event.metaKey ? event.key === 'k' : event.key === '/' && !typing)) return;
  event.preventDefault();
  find();
});

/** Whether the page's title gets the focus as soon as it is there. */
let titleAwaited = false;

function focusTitle() {
  const title = main.querySelector('h1');
  titleAwaited = !title;
  title?.focus({ preventScroll: true });
}

/** @type {Element | null} */
let focused = null;
let focusedAt = '';
addEventListener('focusin', () => { [focused, focusedAt] = [document.activeElement, location.hash]; titleAwaited = false; });

// When the element with the focus is redrawn, its successor gets the focus, or else the page's title.
new MutationObserver(() => {
  if (titleAwaited) focusTitle();
  if (!focused || focused.isConnected || document.activeElement !== document.body) return;
  const old = focused;
  const successor = focusedAt === location.hash && [...main.querySelectorAll('a, button, summary')].find((e) => e.textContent === old.textContent && e.ariaLabel === old.ariaLabel);
  if (successor instanceof HTMLElement) successor.focus({ preventScroll: true });
  else focusTitle();
}).observe(document.body, { childList: true, subtree: true });

let [shown, address] = ['', ''];

/** @param {string} part of an address, which may have been cut short */
function decoded(part) {
  try { return decodeURIComponent(part); } catch { return part; }
}

function go() {
  if (!client.current()) return;
  const [path, query = ''] = location.hash.replace(/^#\/?/, '').split('?');
  const [name, ...parts] = path.split('/').map(decoded);
  const route = Object.hasOwn(routes, name) ? routes[name] : routes.overview;
  document.querySelectorAll('dialog').forEach((dialog) => location.hash !== address && dialog.close());
  address = location.hash;
  forgetNames();
  document.title = `${route.title} – Trent`;
  const at = route.icon ? route : routes.keys;
  fill(menu, Object.entries(routes).filter(([, r]) => r.icon).map(([to, r]) =>
    h('a', { href: `#/${to}`, 'aria-current': r === at ? 'page' : null }, icon(r.icon ?? 'key'), r.title)));
  fill(main, route.page(parts, new URLSearchParams(query)));
  if (shown && shown !== path) {
    scrollTo(0, 0);
    focusTitle();
  }
  shown = path;
}

/** @param {string} [reason] */
function signInPage(reason) {
  document.title = 'Sign in – Trent';
  document.querySelectorAll('dialog').forEach((dialog) => dialog.close());
  shown = '';
  const problem = h('div', null, reason && h('div', { class: 'notice', role: 'status' }, reason));
  const submit = h('button', { type: 'submit', class: 'primary' }, 'Sign in');
  const id = h('input', { name: 'accessKeyId', required: true, autocomplete: 'off', spellcheck: 'false', autocapitalize: 'off' });
  const secret = h('input', { name: 'secretAccessKey', type: 'password', required: true, autocomplete: 'off' });
  const token = h('input', { name: 'sessionToken', type: 'password', autocomplete: 'off' });
  const form = h('form', {
    async onsubmit(/** @type {Event} */ event) {
      event.preventDefault();
      submit.disabled = true;
      fill(problem);
      try {
        await client.signIn({ accessKeyId: id.value.trim(), secretAccessKey: secret.value.trim(), sessionToken: token.value.trim() });
        enter();
      } catch (error) {
        fill(problem, alert(error));
      } finally {
        submit.disabled = false;
      }
    },
  }, field('Access key ID', id), field('Secret access key', secret),
  h('details', null, h('summary', null, 'Temporary credentials'), field('Session token', token, 'Of a role that you have assumed, or a session of another kind')), submit);
  const ways = client.node.signIns.map(({ name }, number) => h('button', {
    type: 'button', class: 'primary',
    onclick() {
      fill(problem);
      leaveFor(number).catch((error) => fill(problem, alert(error)));
    },
  }, h('span', null, 'Sign in with ', own(name))));
  fill(app, h('main', { class: 'sign-in' }, h('img', { src: 'icon.svg', alt: '', width: 48, height: 48 }), h('h1', null, 'Sign in to Trent'),
    h('div', { class: 'actions' }, 'Region', regionSwitch()), problem, ways, ways.length ? h('details', null, h('summary', null, 'With an access key'), form) : form,
    h('p', { class: 'fine' }, 'You stay signed in, in all tabs of this browser, for up to an hour. On a shared computer, sign out when you leave.'),
    client.node.tokens && h('p', { class: 'fine' }, 'trent dev prints an address that signs you in; the keys are in env.sh in its data directory.')));
  (ways[0] ?? id).focus();
}

// A link in a dialog may lead to the page that is open already.
addEventListener('click', (event) => { if (event.target instanceof Element) event.target.closest('a[href^="#"]')?.closest('dialog')?.close(); });

function enter() {
  frame();
  go();
  focusTitle();
  awake();
}

let last = 0;

/** Notes that the user is there, for the other tabs too. */
function awake() {
  if (!client.current() || Date.now() - last < 10_000) return;
  last = Date.now();
  like('active', last);
}

const away = () => Date.now() - Math.max(last, liked('active', 0)) > idle;
const endIdle = () => client.signOut('You were away for half an hour, so the session was ended.');

setInterval(() => {
  const session = client.current();
  if (!session) return;
  if (client.now() > session.expires) client.end('Your session has ended. Sign in to continue where you were.');
  else if (away()) endIdle();
}, 5_000);

async function start() {
  const token = /^#token=([\w-]+)$/.exec(location.hash)?.[1];
  if (token) history.replaceState(null, '', location.pathname); // the address must not stay in the history
  try {
    await client.meet();
    client.checkBrowser();
    if (token) await client.signInByToken(token);
    else if (!await returned()) {
      if (!await client.resume()) return signInPage();
      if (away()) return endIdle();
    }
    return enter();
  } catch (error) {
    signInPage();
    return app.querySelector('h1 + div')?.after(alert(error));
  }
}

client.whenEnded(signInPage);
for (const event of ['pointerdown', 'keydown', 'wheel', 'touchstart']) addEventListener(event, awake, { passive: true });
addEventListener('hashchange', () => {
  if (/^#token=/.test(location.hash)) start();
  else go();
});
start();
