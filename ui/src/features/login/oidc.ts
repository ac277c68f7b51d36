// OpenID Connect login: the authorization code flow with PKCE (RFC 7636). The node exchanges the code for a token, so
// the dashboard sends API requests only to the node.
import { fetchAdmin, readJson } from '../../api/http';
import { Grant } from '../../api/session';
import { readLocation } from '../../lib';

const LOGIN_STATE = 'quorate.login'; // Holds the login state during the redirect to the issuer.

export interface Issuer {
  issuer: string | null;
  trouble: string;
  authorization_endpoint: string;
  client_id: string;
  scope: string;
}
interface PendingLogin { verifier: string; state: string; hash: string; challenge?: string }

// A node demands a fresh login with these. Its code is then a proof for that node, and starts no session.
export interface Demand { challenge: string; nonce: string }
type Proof = Record<string, string | null>;
let proof: Proof | Error | undefined;

// Returns the outcome of the fresh login that this page load ends, once.
export function takeProof(): typeof proof {
  const taken = proof;
  proof = undefined;
  return taken;
}

const base64url = (bytes: Uint8Array): string =>
  btoa(String.fromCharCode(...bytes)).replaceAll('+', '-').replaceAll('/', '_').replace(/=+$/, '');
const random = (): string => base64url(crypto.getRandomValues(new Uint8Array(32)));
const redirectUri = (): string => `${location.origin}/ui/`;

export async function startLogin(issuer: Issuer, demand?: Demand): Promise<void> {
  if (!window.isSecureContext) throw new Error('Single sign-on requires HTTPS or localhost.');
  const pending: PendingLogin = { verifier: random(), state: random(), hash: location.hash, challenge: demand?.challenge };
  const digest = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(pending.verifier));
  sessionStorage.setItem(LOGIN_STATE, JSON.stringify(pending));
  const url = new URL(issuer.authorization_endpoint);
  const params = {
    response_type: 'code',
    client_id: issuer.client_id,
    redirect_uri: redirectUri(),
    scope: issuer.scope,
    state: pending.state,
    code_challenge: base64url(new Uint8Array(digest)),
    code_challenge_method: 'S256',
    // max_age makes auth_time mandatory. Some providers honor only prompt.
    ...(demand && { nonce: demand.nonce, prompt: 'login', max_age: '0' }),
  };
  for (const [name, value] of Object.entries(params)) url.searchParams.set(name, value);
  location.assign(url);
}

// Completes the login after the issuer redirects back, and restores the original URL. Returns the grant, or null if
// this page load starts no session.
export async function finishLogin(): Promise<Grant | null> {
  const query = new URLSearchParams(location.search);
  if (!query.has('state')) return null;
  const pending = JSON.parse(sessionStorage.getItem(LOGIN_STATE) ?? 'null') as PendingLogin | null;
  sessionStorage.removeItem(LOGIN_STATE);
  history.replaceState(null, '', `/ui/${pending?.hash ?? ''}`);
  readLocation();
  if (!pending || pending.state !== query.get('state')) {
    throw new Error('This login was not started in this tab. Log in again.');
  }
  const error = query.get('error');
  const rejection = error === null ? undefined
    : new Error(`The identity provider rejected the login: ${query.get('error_description') ?? error}.`);
  const body = { code: query.get('code'), verifier: pending.verifier, redirect_uri: redirectUri() };
  if (pending.challenge !== undefined) {
    proof = rejection ?? { ...body, challenge: pending.challenge };
    return null;
  }
  if (rejection) throw rejection;
  return readJson<Grant>(await fetchAdmin('POST', 'oidc', body));
}
