// Enrolling clients of KMIP and of Vault's API. The calls are those of internal/client/kmipenrol and internal/client/vaultenrol;
// TestEnrol compares the results. An enrolment that broke off can be repeated.

import { current, iam, kms, node } from './client.js';
import { rootOf } from './policy.js';
import { list } from './xml.js';

export const kmipPath = '/kmip/';
const keyringTag = 'kmip:keyring';

/**
 * @param {any} user as GetUser answers
 * @returns {string | undefined} the ARN of its keyring, if it is a KMIP client
 */
export const keyringOf = (user) => list(user.Tags).find((t) => t.Key === keyringTag)?.Value;

/** @param {any} error */
const orNone = (error) => (/^(NoSuchEntity|NotFoundException)$/.test(error.code) ? null : Promise.reject(error));

/** @param {string} UserName */
const findUser = async (UserName) => (await iam('GetUser', { UserName }).catch(orNone))?.User;

/** @param {string} KeyId */
const findKey = async (KeyId) => (await kms('DescribeKey', { KeyId }).catch(orNone))?.KeyMetadata;

/**
 * @param {string} actions separated by spaces
 * @param {string | string[]} Resource
 * @param {object} [more]
 */
const allow = (actions, Resource, more) => ({ Effect: 'Allow', Action: actions.split(' '), Resource, ...more });

/** @param {object[]} Statement */
const documentOf = (...Statement) => JSON.stringify({ Version: '2012-10-17', Statement });

/**
 * @param {string} AliasName
 * @param {string} Description
 * @param {object} statement
 * @returns {Promise<string>} the ARN
 */
async function createKeyring(AliasName, Description, statement) {
  const { KeyMetadata: { Arn } } = await kms('CreateKey', { Description, Policy: documentOf(statement) });
  await kms('CreateAlias', { AliasName, TargetKeyId: Arn });
  return Arn;
}

/**
 * A keyring that exists is used only if it is asked for.
 * @param {string} name of the client
 * @param {string} given
 */
async function kmipKeyring(name, given) {
  const alias = `alias/kmip/${name}`;
  const key = await findKey(given || alias);
  if (!given && key) throw new Error(`The keyring ${alias} exists already. To give the client its secrets, enter it as the keyring.`);
  if (!given) {
    const actions = 'kms:* secrets:CreateSecret secrets:DescribeSecret secrets:DestroySecret secrets:ListSecrets secrets:UndeleteSecret secrets:UpdateSecret';
    return createKeyring(alias, `Keyring of the KMIP client ${name}`, allow(actions, '*', { Sid: 'Administrators', Principal: { AWS: rootOf(current()?.account ?? '') } }));
  }
  if (!key) throw new Error(`There is no key ${given}.`);
  if (key.KeySpec !== 'SYMMETRIC_DEFAULT' || key.KeyManager !== 'CUSTOMER' || key.Origin !== 'AWS_KMS' || key.MultiRegion) {
    throw new Error(`${given} cannot be a keyring: that is a single-Region, symmetric customer managed key with the origin AWS_KMS.`);
  }
  return key.Arn;
}

/**
 * Makes the user and the keyring of a KMIP client, and allows the one to use the other. It still needs a certificate.
 * @param {string} UserName
 * @param {string} given a keyring that exists, "" for a new one
 * @param {boolean} chosen whether a user of this name is meant, whatever it is
 */
