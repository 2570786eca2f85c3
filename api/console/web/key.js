// One key: what it is, who can use it, and everything that can be done with it.

import { kms, kmsList } from './client.js';
import { fill, h, own } from './dom.js';
import { access } from './access.js';
import { aliasName, number, relative, time, word } from './format.js';
import { lastUse, scheduleDeletion } from './deletion.js';
import { download } from './download.js';
import { editor } from './editor.js';
import { events } from './events.js';
import { material, missing } from './material.js';
import { pick } from './policy.js';
import { regionLink, regions } from './regions.js';
import { secrets } from './secrets.js';
import { canTry, commands, tryIt } from './tryit.js';
import { ask, badge, button, card, cardWith, copyable, facts, field, head, later, mood, notice, optional, refresh, removal, say, table, tabs, tick } from './ui.js';
import { callBy, logAddress, usage, usageCards } from './usage.js';

/**
 * @typedef {object} Metadata
 * @property {string} KeyId
 * @property {string} Arn
 * @property {number} CreationDate
 * @property {string} Description
 * @property {string} KeyUsage
 * @property {string} KeyState
 * @property {string} KeySpec
 * @property {string} Origin
 * @property {string} KeyManager
 * @property {boolean} MultiRegion
 * @property {number} [DeletionDate]
 * @property {number} [ValidTo]
 * @property {string} [CurrentKeyMaterialId]
 * @property {string} [CustomKeyStoreId]
 * @property {{Id: string}} [XksKeyConfiguration]
 * @property {string[]} [EncapsulationAlgorithms]
 * @property {string[]} [EncryptionAlgorithms]
 * @property {string[]} [SigningAlgorithms]
 * @property {string[]} [MacAlgorithms]
 * @property {string[]} [KeyAgreementAlgorithms]
 * @property {{MultiRegionKeyType: string, PrimaryKey: {Arn: string, Region: string}, ReplicaKeys: Array<{Arn: string, Region: string}>}} [MultiRegionConfiguration]
 */

/**
 * @typedef {object} FoundKey
 * @property {string} KeyId
 * @property {string} KeyArn
 * @property {string[]} [AliasNames]
 * @property {number} AliasCount
 * @property {Metadata} [KeyMetadata]
 * @property {number} [NextRotationDate]
 * @property {number} [LastUsageDate]
 * @property {number} [SecretCount]
 * @property {number} [UsageTrackedSince] the time since which uses are recorded, if there was none
 */

/**
 * Makes a change, confirms it, and shows the changed page.
 * @param {string} operation
 * @param {object} input
 * @param {string} done
 */
async function change(operation, input, done) {
  await kms(operation, input);
  say(done);
  refresh();
}

/** @param {string} KeyId */
const aliasesOf = (KeyId) => kmsList('ListAliases', 'Aliases', { KeyId }, 1000).then(({ items }) => /** @type {Array<{AliasName: string, LastUpdatedDate: number}>} */ (items));

/** @type {Record<string, {text: string, when?: (key: Metadata, secrets: number) => boolean, view: (key: Metadata, alias: string, secrets?: number) => Node}>} */
const parts = {
  '': { text: 'Overview', view: overview },
  access: { text: 'Access', view: access },
  policy: { text: 'Key policy', view: editor },
  try: { text: 'Try it', when: canTry, view: tryIt },
  grants: { text: 'Grants', view: grants },
  secrets: { text: 'Secrets', when: (_, n) => n > 0, view: secrets },
  aliases: { text: 'Aliases', view: aliases },
  tags: { text: 'Tags', view: tags },
  rotation: { text: 'Rotation', when: (k) => k.KeySpec === 'SYMMETRIC_DEFAULT' && k.Origin === 'AWS_KMS', view: rotation },
  material: { text: 'Key material', when: (k) => k.Origin === 'EXTERNAL', view: material },
  public: { text: 'Public key', when: (k) => !/^(SYMMETRIC|HMAC)/.test(k.KeySpec), view: publicKey },
  regions: { text: 'Regions', when: (k) => k.MultiRegion, view: regions },
  activity: { text: 'Activity', view: (k) => cardWith('Recent calls', h('a', { href: logAddress({ key: k.KeyId }) }, 'Search them in the audit log'), events({ key: k.KeyId })) },
};

