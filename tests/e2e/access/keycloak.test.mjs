// Single sign-on against a real Keycloak: two realms, realm roles, groups from UserInfo, service accounts and refresh.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { chat, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { audience, keycloakMissing, mapper, startKeycloak, user } from '../lib/keycloak.mjs';
import { BROWSER, Page } from '../lib/page.mjs';
import { scimClient } from '../lib/scim.mjs';

const CLIENT_SECRET = 'a secret/with+signs';
const groupsAtUserInfo = mapper('group-membership', { 'claim.name': 'groups', 'full.path': 'false', 'userinfo.token.claim': 'true', 'id.token.claim': 'false', 'access.token.claim': 'false' });
const job = { clientId: 'job', secret: 'job-secret', serviceAccountsEnabled: true, protocolMappers: [audience('api://gateway')] };
const REALMS = [
  { realm: 'staff', revokeRefreshToken: true, roles: { realm: [{ name: 'callers' }] }, groups: [{ name: 'platform' }],
    clients: [{ clientId: 'quorate', secret: CLIENT_SECRET, redirectUris: ['*'], protocolMappers: [groupsAtUserInfo] }, job],
    users: [user('alice', { groups: ['platform'] }), user('mallory'), { username: 'service-account-job', enabled: true, serviceAccountClientId: 'job', realmRoles: ['callers'] }] },
  { realm: 'partner', roles: { realm: [{ name: 'callers' }] }, clients: [job],
    users: [{ username: 'service-account-job', enabled: true, serviceAccountClientId: 'job', realmRoles: ['callers'] }] },
];

test('Keycloak', { skip: keycloakMissing, timeout: 840000 }, async (t) => {
  const { staff, partner } = await startKeycloak(t, REALMS);
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-oidc-'));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  fs.writeFileSync(path.join(dir, 'secret'), CLIENT_SECRET);
  const c = await Cluster.start({ nodes: 2, more: `oidc: ${JSON.stringify({ issuer: staff.issuer, client_id: 'quorate', client_secret_file: path.join(dir, 'secret'),
    audiences: ['api://gateway'], groups: 'groups, realm_access.roles', userinfo: true, admin_group: 'platform',
    issuers: [{ issuer: partner.issuer, audiences: ['api://gateway'], groups: 'realm_access.roles', group_prefix: 'partner:' }] })}` });
  t.after(() => c.stop());
  const [n1, n2] = c.nodes;
  await teamKey(c);
  await c.apply({ kind: 'key', name: 'staff', spec: { team: 'a', oidc_group: 'callers' } }, { kind: 'key', name: 'partner', spec: { team: 'a', oidc_group: 'partner:callers' } });
  const admin = async (n, where, token, body) => {
    const r = await fetch(`http://127.0.0.1:${n.admin}/admin/v1/${where}`, { method: body ? 'POST' : 'GET', headers: { authorization: `Bearer ${token}` }, body: JSON.stringify(body) });
    return { status: r.status, ...await r.json() };
  };
  const logIn = async (name) => admin(n1, 'oidc', '', await staff.authorize(name, { client_id: 'quorate', redirect_uri: `http://127.0.0.1:${n1.admin}/ui/` }));

  await t.test('service accounts of both realms call models by their realm roles', async () => {
    for (const [key, realm] of Object.entries({ staff, partner })) {
      const { access_token: token } = await realm.token({ grant_type: 'client_credentials', client_id: 'job', client_secret: 'job-secret' });
      const r = await chat(n1, token, 'sim/echo');
      assert.equal(r.status, 200, r.text);
      assert.equal((await c.admin('GET', `requests/${r.id}`)).key, key);
    }
  });

  await t.test('a login has its groups from UserInfo on every node, and is refreshed', async () => {
    const now = () => Math.floor(Date.now() / 1000), began = now(), first = await logIn('alice');
    // The lifetime of 300 seconds counts from when Keycloak made the token, and the clock's second may turn after that.
    assert.ok(first.expires_in <= 300 && first.expires_in >= 300 - (now() - began), JSON.stringify(first));
    assert.deepEqual(await admin(n2, 'whoami', first.token), { status: 200, name: 'alice@corp.example', role: 'admin' });
    const second = await admin(n2, 'oidc', '', { refresh_token: first.refresh_token });
    const third = await admin(n1, 'oidc', '', { refresh_token: second.refresh_token });
    assert.equal((await admin(n1, 'whoami', third.token)).role, 'admin');
    assert.match((await admin(n1, 'whoami', (await logIn('mallory')).token)).error.message, /mallory@corp.example is in no group/);
  });

  await t.test('the dashboard refreshes its token', { skip: BROWSER ? false : 'no browser is installed' }, async (inner) => {
    const url = `http://127.0.0.1:${n1.admin}`, p = await Page.open(inner, url);
    await p.tab.clock.install();
    await p.tab.goto(`${url}/ui/#/teams`);
    await p.tab.getByRole('button', { name: /^Log in at 127/ }).click();
    await p.tab.locator('#username').fill('alice');
    await p.tab.locator('#password').fill('password');
    await p.tab.locator('#kc-login').click();
    await p.sees('alice@corp.example');
    const sent = async (differs = () => true) => (await p.tab.waitForRequest((r) => r.headers().authorization && differs(r.headers().authorization))).headers().authorization;
    const [before] = await Promise.all([sent(), p.tab.reload()]);
    const [replaced] = await Promise.all([sent((header) => header !== before), p.tab.clock.fastForward(240000)]);
    assert.equal((await admin(n2, 'whoami', replaced.slice('Bearer '.length))).role, 'admin');
    p.wrong.length = 0; // Ignore warnings from Keycloak's pages.
  });

  await t.test('a user is matched by their subject, and locked out under any name', async () => {
    const scim = await scimClient(c), { access_token: token } = await staff.token({ grant_type: 'client_credentials', client_id: 'job', client_secret: 'job-secret' });
    const provisioned = await scim.create('another-name', { externalId: JSON.parse(Buffer.from(token.split('.')[1], 'base64url')).sub });
    await c.caughtUp();
    assert.equal((await chat(n1, token, 'sim/echo')).status, 200);
    await scim.setActive(provisioned, false);
    await c.caughtUp();
    assert.equal((await chat(n2, token, 'sim/echo')).status, 401);
    assert.equal((await c.admin('GET', 'audit')).changes.findLast((e) => e.name === provisioned.id).after.locked_out, 'another-name');
  });

  await t.test("ending a user's sessions also ends their refresh", async () => {
    const grant = await logIn('alice');
    await c.admin('DELETE', 'logins/alice@corp.example');
    assert.equal((await admin(n1, 'oidc', '', { refresh_token: grant.refresh_token })).error.code, 'token_expired');
  });
});
