// Keeps the login for all tabs, until the browser is closed.
//
// No single browser storage does both. The login is therefore encrypted in IndexedDB, which only this origin can read,
// and its key is a session cookie, which the browser drops when it closes. Unlike localStorage, IndexedDB shows a write
// to all tabs at once, so a tab that gets the lock never finds a refresh token that another has used.

export interface StoredLogin {
  // Stays the same when the token is refreshed.
  id: string;
  token: string;
  // The refresh token of a single sign-on session, and when to use it.
  renewal?: { token: string; at: number };
  // The team that new tabs act for, if the user manages several.
  team?: string;
}
interface Sealed { iv: Uint8Array; data: ArrayBuffer }

const NAME = 'quorate.session';
// Unlike storage, cookies are shared between the ports of a host.
const COOKIE = `${NAME}.${location.port}`;
// Without HTTPS, the browser offers neither encryption nor locks. The login then lasts for one tab.
const isShared = 'locks' in navigator && navigator.cookieEnabled;
const channel = isShared ? new BroadcastChannel(NAME) : undefined;

export const randomHex = (bytes: number): string =>
  Array.from(crypto.getRandomValues(new Uint8Array(bytes)), (byte) => byte.toString(16).padStart(2, '0')).join('');

const readCookie = (): string | undefined =>
  document.cookie.split('; ').find((pair) => pair.startsWith(`${COOKIE}=`))?.slice(COOKIE.length + 1);

function writeCookie(value: string): string {
  const attributes = `${location.protocol === 'https:' ? '; Secure' : ''}${value === '' ? '; Max-Age=0' : ''}`;
  document.cookie = `${COOKIE}=${value}; Path=/ui/; SameSite=Lax${attributes}`;
  return value;
}

async function keyOf(secret: string): Promise<CryptoKey> {
  const bytes = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(secret));
  return crypto.subtle.importKey('raw', bytes, 'AES-GCM', false, ['encrypt', 'decrypt']);
}

// Resolves once the transaction has committed.
function transact<T>(mode: IDBTransactionMode, act: (store: IDBObjectStore) => IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const fail = (): void => reject(new Error('The browser does not let this site store the login.'));
    const opening = indexedDB.open(NAME);
    opening.onupgradeneeded = () => opening.result.createObjectStore(NAME);
    opening.onerror = fail;
    opening.onsuccess = () => {
      const transaction = opening.result.transaction(NAME, mode);
      const request = act(transaction.objectStore(NAME));
      transaction.oncomplete = () => resolve(request.result);
      transaction.onabort = fail;
      opening.result.close();
    };
  });
}

async function readText(): Promise<string | null> {
  if (!isShared) return sessionStorage.getItem(NAME);
  const secret = readCookie();
  if (!secret) return null;
  const reading = transact('readonly', (store) => store.get(NAME) as IDBRequest<Sealed | undefined>);
  const [sealed, key] = await Promise.all([reading, keyOf(secret)]);
  if (!sealed) return null;
  const plain = await crypto.subtle.decrypt({ name: 'AES-GCM', iv: sealed.iv }, key, sealed.data)
    .catch(() => null) as ArrayBuffer | null;
  return plain && new TextDecoder().decode(plain);
}

async function writeText(text: string | null): Promise<void> {
  if (!isShared) {
    if (text === null) sessionStorage.removeItem(NAME);
    else sessionStorage.setItem(NAME, text);
  } else if (text === null) {
    writeCookie('');
    await transact('readwrite', (store) => store.delete(NAME));
  } else {
    const key = await keyOf(readCookie() ?? writeCookie(randomHex(32)));
    const iv = crypto.getRandomValues(new Uint8Array(12));
    const plain = new TextEncoder().encode(text);
    const data = await crypto.subtle.encrypt({ name: 'AES-GCM', iv }, key, plain) as ArrayBuffer;
    await transact('readwrite', (store) => store.put({ iv, data }, NAME));
  }
}

export const readLogin = async (): Promise<StoredLogin | null> =>
  JSON.parse(await readText() ?? 'null') as StoredLogin | null;

type Change = (stored: StoredLogin | null) => StoredLogin | null | Promise<StoredLogin | null>;

// Runs one change at a time across all tabs, and returns what is stored then. Other tabs receive `notice`.
export function changeLogin(change: Change, notice = ''): Promise<StoredLogin | null> {
  const run = async (): Promise<StoredLogin | null> => {
    const stored = await readLogin();
    const next = await change(stored);
    if (next !== stored) {
      await writeText(next && JSON.stringify(next));
      channel?.postMessage(notice);
    }
    return next;
  };
  return isShared ? navigator.locks.request(NAME, run) as Promise<StoredLogin | null> : run();
}

export function onChangeInOtherTab(listener: (notice: string) => void): void {
  channel?.addEventListener('message', ({ data }: MessageEvent<string>) => listener(data));
}