/** @type {import('./main.js').Page} */
export const key = ([id, part = '']) => later(async () => {
  const [{ KeyMetadata }, names, held] = await Promise.all([kms('DescribeKey', { KeyId: id }), aliasesOf(id).catch(() => null),
    kms('GetKeyLastUsage', { KeyId: id }).then((u) => Number(u.SecretCount ?? 0), () => undefined)]);
  /** @type {Metadata} */
  const k = KeyMetadata;
  const name = names?.[0] ? aliasName(names[0].AliasName) : '';
  const entries = Object.entries(parts).filter(([to, p]) => to === part || !p.when || p.when(k, held ?? 0));
  const here = Object.hasOwn(parts, part) ? part : '';
  /** @param {string} to */
  const address = (to) => `#/key/${k.KeyId}${to && `/${to}`}`;
  return [h('a', { class: 'back', href: '#/keys' }, '‹ Keys'),
    head(name ? own(name) : names ? 'Key without an alias' : `Key ${k.KeyId.slice(0, 8)}`, [badge(word(k.KeyState), mood(k.KeyState)), ' ', copyable(k.KeyId, 'the key ID'), !names && ' Its aliases are hidden from you.'], actions(k, name || k.KeyId)),
    k.DeletionDate && h('div', { class: 'notice bad' }, 'This key will be deleted ', relative(k.DeletionDate), ', on ', time(k.DeletionDate), '. What it has encrypted can never be read after that.', stillCalled(k)),
    tabs('Parts of the key', entries.map(([to, p]) => [address(to), p.text]), address(here)), parts[here].view(k, name, held)];
});

/**
 * @param {Metadata} k
 * @param {string} name
 */
function actions({ KeyId, KeyState, KeySpec }, name) {
  const id = { KeyId };
  if (/^Pending(Replica)?Deletion$/.test(KeyState)) {
    return [button('Cancel deletion', () => change('CancelKeyDeletion', id, 'The key is kept. It is disabled until you enable it.'), { kind: 'primary' })];
  }
  return [KeyState !== 'PendingImport' && (KeyState === 'Enabled'
    ? button('Disable', async () => {
      await ask({
        title: `Disable ${name}?`, act: 'Disable', danger: true, body: h('p', null, 'Every program that uses the key is refused from now on, until you enable it again.'), submit: () => kms('DisableKey', id),
      }) && (say('The key is disabled.'), refresh());
    })
    : button('Enable', () => change('EnableKey', id, 'The key is enabled.'), { kind: 'primary' })),
  button('Schedule deletion', () => scheduleDeletion([KeyId], name, async (input) => change('ScheduleKeyDeletion', { ...id, ...input }, 'The deletion is scheduled.'),
    !/^(SYMMETRIC|HMAC)/.test(KeySpec) && h('p', null, 'Copies of the public key elsewhere keep working, but nobody will be able to decrypt what they encrypt.')), { kind: 'danger-text' })];
}

/**
 * Who has tried a key since it stopped working.
 * @param {Metadata} k
 */
function stillCalled({ KeyId }) {
  const place = h('div');
  usage({ KeyId }).then(({ LastFailure: last }) => last?.ErrorCode === 'KMSInvalidStateException' && fill(place, h('strong', null, 'It is still called: '), callBy(last)),
    () => {}); // the card Calls says what is wrong
  return place;
}

/**
 * A fact that takes a call and a permission of its own.
 * @param {string} operation
 * @param {Metadata} k
 * @param {(answer: any) => import('./dom.js').Child} view
 */
const asked = (operation, { KeyId }, view) => later(() => optional(kms(operation, { KeyId }).then(view), `kms:${operation}`));

/**
 * @param {Metadata} k
 * @param {string} alias
 * @param {number} [held] the number of its secrets
 */
function overview(k, alias, held) {
  const algorithms = k.EncryptionAlgorithms ?? k.SigningAlgorithms ?? k.MacAlgorithms ?? k.KeyAgreementAlgorithms ?? k.EncapsulationAlgorithms ?? [];
  const { chart, what, who } = usageCards(k.KeyId);
  const set = k.MultiRegionConfiguration;
  return h('div', { class: 'split wide' }, h('div', { class: 'stack' }, chart, h('div', { class: 'cards small' }, who, what), commands(k, alias ? `alias/${alias}` : k.KeyId)),
    card('About', h('div', { class: 'description' }, k.Description ? own(k.Description) : h('span', { class: 'quiet' }, 'No description')),
    button('Edit description', async () => {
      await ask({
        title: 'Description', act: 'Save', body: field('Description', h('textarea', { name: 'text', rows: '5', maxlength: '8192', value: k.Description }), 'It appears in the audit log: do not put secrets here.'),
        submit: (form) => kms('UpdateKeyDescription', { KeyId: k.KeyId, Description: form.get('text') }),
      }) && refresh();
    }, { kind: 'link' }),
    facts([['Last use', later(() => optional(lastUse(k.KeyId), 'kms:GetKeyLastUsage'))], ['Created', time(k.CreationDate)],
    ['Usage', word(k.KeyUsage)], ['Key spec', word(k.KeySpec)], ['Origin', word(k.Origin)],
    parts.rotation.when?.(k, 0) && ['Rotation', asked('GetKeyRotationStatus', k, (r) => (r.KeyRotationEnabled ? `Every ${r.RotationPeriodInDays} days${r.NextRotationDate ? `, next ${relative(r.NextRotationDate)}` : ''}` : 'Off'))],
    ['Tags', asked('ListResourceTags', k, ({ Tags }) => (Tags.length ? h('span', { class: 'badges' }, Tags.map((/** @type {any} */ t) => h('span', { class: 'badge' }, own(t.TagKey), ' = ', own(t.TagValue)))) : 'None'))],
    held ? ['Secrets', h('a', { href: `#/key/${k.KeyId}/secrets` }, number(held))] : null,
    ['Regions', set ? [set.PrimaryKey, ...set.ReplicaKeys].map((r, i) => h('div', null, regionLink(r.Region, `#/key/${k.KeyId}`), i === 0 && ' (primary)')) : 'Only this one'],
    k.CustomKeyStoreId !== undefined && ['Key store', h('a', { href: '#/stores' }, k.CustomKeyStoreId)], k.XksKeyConfiguration !== undefined && ['External key', own(k.XksKeyConfiguration.Id)],
    k.ValidTo !== undefined && ['Material expires', time(k.ValidTo)], ['Algorithms', algorithms.join(', ')], ['ARN', copyable(k.Arn, 'the ARN')]]),
  k.KeyState === 'PendingImport' && missing(k)));
}