export async function enrolKMIP(UserName, given, chosen) {
  if (!/^[A-Za-z0-9][\w-]{0,63}$/.test(UserName)) throw new Error('The name of a KMIP client is 1 to 64 letters, digits, hyphens and underscores.');
  const user = await findUser(UserName) ?? (await iam('CreateUser', { UserName, Path: kmipPath })).User;
  if (!chosen && user.Path !== kmipPath) throw new Error(`There is a user ${UserName} already, and it is no KMIP client. Choose another name.`);
  if (!chosen && list((await iam('ListSigningCertificates', { UserName })).Certificates).length) {
    throw new Error(`${UserName} is enrolled already. Add a certificate on its page.`);
  }
  const KeyId = !given && keyringOf(user) || await kmipKeyring(UserName, given);
  await iam('TagUser', { UserName, Tags: [{ Key: keyringTag, Value: KeyId }] });
  const policy = JSON.parse((await kms('GetKeyPolicy', { KeyId })).Policy);
  const Sid = `KMIP client ${UserName}`;
  const actions = 'secrets:CreateSecret secrets:DescribeSecret secrets:DestroySecret secrets:GetSecretValue secrets:ListSecrets secrets:UpdateSecret secrets:UseSecret';
  policy.Statement = [...[policy.Statement].flat().filter((s) => s.Sid !== Sid), allow(actions, '*', { Sid, Principal: { AWS: user.Arn } })];
  await kms('PutKeyPolicy', { KeyId, Policy: JSON.stringify(policy, null, 2) });
  return user;
}

/**
 * Statements that allow transit keys by their aliases.
 * @param {string[]} keys
 * @param {boolean} writable
 */
function transitStatements(keys, writable) {
  if (!keys.length) return [];
  const prefix = `arn:${node.partition}:kms:${node.region}:${current()?.account}:`;
  const aliases = keys.map((name) => `alias/${name.replaceAll('.', '/')}`);
  const named = { Condition: { 'ForAnyValue:StringLike': { 'kms:ResourceAliases': aliases } } };
  const use = 'kms:Encrypt kms:Decrypt kms:ReEncrypt* kms:GenerateDataKey kms:GenerateDataKeyWithoutPlaintext '
    + 'kms:Sign kms:Verify kms:GenerateMac kms:VerifyMac kms:DescribeKey kms:GetPublicKey';
  if (!writable) return [allow(use, `${prefix}key/*`, named), allow('kms:GenerateRandom', '*')];
  return [allow(`${use} kms:RotateKeyOnDemand kms:TagResource kms:UntagResource kms:ScheduleKeyDeletion kms:DeleteAlias`, `${prefix}key/*`, named),
    allow('kms:GenerateRandom kms:CreateKey kms:ListAliases', '*'),
    allow('kms:CreateAlias kms:DeleteAlias', aliases.map((alias) => prefix + alias))];
}

/**
 * Makes what is missing, and a token. With mounts or keys it replaces the user's inline policy "vault"; without, the user has to exist.
 * @param {{UserName: string, mounts: string[], keys: string[], writable: boolean, days?: number}} client
 * @returns {Promise<string>} the token
 */
export async function enrolVault({ UserName, mounts, keys, writable, days }) {
  const valid = /^\w([\w.-]{0,198}\w)?$/;
  const mount = mounts.find((name) => !valid.test(name) || /^(transit|sys|auth)$/.test(name));
  if (mount) throw new Error(`“${mount}” cannot be the name of a KV mount.`);
  const key = keys.find((name) => !valid.test(name.replaceAll('*', 'x')) || /^(aws|kv)\./.test(name));
  if (key) throw new Error(`“${key}” cannot be the name of a transit key.`);
  if (mounts.length || keys.length) {
    if (!await findUser(UserName)) await iam('CreateUser', { UserName });
    const statements = transitStatements(keys, writable);
    const rings = [];
    for (const name of mounts) {
      const alias = `alias/kv/${name.replaceAll('.', '/')}`;
      rings.push((await findKey(alias))?.Arn
        ?? await createKeyring(alias, `Keyring of the KV mount ${name}`, allow('kms:* secrets:*', '*', { Principal: { AWS: current()?.account } })));
    }
    if (rings.length) statements.push(allow(writable ? 'secrets:*' : 'secrets:GetSecretValue secrets:DescribeSecret secrets:ListSecrets', rings));
    await iam('PutUserPolicy', { UserName, PolicyName: 'vault', PolicyDocument: documentOf(...statements) });
  }
  const out = await iam('CreateServiceSpecificCredential', { UserName, ServiceName: 'vault', CredentialAgeDays: days });
  return out.ServiceSpecificCredential.ServiceCredentialSecret;
}
