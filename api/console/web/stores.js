// Key stores: those in other key managers, which keys here also need, and those that this region serves to others.

import { isOperator, kms, kmsList, operator, pause } from './client.js';
import { fill, h, own } from './dom.js';
import { number, relative, time } from './format.js';
import { keyViews } from './keys.js';
import { edit } from './storeform.js';
import { ask, badge, button, card, command, copyable, facts, head, later, refresh, say, table } from './ui.js';

/**
 * @typedef {object} Store
 * @property {string} CustomKeyStoreId
 * @property {string} CustomKeyStoreName
 * @property {string} ConnectionState
 * @property {string} [ConnectionErrorCode]
 * @property {number} CreationDate
 * @property {string} CustomKeyStoreType
 * @property {string} [CloudHsmClusterId]
 * @property {{Connectivity: string, AccessKeyId: string, UriEndpoint: string, UriPath: string, VpcEndpointServiceName?: string, VpcEndpointServiceOwner?: string}} [XksProxyConfiguration]
 */

/** The account's custom key stores. */
export const keyStores = () => kmsList('DescribeCustomKeyStores', 'CustomKeyStores', {}, 100).then(({ items }) => /** @type {Store[]} */ (items));

/** @type {Record<string, string>} what a connection lacks, and what to do */
const problems = {
  XKS_PROXY_ACCESS_DENIED: 'The proxy does not accept the credential. Give the store the one that the proxy knows.',
  XKS_PROXY_NOT_REACHABLE: 'The proxy cannot be reached. Is it running, does its name resolve to a public address, and is its port 443 open? For an address inside, an operator sets a route.',
  XKS_PROXY_TIMED_OUT: 'The proxy does not answer within 250 ms. Check its load and the network in between.',
  XKS_PROXY_INVALID_TLS_CONFIGURATION: 'No TLS connection can be made. Has the proxy’s certificate expired, is it for this name, and from an authority that the region trusts?',
  XKS_PROXY_INVALID_CONFIGURATION: 'The proxy does not know this path. Compare it with the proxy’s configuration.',
  XKS_PROXY_INVALID_RESPONSE: 'The answer does not come from an external key store proxy. Is another server at this address?',
  XKS_VPC_ENDPOINT_SERVICE_NOT_FOUND: 'An operator must set a route for the endpoint service.',
  XKS_VPC_ENDPOINT_SERVICE_INVALID_CONFIGURATION: 'The operator’s route does not fit the endpoint service.',
  INVALID_CREDENTIALS: 'The password of the cluster’s user kmsuser is wrong. Edit the key store and enter the right one.',
  USER_NOT_FOUND: 'The cluster has no user kmsuser. Create it, and enter its password in the key store.',
  USER_LOCKED_OUT: 'The cluster has locked its user kmsuser. Change the user’s password, and enter it in the key store.',
  USER_LOGGED_IN: 'Somebody is logged in as kmsuser. Log out, then connect again.',
  CLUSTER_NOT_FOUND: 'The region no longer knows the cluster. Ask an operator.',
  NETWORK_ERRORS: 'The cluster cannot be reached. Ask an operator to check the network in between.',
  INSUFFICIENT_CLOUDHSM_HSMS: 'The cluster has too few working HSMs.',
  INTERNAL_ERROR: 'The region could not finish. Disconnect the store and connect it again.',
};

const states = /** @type {Record<string, [string, string]>} */ ({
  CONNECTED: ['Connected', 'good'], CONNECTING: ['Connecting …', 'warn'], DISCONNECTED: ['Disconnected', ''], DISCONNECTING: ['Disconnecting …', 'warn'], FAILED: ['Failed', 'bad'],
});

/** @type {import('./main.js').Page} */
export const stores = () => h('div', null,
  head('Keys', 'Keys in a key store need a key manager or an HSM cluster of yours.', button('Add a key store', () => edit(), { kind: 'primary' })), keyViews('#/stores'),
  later(async () => {
    const all = await keyStores();
    if (all.length) return h('div', { class: 'cards' }, all.map(view));
    return h('div', { class: 'none big' }, h('h2', null, 'No key stores yet'),
      h('p', null, 'With your own key manager or HSM cluster behind it, a key works only as long as you let it.'), button('Add the first key store', () => edit()));
  }), served());

/**
 * Where the keys of a store are.
 * @param {Store} s
 * @returns {Array<[string, import('./dom.js').Child]>}
 */
function whereabouts({ CloudHsmClusterId: cluster, XksProxyConfiguration: x }) {
  if (!x) return [['HSM cluster', own(cluster ?? '')]];
  return [['Proxy', own(x.UriEndpoint + x.UriPath)], ['Reached', x.Connectivity === 'PUBLIC_ENDPOINT' ? 'At its public address' : ['By the endpoint service ', own(x.VpcEndpointServiceName ?? '')]],
    ['Credential', h('code', null, own(x.AccessKeyId))]];
}