/** @param {Metadata} k */
function aliases(k) {
  return later(async () => card('Aliases', h('p', { class: 'quiet' }, 'Names that programs use instead of the key ID.'),
    table('Aliases', ['Alias', 'Changed', ''], (await aliasesOf(k.KeyId)).map((a) => [own(a.AliasName), time(a.LastUpdatedDate),
      removal('Delete', a.AliasName, 'Programs that use this alias will not find the key any more. The key itself stays.', () => kms('DeleteAlias', { AliasName: a.AliasName }))])),
    button('Add an alias', async () => {
      const input = h('input', { name: 'name', required: true, maxlength: '250', pattern: '[a-zA-Z0-9\\/_\\-]+', spellcheck: 'false' });
      await ask({ title: 'Add an alias', act: 'Add', body: field('Alias', input, 'Letters, digits, / _ and -'), submit: (form) => kms('CreateAlias', { AliasName: `alias/${form.get('name')}`, TargetKeyId: k.KeyId }) }) && refresh();
    })));
}

/** @param {Metadata} k */
function tags(k) {
  /**
   * @param {string} name
   * @param {string} value
   */
  const edit = async (name, value) => {
    await ask({
      title: name ? 'Change a tag' : 'Add a tag', act: 'Save',
      body: [field('Key', h('input', { name: 'key', required: true, maxlength: '128', value: name, readonly: Boolean(name) })), field('Value', h('input', { name: 'value', maxlength: '256', value }))],
      submit: (form) => kms('TagResource', { KeyId: k.KeyId, Tags: [{ TagKey: form.get('key'), TagValue: form.get('value') }] }),
    }) && refresh();
  };
  return later(async () => {
    const { Tags } = await kms('ListResourceTags', { KeyId: k.KeyId });
    return card('Tags', h('p', { class: 'quiet' }, 'Policies can allow access by tags: anyone who may change the tags may change who uses the key.'),
      table('Tags', ['Key', 'Value', ''], Tags.map((/** @type {{TagKey: string, TagValue: string}} */ t) => [own(t.TagKey), own(t.TagValue), h('span', { class: 'actions' },
        button('Edit', () => edit(t.TagKey, t.TagValue), { label: `Edit ${t.TagKey}` }),
        button('Remove', () => change('UntagResource', { KeyId: k.KeyId, TagKeys: [t.TagKey] }, 'The tag is removed.'), { kind: 'danger-text', label: `Remove ${t.TagKey}` }))])),
      button('Add a tag', () => edit('', '')));
  });
}

/** The on-demand rotations that a key may have. */
const onDemand = 25;

