// Who is logged in, what their role allows, and the token that proves it.
import { createStore, useStore } from '../lib/store';
import { setReportingZone } from '../lib/zone';
import { ApiError, fetchAdmin, messageOf, readJson } from './http';
import { changeLogin, onChangeInOtherTab, randomHex, readLogin, StoredLogin } from './loginStore';

const REFRESH_TIMEOUT = 15_000;
const REFRESH_RETRY = 10_000;

export type Role = 'admin' | 'operator' | 'read' | 'analyst' | 'team' | 'developer' | 'self';
export interface Identity {
  name: string;
  role: Role;
  team?: string;
  teams?: string[];
  // Set for someone who has a role in the cluster, and is only a developer in `team`.
  team_role?: 'developer';
  self_service?: boolean;
  time_zone?: string;
}
export interface Grant { token: string; expires_in?: number; refresh_token?: string }

// `notice` says why the user has to log in again.
const session = createStore<{ identity: Identity | null; notice: string }>({ identity: null, notice: '' });
export const useSession = (): ReturnType<typeof session.get> => useStore(session);

// Screens are mounted again for every login, so they can call these without a subscription.
export const identity = (): Identity | null => session.get().identity;
export const hasRole = (...roles: Role[]): boolean => roles.some((role) => role === identity()?.role);
export const mayChange = (): boolean => hasRole('admin');
export const mayOperate = (): boolean => hasRole('admin', 'operator');
// Prompts, datasets, experiments, evaluators, scores, comments and queues. Only an admin changes what has no team.
export const mayDevelop = (team: string | undefined): boolean =>
  mayChange() || (team !== undefined && !hasRole('self') && identity()?.team === team);
// Keys, users, budgets, rate limits and erasure.
export const mayManage = (team: string | undefined): boolean =>
  mayChange() || (mayDevelop(team) && !hasRole('developer') && identity()?.team_role === undefined);
// Whether there is a team for which the user may create prompts, datasets and the like.
export const mayDevelopAny = (): boolean => mayDevelop(identity()?.team);
export const seesContent = (): boolean => !hasRole('analyst', 'self');
export const seesAll = (): boolean => !hasRole('team', 'developer', 'self');
// Teams, keys, runs, budgets and rate limits.
export const seesManagement = (): boolean => !hasRole('developer', 'self');

// This tab's copy of the stored login. A tab keeps its team when another tab selects a different one.
let login: StoredLogin | null = null;
let team: string | undefined;

function withGrant(old: Omit<StoredLogin, 'token'>, { token, expires_in = 0, refresh_token }: Grant): StoredLogin {
  const renewal = refresh_token === undefined ? undefined : { token: refresh_token, at: Date.now() + expires_in * 750 };
  return { ...old, token, renewal };
}

const isDue = (some: StoredLogin | null): boolean => Date.now() >= (some?.renewal?.at ?? Infinity);
const isRejection = (error: unknown): boolean => error instanceof ApiError && [401, 403].includes(error.status);

// An issuer may accept a refresh token only once, so this runs under the lock, and another tab may have done the work.
async function refresh(stored: StoredLogin | null): Promise<StoredLogin | null> {
  if (!stored?.renewal || !isDue(stored)) return stored;
  const limit = new AbortController();
  const timer = setTimeout(() => limit.abort(), REFRESH_TIMEOUT);
  try {
    const body = { refresh_token: stored.renewal.token };
    const response = await fetchAdmin('POST', 'oidc', body, { signal: limit.signal });
    return withGrant(stored, await readJson<Grant>(response));
  } catch (error) {
    const renewal = isRejection(error) ? undefined : { ...stored.renewal, at: Date.now() + REFRESH_RETRY };
    return { ...stored, renewal };
  } finally {
    clearTimeout(timer);
  }
}

function adopt(stored: StoredLogin | null): void {
  if (stored && stored.id === login?.id) login = stored;
}

let refreshing: Promise<void> | null = null;

export async function authHeaders(): Promise<Record<string, string>> {
  if (isDue(login)) await (refreshing ??= changeLogin(refresh).then(adopt).finally(() => { refreshing = null; }));
  return { authorization: `Bearer ${login?.token ?? ''}`, ...(team !== undefined && { 'x-quorate-team': team }) };
}

async function identify(headers: Record<string, string>): Promise<Identity> {
  const found = await readJson<Identity>(await fetchAdmin('GET', 'whoami', undefined, { headers }));
  setReportingZone(found.time_zone);
  return found;
}

// Shows the login screen in this tab only.
export function showLogin(notice = ''): void {
  login = null;
  team = undefined;
  session.set({ identity: null, notice });
}

// Removes this tab's login from all tabs. A newer login of another tab stays.
async function forgetLogin(notice = ''): Promise<void> {
  const id = login?.id;
  login = null;
  await changeLogin((stored) => (stored?.id === id ? null : stored), notice).finally(() => {
    if (login === null) showLogin(notice);
  });
}

// Handles a 401. One that answers the token of an earlier login says nothing about this one.
export async function rejectLogin(sent: Record<string, string>, notice: string): Promise<void> {
  if (login && sent.authorization === `Bearer ${login.token}`) await forgetLogin(notice);
}

export async function identifyToken(token: string): Promise<Identity> {
  if (!/^[\x21-\x7e]+$/.test(token)) {
    throw new ApiError(0, 'form', 'A token cannot contain spaces or non-ASCII characters.');
  }
  return identify({ authorization: `Bearer ${token}` });
}

export async function logIn(grant: Grant): Promise<void> {
  const found = await identifyToken(grant.token);
  login = await changeLogin(() => withGrant({ id: randomHex(8) }, grant));
  team = undefined;
  session.set({ identity: found, notice: '' });
}

// Follows the stored login. If there is none, the login screen shows `notice`.
export async function resumeLogin(notice = ''): Promise<void> {
  const stored = await readLogin();
  if (stored === null) {
    showLogin(notice);
    return;
  }
  const isNew = stored.id !== login?.id;
  login = stored;
  if (!isNew) return;
  team = stored.team;
  session.set({ identity: null, notice: '' });
  try {
    const found = await identify(await authHeaders());
    if (login?.id === stored.id) session.set({ identity: found, notice: '' });
  } catch (error) {
    // A node that is down must not end the login in the other tabs.
    if (login?.id === stored.id) await (isRejection(error) ? forgetLogin : showLogin)(messageOf(error));
  }
}

onChangeInOtherTab((notice) => void resumeLogin(notice));

// Ends a single sign-on session on all nodes. An admin token or API key is only forgotten.
export async function logOut(): Promise<void> {
  let notice = '';
  try {
    const isSession = identity()?.name.includes('@') && !login?.token.startsWith('qt-');
    if (isSession) await fetchAdmin('POST', 'logout', undefined, { headers: await authHeaders() });
  } catch (error) {
    notice = `You are logged out in this browser only. ${messageOf(error)}`;
  }
  await forgetLogin(notice);
}

export function actFor(chosen: string): void {
  void changeLogin((stored) => stored && { ...stored, team: chosen }).then(() => location.reload());
}
