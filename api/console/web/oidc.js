// Signing in with an OpenID Connect provider: the authorization code flow with PKCE (RFC 7636), entirely in the browser.

import { node, signInByProvider } from './client.js';
import { leave, take } from './saved.js';
import { fromBase64, toBase64 } from './wrap.js';

/**
 * A way to sign in, as the listener describes it.
 * @typedef {{name: string, issuer: string, clientId: string, scope: string, tokenEndpoint?: string}} SignIn
 */

/** @param {Uint8Array} bytes */
const base64url = (bytes) => toBase64(bytes).replaceAll('+', '-').replaceAll('/', '_').replace(/=+$/, '');

const random = () => base64url(crypto.getRandomValues(new Uint8Array(32)));

/** The address to which providers send people back. */
const home = () => location.origin + location.pathname;

/**
 * Fetches an answer of a provider.
 * @param {SignIn} way
 * @param {string} address
 * @param {RequestInit} [request]
 * @returns {Promise<any>}
 */
async function ask(way, address, request) {
  let answer;
  try {
    answer = await fetch(address, { ...request, credentials: 'omit' });
  } catch {
    throw new Error(`${way.name} does not answer, or does not let this page ask. An administrator of the provider must allow ${location.origin} as an origin (CORS).`);
  }
  const out = await answer.json().catch(() => ({}));
  if (!answer.ok) throw new Error(`${way.name} refuses: ${out.error_description ?? out.error ?? `HTTP ${answer.status}`}`);
  return out;
}

/**
 * Sends the user to a provider, which sends them back to returned.
 * @param {number} number of the way to sign in
 */
export async function leaveFor(number) {
  const way = node.signIns[number];
  const provider = await ask(way, `${way.issuer.replace(/\/$/, '')}/.well-known/openid-configuration`);
  if (provider.issuer !== way.issuer || !/^https:/.test(provider.authorization_endpoint)) throw new Error(`The provider at ${way.issuer} calls itself ${provider.issuer}, or has no HTTPS address for signing in.`);
  const began = { number, state: random(), nonce: random(), verifier: random(), tokens: way.tokenEndpoint ?? provider.token_endpoint, at: location.hash };
  leave(began);
  const challenge = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(began.verifier));
  const to = new URL(provider.authorization_endpoint);
  for (const [name, value] of Object.entries({
    response_type: 'code', client_id: way.clientId, redirect_uri: home(), scope: way.scope, state: began.state, nonce: began.nonce,
    code_challenge: base64url(new Uint8Array(challenge)), code_challenge_method: 'S256',
  })) to.searchParams.set(name, value);
  location.assign(to);
}

/**
 * Signs in if a provider has sent the user back here.
 * @returns {Promise<boolean>}
 */
export async function returned() {
  const answer = new URLSearchParams(location.search);
  if (!answer.has('state')) return false;
  const began = take();
  history.replaceState(null, '', location.pathname + (began?.at ?? '')); // the code must not stay in the history
  const way = node.signIns[began?.number];
  if (!way || answer.get('state') !== began.state || (answer.has('iss') && answer.get('iss') !== way.issuer)) throw new Error('This answer belongs to no sign-in that this tab has begun. Sign in again.');
  if (!answer.has('code')) throw new Error(`${way.name} refuses: ${answer.get('error_description') ?? answer.get('error')}`);
  const { id_token: token } = await ask(way, began.tokens, {
    method: 'POST', body: new URLSearchParams({ grant_type: 'authorization_code', code: answer.get('code') ?? '', redirect_uri: home(), client_id: way.clientId, code_verifier: began.verifier }),
  });
  const claims = claimsOf(token);
  if (claims?.nonce !== began.nonce) throw new Error(`The token of ${way.name} is not for this sign-in. Sign in again.`);
  await signInByProvider(began.number, token, String(claims.email ?? claims.preferred_username ?? claims.sub));
  return true;
}

/**
 * The claims of a token. The node verifies them.
 * @param {unknown} token
 */
function claimsOf(token) {
  const payload = fromBase64(String(token).split('.')[1] ?? '');
  try {
    return payload && JSON.parse(new TextDecoder().decode(payload));
  } catch {
    return null;
  }
}
