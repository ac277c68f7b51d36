// Runs a real Keycloak on loopback. The step keycloak-dist in tests/steps.toml installs it.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import crypto from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { here } from './here.mjs';
import { freePorts } from './ports.mjs';

const home = process.env.QUORATE_KEYCLOAK ?? path.resolve(here, '../../build/maven-keycloak');
const PASSWORD = 'password';

// The `skip` option of a test that needs Keycloak.
export const keycloakMissing = fs.existsSync(path.join(home, 'bin/kc.sh')) ? false : 'Keycloak is not installed: script/test --only keycloak-dist';

// Parts of a realm in Keycloak's import format. @more is merged into the representation.
export const user = (name, more = {}) => ({ username: name, email: `${name}@corp.example`, emailVerified: true, firstName: name, lastName: 'Test', enabled: true,
  credentials: [{ type: 'password', value: PASSWORD }], ...more });
export const mapper = (type, config) => ({ name: `${type}-${config['claim.name'] ?? 'default'}`, protocol: 'openid-connect', protocolMapper: `oidc-${type}-mapper`, config });
export const audience = (name) => mapper('audience', { 'included.custom.audience': name, 'access.token.claim': 'true' });

class Realm {
  constructor(issuer) { this.issuer = issuer; }

  // Posts @form to the token endpoint.
  async token(form) {
    const r = await fetch(`${this.issuer}/protocol/openid-connect/token`, { method: 'POST', body: new URLSearchParams(form) });
    const body = await r.json();
    assert.ok(r.ok, JSON.stringify(body));
    return body;
  }

  // Fills in the login form at the authorization URL @url, as a browser would. Returns the URL that it redirects to.
  static async submitLogin(url, username) {
    const page = await fetch(url), html = await page.text();
    const action = /<form[^>]* action="([^"]+)"/.exec(html);
    assert.ok(action, html);
    const cookie = page.headers.getSetCookie().map((c) => c.split(';')[0]).join('; ');
    const r = await fetch(action[1].replaceAll('&amp;', '&'), { method: 'POST', redirect: 'manual', headers: { cookie }, body: new URLSearchParams({ username, password: PASSWORD }) });
    assert.equal(r.status, 302, await r.text());
    return new URL(r.headers.get('location'));
  }

  // Runs the authorization code flow with PKCE up to the redirect. @query has at least client_id and redirect_uri.
  async authorize(username, query) {
    const verifier = crypto.randomBytes(32).toString('base64url');
    const params = new URLSearchParams({ response_type: 'code', scope: 'openid email profile', code_challenge_method: 'S256',
      code_challenge: crypto.createHash('sha256').update(verifier).digest('base64url'), ...query });
    const back = await Realm.submitLogin(`${this.issuer}/protocol/openid-connect/auth?${params}`, username);
    return { code: back.searchParams.get('code'), verifier, redirect_uri: query.redirect_uri };
  }
}
export const submitLogin = Realm.submitLogin;

// Starts Keycloak with @realms imported, until the test @t ends. Returns a Realm for each, by name.
export async function startKeycloak(t, realms) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-keycloak-')), [port] = await freePorts(1);
  fs.cpSync(fs.realpathSync(home), dir, { recursive: true }); // Keycloak writes into its installation.
  fs.mkdirSync(path.join(dir, 'data/import'), { recursive: true });
  for (const r of realms) fs.writeFileSync(path.join(dir, `data/import/${r.realm}-realm.json`), JSON.stringify({ enabled: true, ...r }));
  const server = spawn(path.join(dir, 'bin/kc.sh'), ['start-dev', '--import-realm', '--http-host=127.0.0.1', `--http-port=${port}`], {
    env: { PATH: process.env.PATH, HOME: dir, JAVA_OPTS_APPEND: `-XX:TieredStopAtLevel=1 -Xmx1g -Djava.net.preferIPv4Stack=true -Djava.io.tmpdir=${dir}` }, stdio: ['ignore', 'pipe', 'pipe'], detached: true });
  const closed = once(server, 'close');
  t.after(async () => {
    if (server.exitCode === null) process.kill(-server.pid, 'SIGKILL');
    await closed;
    fs.rmSync(dir, { recursive: true });
  });
  let log = '';
  await new Promise((ok, fail) => {
    for (const out of [server.stdout, server.stderr]) out.on('data', (d) => { if ((log += d).includes('Listening on:')) ok(); });
    closed.then(() => fail(new Error(`Keycloak has stopped:\n${log}`)));
  });
  return Object.fromEntries(realms.map((r) => [r.realm, new Realm(`http://127.0.0.1:${port}/realms/${r.realm}`)]));
}