/** @param {Metadata} k */
function rotation(k) {
  return later(async () => {
    const [status, done] = await Promise.all([kms('GetKeyRotationStatus', { KeyId: k.KeyId }), kmsList('ListKeyRotations', 'Rotations', { KeyId: k.KeyId }, 500)]);
    const left = onDemand - done.items.filter((r) => r.RotationType === 'ON_DEMAND').length;
    const days = h('input', { name: 'days', type: 'number', min: '90', max: '2560', value: String(status.RotationPeriodInDays ?? 365), required: true });
    return h('div', { class: 'cards' }, card('Automatic rotation', h('p', { class: 'quiet' }, 'New material encrypts from then on; what older material has encrypted stays readable.'),
      facts([['State', status.KeyRotationEnabled ? badge('On', 'good') : badge('Off')], status.KeyRotationEnabled && ['Every', `${status.RotationPeriodInDays} days`],
        status.NextRotationDate && ['Next', time(status.NextRotationDate)]]),
      k.Origin === 'AWS_KMS' && k.KeyState === 'Enabled' && h('div', { class: 'actions' }, button(status.KeyRotationEnabled ? 'Change the period' : 'Turn on', async () => {
        await ask({ title: 'Automatic rotation', act: 'Save', body: field('Days between rotations', days, '90 to 2,560'), submit: (form) => kms('EnableKeyRotation', { KeyId: k.KeyId, RotationPeriodInDays: Number(form.get('days')) }) }) && refresh();
      }), status.KeyRotationEnabled && button('Turn off', () => change('DisableKeyRotation', { KeyId: k.KeyId }, 'The key no longer rotates automatically.')))),
    card('Rotations', table('Rotations', ['When', 'Why'], done.items.map((r) => [time(r.RotationDate), r.RotationType === 'ON_DEMAND' ? 'On demand' : 'Automatic']), 'The key has its first material.'),
      k.KeyState === 'Enabled' && button('Rotate now', async () => {
        await ask({ title: 'Rotate the key now?', act: 'Rotate', body: h('p', null, `A key can be rotated on demand ${onDemand} times; ${number(left)} are left.`), submit: () => kms('RotateKeyOnDemand', { KeyId: k.KeyId }) }) && (say('The key is rotated.'), refresh());
      }, { disabled: left <= 0 })));
  });
}

/** @param {Metadata} k */
function publicKey(k) {
  return later(async () => {
    const { PublicKey } = await kms('GetPublicKey', { KeyId: k.KeyId });
    const pem = `-----BEGIN PUBLIC KEY-----\n${PublicKey.match(/.{1,64}/g).join('\n')}\n-----END PUBLIC KEY-----\n`;
    return card('Public key', h('pre', { tabindex: '0' }, pem), h('div', { class: 'actions' }, button('Copy', async () => { await navigator.clipboard.writeText(pem); say('Copied.'); }),
      button('Download', () => download(`${k.KeyId}.pem`, 'application/x-pem-file', pem))));
  });
}

/** @param {any} grant @returns {string} */
const grantee = (grant) => grant.GranteePrincipal ?? grant.GranteeServicePrincipal;

/** @param {Metadata} k */
function grants(k) {
  const place = h('div');
  const operations = { ENCRYPT_DECRYPT: ['Encrypt', 'Decrypt', 'GenerateDataKey', 'ReEncryptFrom', 'ReEncryptTo'], SIGN_VERIFY: ['Sign', 'Verify', 'GetPublicKey'], GENERATE_VERIFY_MAC: ['GenerateMac', 'VerifyMac'], KEY_AGREEMENT: ['DeriveSharedSecret', 'GetPublicKey'] }[k.KeyUsage] ?? [];
  const offered = [...operations.filter((o) => o !== 'GenerateDataKey' || k.KeySpec === 'SYMMETRIC_DEFAULT'), 'DescribeKey'];
  fill(place, later(async () => {
    const { items, more } = await kmsList('ListGrants', 'Grants', { KeyId: k.KeyId }, 200);
    return [table('Grants', ['To', 'Operations', 'Since', ''], items.map((g) => [h('span', null, own(grantee(g)), g.Name && h('div', { class: 'quiet' }, own(g.Name))),
      h('span', null, g.Operations.join(', '), g.Constraints && h('div', { class: 'quiet' }, 'only with ', own(JSON.stringify(Object.values(g.Constraints)[0])))), time(g.CreationDate),
      removal('Revoke', `the grant to ${grantee(g)}`, 'The grantee loses at once what the grant allows.', () => kms('RevokeGrant', { KeyId: k.KeyId, GrantId: g.GrantId }))])), more && notice('The first 200 are shown.')];
  }));
  return card('Grants', h('p', { class: 'quiet' }, 'Permissions for one principal each, in addition to the policies. Programs usually create them, but you can too.'), place, button('Create a grant', async () => {
    await ask({
      title: 'Create a grant', act: 'Create', body: [pick('who', 'To whom'), field('or an ARN', h('input', { name: 'arn', spellcheck: 'false' })),
        h('fieldset', null, h('legend', null, 'May'), offered.map((o) => tick('operation', o, o === 'Decrypt', o))), field('Name', h('input', { name: 'name', maxlength: '256' }), 'To find it again')],
      async submit(form) {
        const to = [...form.getAll('who'), form.get('arn')].filter(Boolean);
        if (to.length !== 1) throw new Error('Choose one principal: a grant is for one.');
        await kms('CreateGrant', { KeyId: k.KeyId, GranteePrincipal: to[0], Operations: form.getAll('operation'), Name: form.get('name') || undefined });
      },
    }) && refresh();
  }));
}
