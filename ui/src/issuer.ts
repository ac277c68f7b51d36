// Logging in by OpenID Connect: the code flow with a proof of the browser's own (RFC 7636). The node
// makes the code a token, so that this page talks to nobody else.
import { call, Failure } from './api';

const KEPT = 'quorate.login'; // While one is away.

export interface Issuer { issuer: string | null; trouble: string; authorization_endpoint: string; client_id: string; scope: string }

export const findIssuer = (): Promise<Issuer> => call<Issuer>('GET', 'oidc');

function text(bytes: Uint8Array): string {
  return btoa(String.fromCharCode(...bytes)).replace(/\+/g, '-').replace(/\//g, '_').replace(/=+$/, '');
}
const random = (): string => text(crypto.getRandomValues(new Uint8Array(32)));
const here = (): string => `${location.origin}/ui/`;

export async function leave(i: Issuer): Promise<void> {
  if (!crypto.subtle) throw new Failure(0, 'insecure', 'The browser allows this over https, or on this machine, only.');
  const verifier = random();
  const state = random();
  const challenge = text(new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(verifier))));
  sessionStorage.setItem(KEPT, JSON.stringify({ verifier, state, hash: location.hash }));
  const url = new URL(i.authorization_endpoint);
  const asked = { response_type: 'code', client_id: i.client_id, redirect_uri: here(), scope: i.scope, state, code_challenge: challenge, code_challenge_method: 'S256' };
  for (const [name, value] of Object.entries(asked)) url.searchParams.set(name, value);
  location.assign(url);
}

// The token, when one has come back from the issuer. The address is what it was before.
export async function comeBack(): Promise<string | null> {
  const query = new URLSearchParams(location.search);
  if (!query.has('state')) return null;
  const kept = JSON.parse(sessionStorage.getItem(KEPT) ?? 'null') as { verifier: string; state: string; hash: string } | null;
  sessionStorage.removeItem(KEPT);
  history.replaceState(null, '', `/ui/${kept?.hash ?? ''}`);
  if (!kept || kept.state !== query.get('state')) throw new Failure(0, 'state', 'This login was not begun here. Begin anew.');
  const error = query.get('error');
  if (error !== null) throw new Failure(0, 'issuer', `The issuer refuses: ${query.get('error_description') ?? error}.`);
  const { token } = await call<{ token: string }>('POST', 'oidc', { code: query.get('code'), verifier: kept.verifier, redirect_uri: here() });
  return token;
}
