// Who is logged in, what their role allows, and the token that proves it.
import { createStore, useStore } from '../lib/store';
import { ApiError, fetchAdmin, messageOf, readJson } from './http';

const TOKEN = 'quorate.token';
const TEAM = 'quorate.team'; // The selected team of a user who manages several.
const RENEWAL = 'quorate.renewal'; // The refresh token of a single sign-on session, and when to use it.

export type Role = 'admin' | 'operator' | 'read' | 'analyst' | 'team' | 'self';
export interface Identity { name: string; role: Role; team?: string; teams?: string[] }
export interface Grant { token: string; expires_in: number; refresh_token?: string }

// `notice` says why the user has to log in again.
const session = createStore<{ identity: Identity | null; notice: string }>({ identity: null, notice: '' });
export const useSession = (): ReturnType<typeof session.get> => useStore(session);

// Screens are mounted again for every login, so they can call these without a subscription.
export const identity = (): Identity | null => session.get().identity;
export const hasRole = (...roles: Role[]): boolean => roles.some((role) => role === identity()?.role);
export const mayChange = (): boolean => hasRole('admin');
export const mayOperate = (): boolean => hasRole('admin', 'operator');
export const mayManage = (team: string): boolean => mayChange() || (!hasRole('self') && identity()?.team === team);
export const seesAll = (): boolean => !hasRole('team', 'self');

export const hasToken = (): boolean => sessionStorage.getItem(TOKEN) !== null;

function headersFor(token: string): Record<string, string> {
  const team = sessionStorage.getItem(TEAM);
  return { authorization: `Bearer ${token}`, ...(team !== null && { 'x-quorate-team': team }) };
}

// Schedules the refresh of a single sign-on token, and returns that token.
export function keepGrant(grant: Grant): string {
  const renewal = { token: grant.refresh_token, at: Date.now() + grant.expires_in * 750 };
  if (renewal.token === undefined) sessionStorage.removeItem(RENEWAL);
  else sessionStorage.setItem(RENEWAL, JSON.stringify(renewal));
  return grant.token;
}

async function renew(): Promise<void> {
  const renewal = JSON.parse(sessionStorage.getItem(RENEWAL) ?? 'null') as { token: string; at: number } | null;
  if (renewal === null || Date.now() < renewal.at) return;
  const grant = await fetchAdmin('POST', 'oidc', { refresh_token: renewal.token })
    .then((response) => readJson<Grant>(response)).catch(() => null);
  if (grant !== null && sessionStorage.getItem(RENEWAL) !== null) sessionStorage.setItem(TOKEN, keepGrant(grant));
}

// Concurrent calls share one refresh, because an issuer may accept a refresh token only once.
let renewing: Promise<void> | null = null;

export async function authHeaders(): Promise<Record<string, string>> {
  await (renewing ??= renew().finally(() => { renewing = null; }));
  return headersFor(sessionStorage.getItem(TOKEN) ?? '');
}

async function identify(headers: Record<string, string>): Promise<Identity> {
  return readJson<Identity>(await fetchAdmin('GET', 'whoami', undefined, { headers }));
}

export async function logIn(token: string): Promise<void> {
  if (!/^[\x21-\x7e]+$/.test(token)) {
    throw new ApiError(0, 'form', 'A token cannot contain spaces or non-ASCII characters.');
  }
  const found = await identify(headersFor(token));
  sessionStorage.setItem(TOKEN, token);
  session.set({ identity: found, notice: '' });
}

export async function resumeLogin(): Promise<void> {
  session.set({ identity: await identify(await authHeaders()), notice: '' });
}

export function forgetLogin(notice = ''): void {
  for (const name of [TOKEN, TEAM, RENEWAL]) sessionStorage.removeItem(name);
  session.set({ identity: null, notice });
}

// Ends a single sign-on session on all nodes. An admin token, whose name has no @, is only forgotten.
export async function logOut(): Promise<void> {
  try {
    if (identity()?.name.includes('@')) await fetchAdmin('POST', 'logout', undefined, { headers: await authHeaders() });
    forgetLogin();
  } catch (error) {
    forgetLogin(`You are logged out in this browser only. ${messageOf(error)}`);
  }
}

export function actFor(team: string): void {
  sessionStorage.setItem(TEAM, team);
  location.reload();
}