/** @param {Store} s */
function view(s) {
  const place = h('section', { class: 'card', 'aria-label': s.CustomKeyStoreName });
  /** @type {ReturnType<typeof shown>} */
  let counted = [];
  const id = { CustomKeyStoreId: s.CustomKeyStoreId };
  /** @param {string} operation */
  const move = async (operation) => {
    await kms(operation, id);
    await follow();
  };
  /** Shows the store until its state is final. */
  async function follow() {
    do {
      [s] = (await kms('DescribeCustomKeyStores', id)).CustomKeyStores;
      show();
    } while (/ING$/.test(s.ConnectionState) && place.isConnected && await pause(1000).then(() => true));
    say(`${s.CustomKeyStoreName}: ${states[s.ConnectionState][0]}.`, s.ConnectionState === 'FAILED');
  }
  function show() {
    const off = s.ConnectionState === 'DISCONNECTED';
    fill(place, h('h2', null, own(s.CustomKeyStoreName), ' ', badge(...states[s.ConnectionState])),
      s.ConnectionErrorCode && h('div', { class: 'notice bad' }, problems[s.ConnectionErrorCode] ?? s.ConnectionErrorCode),
      facts([['Key store ID', copyable(s.CustomKeyStoreId, 'the key store ID')], ...whereabouts(s), ['Created', time(s.CreationDate)], ...counted]),
      h('div', { class: 'actions' },
        /^(DISCONNECTED)$/.test(s.ConnectionState) && button('Connect', () => move('ConnectCustomKeyStore'), { kind: 'primary' }),
        /^(CONNECTED|FAILED)$/.test(s.ConnectionState) && button('Disconnect', async () => {
          await ask({
            title: `Disconnect ${s.CustomKeyStoreName}?`, act: 'Disconnect', danger: true, body: h('p', null, 'Its keys cannot be used until you connect it again.'), submit: () => kms('DisconnectCustomKeyStore', id),
          }) && await follow();
        }),
        s.ConnectionState === 'CONNECTED' && h('a', { class: 'button', href: `#/create?store=${s.CustomKeyStoreId}` }, 'Create a key in it'),
        h('a', { class: 'button', href: `#/keys?CustomKeyStoreId=${s.CustomKeyStoreId}` }, 'Its keys'), !/ING$/.test(s.ConnectionState) && button('Edit', () => edit(s)),
        off && button('Delete', async () => {
          await ask({
            title: `Delete ${s.CustomKeyStoreName}?`, act: 'Delete', danger: true, body: h('p', null, 'It must not contain any keys. The external key manager and its keys stay as they are.'), submit: () => kms('DeleteCustomKeyStore', id),
          }) && (say('The key store is deleted.'), refresh());
        }, { kind: 'danger-text' })));
  }
  show();
  if (s.XksProxyConfiguration) figures('external').then((all) => { counted = shown(all[s.CustomKeyStoreId]); show(); }, () => {}); // users who are not operators get no figures
  if (/ING$/.test(s.ConnectionState)) follow().catch(() => {});
  return place;
}

/**
 * What the nodes have counted for key stores since they were started.
 * @typedef {{requests: number, failed: number, seconds: number, certificateUntil?: string}} Figures
 */

/**
 * The figures of all nodes together, for operators.
 * @param {'served' | 'external'} kind
 * @returns {Promise<Record<string, Figures>>}
 */
async function figures(kind) {
  const { nodes } = await operator('/v1/nodes');
  /** @type {Record<string, Figures>} */
  const sum = {};
  for (const node of nodes) {
    for (const [name, f] of Object.entries(/** @type {Record<string, Figures>} */ (node[kind] ?? {}))) {
      const all = sum[name] ??= { requests: 0, failed: 0, seconds: 0 };
      all.requests += f.requests;
      all.failed += f.failed;
      all.seconds += f.seconds;
      all.certificateUntil ??= f.certificateUntil;
    }
  }
  return sum;
}

/**
 * @param {Figures | undefined} f
 * @returns {Array<[string, import('./dom.js').Child] | false | undefined>}
 */
const shown = (f) => (f?.requests ? [['Requests', `${number(f.requests)} since the nodes were started`],
  ['Failed', f.failed ? badge(`${number(f.failed)} (${number(Math.round(1000 * f.failed / f.requests) / 10)} %)`, 'warn') : 'none'],
  ['Time for one', `${number(Math.round(10_000 * f.seconds / f.requests) / 10)} ms on average`],
  Boolean(f.certificateUntil) && ['Certificate until', time(f.certificateUntil)]] : [['Requests', 'none since the nodes were started']]);

/** The stores that this region serves, which only operators see. */
const served = () => later(async () => {
  if (!await isOperator()) return null;
  /** @type {[any[], Record<string, Figures>] | null} */
  const found = await Promise.all([operator('/v1/served-stores'), figures('served')]).catch((error) => {
    if (error.denied) return null;
    throw error;
  });
  if (!found) return null;
  const [all, counted] = found;
  return [h('h2', { class: 'part' }, 'Key stores that this region serves to others'), h('div', { class: 'cards' }, (all ?? []).map((s) => servedStore(s, counted[s.name])),
    card('Serve one', h('p', { class: 'quiet' }, 'AWS KMS and other regions can let this region have the last word on their keys.'), command('Create a key store and its proxy configuration file', 'trent operator xks create NAME')))];
});

/**
 * @param {any} s as the operator API describes it
 * @param {Figures | undefined} counted
 */
const servedStore = (s, counted) => card(s.name, facts([['State', badge(s.blocked ? 'Blocked' : 'Serves', s.blocked ? 'bad' : 'good')], ['Path', own(s.path)],
  ['Credentials', (s.credentials ?? []).map((/** @type {any} */ c) => h('div', null, h('code', null, c.accessKeyId), h('span', { class: 'quiet' }, ` made ${relative(c.createdAt)}`)))], ...shown(counted)]),
table('Keys', ['External key ID', 'Use', 'Key'], (s.keys ?? []).map((/** @type {any} */ k) => [own(k.id), k.use.join(', ').toLowerCase() || 'none', h('a', { href: `#/key/${k.key.replace(/^.*\//, '')}` }, 'Show')]), 'No keys are served yet.'),
s.blocked ? command('Let it answer again', `trent operator xks unblock ${s.name}`) : command('End all access at once', `trent operator xks block ${s.name}`),
command('Serve another key', `trent operator xks key add ${s.name} KEY`));
