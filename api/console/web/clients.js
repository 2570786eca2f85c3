// The dialogs that create credentials: access keys, and those of KMIP and Vault clients.

import { current, enrolment, iam, node, now, signOut } from './client.js';
import { h } from './dom.js';
import { download } from './download.js';
import { hasKeyring, keyringOf, kmipPath } from './enrol.js';
import { day, millis } from './format.js';
import { userAddress } from './names.js';
import { ask, button, command, copyable, facts, field, notice, refresh, show, tick, visit } from './ui.js';
import { certificateBody, fingerprint, makeIdentity, pem, readCertificate, readIdentity } from './x509.js';

/** Whether this tab can create credentials. If it cannot, the user learns that before anything is made. */
async function mayCreate() {
  if (current()?.original) return true;
  await ask({
    title: 'Sign in again to continue', act: 'Sign in again', submit: () => signOut('Sign in again to create the credentials.'),
    body: h('p', null, 'A console session cannot create credentials, since they would outlast it. After you sign in, this tab can until you reload it.'),
  });
  return false;
}

/** @param {string} UserName */
export async function createAccessKey(UserName) {
  if (!await mayCreate()) return;
  const { AccessKey: k } = await iam('CreateAccessKey', { UserName });
  visit(userAddress(UserName));
  show('The new access key', notice('The secret is shown this once. Copy it now.'),
    facts([['Access key ID', copyable(k.AccessKeyId, 'the access key ID')], ['Secret access key', copyable(k.SecretAccessKey, 'the secret')]]));
}

/** @param {string} example */
const nameField = (example) => field('Name', h('input', {
  name: 'name', required: true, maxlength: '64', placeholder: example, spellcheck: 'false', autocomplete: 'off',
}), 'Of the IAM user that is made for the client');

/**
 * @param {FormData} form
 * @param {string} name
 */
const textIn = (form, name) => String(form.get(name) ?? '').trim();

/**
 * @param {string} name
 * @param {string} content in PEM
 */
const file = (name, content) => button(`Download ${name}`, () => download(name, 'application/x-pem-file', content));

/** The region's CA, which signs the certificates of listeners that have none of their own. */
const caFile = () => h('a', { class: 'button', href: 'ca.pem', download: 'ca.pem' }, 'Download ca.pem');

/**
 * @param {string} address of the node's listener, "" for none
 * @param {string} protocol
 */
const listener = (address, protocol) => (address ? [copyable(address, 'the address'), h('div', { class: 'fine' }, 'This node’s. With a load balancer, enter its address.')]
  : `None: this node has no listener for ${protocol}. Add one, or enter the address of another node’s.`);

function certificateFields() {
  const own = h('details', null, h('summary', null, 'The appliance has its own certificate'), h('div', { class: 'part-form' },
    field('Certificate', h('input', { type: 'file', name: 'certificate' }), 'PEM or DER'),
    field('Private key', h('input', { type: 'file', name: 'key' }), 'It stays in this browser, and only signs a proof. Without it, an operator has to approve the certificate.')));
  return [field('Valid for (days)', h('input', { name: 'days', type: 'number', min: '1', max: '36500', value: 5 * 365, required: true }),
    'Your browser makes a private key and its certificate.'), own];
}

/**
 * @param {FormData} form with certificateFields
 * @param {string} name
 */
async function identityIn(form, name) {
  const [certificate, key] = await Promise.all(['certificate', 'key'].map(async (member) => {
    const chosen = /** @type {File} */ (form.get(member));
    if (chosen.size > 65_536 || chosen.name && !chosen.size) throw new Error(`${chosen.name} is empty, or too large for a certificate or a key.`);
    return new Uint8Array(await chosen.arrayBuffer());
  }));
  if (!certificate.length && key.length) throw new Error('Choose the certificate that belongs to the private key.');
  if (!certificate.length) return makeIdentity(name, now(), Number(form.get('days')));
  if (millis(readCertificate(certificate).expires) < now()) throw new Error('The certificate has expired.');
  return readIdentity(certificate, key).finally(() => key.fill(0));
}

/**
 * The command with which an operator approves a certificate that came without a proof.
 * @param {string} arn of the user
 * @param {string} id of the certificate
 */
export function approval(arn, id) {
  const user = `'${arn.replaceAll("'", "'\\''")}'`;
  return command('It works once an operator has compared its SHA-256 with the appliance’s, and run',
    `trent operator approve-certificate ${user} ${id}`);
}

/**
 * Pins a further certificate, and answers like an enrolment.
 * @param {string} UserName
 * @param {string} CertificateBody
 */
async function renew(UserName, CertificateBody) {
  const { Address } = await enrolment('GetClientListener', { Protocol: 'kmip' });
  const { Certificate: c } = await iam('UploadSigningCertificate', { UserName, CertificateBody });
  return { Address, CertificateId: c.CertificateId, Active: c.Status === 'Active' };
}

/**
 * The ARN that a client has or gets, for which its certificate is proven.
 * @param {string} UserName
 * @returns {Promise<string>}
 */
const arnOf = (UserName) => iam('GetUser', { UserName }).then(({ User }) => User.Arn, (error) => {
  if (error.code !== 'NoSuchEntity') throw error;
  return `arn:${node.partition}:iam::${current()?.account}:user${kmipPath}${UserName}`;
});

const keyringField = () => field('Keyring', h('input', { name: 'keyring', placeholder: 'A new one', spellcheck: 'false', autocomplete: 'off' }),
  'To share the keys of another client: alias/kmip/OTHER');

