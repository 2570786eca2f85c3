// The enrolled clients of KMIP and of Vault's API.

import { enrolment, node, now } from './client.js';
import { h, own } from './dom.js';
import { day, millis, relative } from './format.js';
import { badge, card, removal, say, table } from './ui.js';
import { list } from './xml.js';

export const kmipPath = '/kmip/';
const keyringTag = 'kmip:keyring';

/** @param {any} user as GetUser answers */
export const hasKeyring = (user) => list(user.Tags).some((t) => t.Key === keyringTag || t.Key.startsWith(`${keyringTag}:`));

/**
 * @param {any} user as GetUser answers
 * @returns {string | undefined} the ARN of its keyring, if it is a KMIP client in this region
 */
export function keyringOf(user) {
  const [here, first] = [`${keyringTag}:${node.region}`, keyringTag].map((key) => list(user.Tags).find((t) => t.Key === key)?.Value);
  return here ?? (first?.startsWith('arn:') && first.split(':')[3] !== node.region ? undefined : first);
}

/**
 * @param {string} Protocol
 * @returns {Promise<any[]>}
 */
async function clientsOf(Protocol) {
  const all = [];
  let Marker = '';
  do {
    const page = await enrolment('ListEnrolledClients', { Protocol, Marker });
    all.push(...page.Clients.map((/** @type {object} */ c) => ({ ...c, Protocol })));
    Marker = page.Marker;
  } while (Marker);
  return all;
}

/** @param {any} c a client */
function expiry(c) {
  if (c.Expires) return millis(c.Expires) < now() ? badge('Expired', 'bad') : day(c.Expires);
  return c.Role || c.Working ? 'never' : 'no active credential';
}

/** @param {any} c a client */
const remove = ({ Protocol, Name, Role }) => removal('Remove', `the client ${Name}`,
  'It is refused from its next request on, in all regions. Its keyrings stay, and keys that it has already fetched stay with it.',
  async () => {
    const { Deleted } = await enrolment('RemoveEnrolledClient', { Protocol, Name, Role });
    say(Deleted ? 'The client is removed.' : 'The client is removed. Its user stays: enrolment has not made it, or it has other credentials, policies or groups.');
  });

/** The table of all clients. */
export async function enrolledClients() {
  const clients = (await Promise.all(['kmip', 'vault'].map(clientsOf))).flat();
  const rows = clients.map((c) => [h('a', { href: `#/identities/${c.Role ? 'role' : 'user'}/${encodeURIComponent(c.Name)}` }, own(c.Name)),
    c.Protocol === 'kmip' ? 'KMIP' : c.Role ? 'Vault, by JWT' : 'Vault', c.LastUsed ? relative(c.LastUsed) : 'not recorded', expiry(c), remove(c)]);
  return card('', table('Clients', ['Name', 'Protocol', 'Last use in this region', 'Expires', ''], rows, 'No clients yet.'));
}