/**
 * Gives a KMIP client of another region a keyring in this one.
 * @param {string} Name
 */
async function addRegion(Name) {
  let address = '';
  const done = await ask({
    title: 'Enrol in this region', act: 'Enrol',
    body: [h('p', null, 'The client keeps its certificate. It gets a keyring here, which has none of its keys from other regions.'), keyringField()],
    async submit(form) {
      address = (await enrolment('EnrolKMIPClient', { Name, Keyring: textIn(form, 'keyring') })).Address;
    },
  });
  if (!done) return;
  refresh();
  show(`Enter these in ${Name}`, facts([['Server', listener(address, 'KMIP')]]), h('div', { class: 'actions' }, caFile()));
}

/**
 * Enrols a KMIP client, or gives one a further certificate.
 * @param {any} [user] as GetUser answers; without it the dialog asks for a name
 */
export async function kmipClient(user) {
  if (!await mayCreate()) return;
  const renewal = user && keyringOf(user);
  if (user && !renewal && hasKeyring(user)) return addRegion(user.UserName);
  let result = refresh;
  await ask({
    title: renewal ? 'Add a certificate' : 'Enrol a KMIP client', act: renewal ? 'Add' : 'Enrol',
    body: [!user && nameField('nas'), renewal ? h('p', null, 'A client can have two. Delete the old one once it uses the new one.')
      : keyringField(),
    certificateFields()],
    async submit(form) {
      const UserName = user?.UserName ?? textIn(form, 'name');
      if (!renewal && !/^[A-Za-z0-9][\w-]{0,63}$/.test(UserName)) throw new Error('The name of a KMIP client is 1 to 64 letters, digits, hyphens and underscores.');
      const identity = await identityIn(form, UserName);
      const Arn = user?.Arn ?? await arnOf(UserName);
      const sha256 = await fingerprint(identity.certificate);
      const CertificateBody = await certificateBody(identity, Arn);
      const { CA } = await enrolment('GetClientListener', { Protocol: 'kmip' });
      // Some appliances verify both ends with one file, and a certificate made here is its own issuer.
      const ca = CA && CA + (identity.privateKey ? pem('CERTIFICATE', identity.certificate) : '');
      const c = await (renewal ? renew(UserName, CertificateBody)
        : enrolment('EnrolKMIPClient', { Name: UserName, Keyring: textIn(form, 'keyring'), CertificateBody, ExistingUser: Boolean(user) }));
      result = () => {
        visit(userAddress(UserName));
        show(`Enter these in ${UserName}`, identity.privateKey && notice('The private key exists only in this dialog. Download it now.'),
          facts([['Server', listener(c.Address, 'KMIP')],
            ['Valid until', day(readCertificate(identity.certificate).expires)], ['SHA-256', copyable(sha256, 'the SHA-256')]]),
          h('div', { class: 'actions' }, identity.privateKey && [file('client.key', identity.privateKey), file('client.pem', pem('CERTIFICATE', identity.certificate))],
            ca ? file('ca.pem', ca) : caFile()),
          !ca && h('small', null, 'ca.pem is the region’s CA. If the listener has a certificate of another CA, enter that CA instead.'),
          !identity.privateKey && h('small', null, 'If the appliance verifies its own certificate with ca.pem, append its issuer’s.'),
          !c.Active && approval(Arn, c.CertificateId));
      };
    },
  }) && result();
}

/**
 * Enrols a client of Vault's API, or gives one a further token.
 * @param {string} [user] without it the dialog asks for a name
 */
export async function vaultClient(user) {
  if (!await mayCreate()) return;
  let UserName = '';
  let made = { Token: '', Address: '' };
  const done = await ask({
    title: user ? 'Create a Vault token' : 'Enrol a Vault client', act: user ? 'Create' : 'Enrol',
    body: [user ? h('p', null, 'The token has the user’s permissions. Mounts and keys that you name replace those that it has in this region.') : nameField('mariadb'),
      field('KV mounts', h('input', { name: 'mounts', placeholder: 'db', spellcheck: 'false', autocomplete: 'off' }), 'Separated by commas. Missing ones are made.'),
      field('Transit keys', h('input', { name: 'keys', placeholder: 'bucket-*', spellcheck: 'false', autocomplete: 'off' }), 'Separated by commas; * stands for any text. In another mount: sops/*'),
      tick('write', 'May also store and delete secrets, and create, rotate and delete keys'),
      field('Valid for (days)', h('input', { name: 'days', type: 'number', min: '1', max: '36600', placeholder: 'No expiry' }))],
    async submit(form) {
      const [mounts, keys] = ['mounts', 'keys'].map((name) => textIn(form, name).split(/[\s,]+/).filter(Boolean));
      if (!user && !mounts.length && !keys.length) throw new Error('Name a KV mount or a transit key that the client may use.');
      UserName = user ?? textIn(form, 'name');
      made = await enrolment('EnrolVaultClient', {
        Name: UserName, Mounts: mounts, Keys: keys, Write: form.has('write'), Days: Number(form.get('days')), ExistingUser: Boolean(user),
      });
    },
  });
  if (!done) return;
  visit(userAddress(UserName));
  show(`Enter these in ${UserName}`, notice('The token is shown this once. Copy it now.'), facts([['VAULT_TOKEN', copyable(made.Token, 'the token')],
    ['VAULT_ADDR', listener(made.Address, 'Vault’s API')], ['VAULT_CACERT', [caFile(), h('div', { class: 'fine' }, 'Unless the listener has a certificate of another CA')]]]));
}
