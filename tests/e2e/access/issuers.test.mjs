// Tokens of several issuers and audiences, nested claims, groups from UserInfo, and refreshed logins.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { createHash, generateKeyPairSync } from 'node:crypto';
import fs from 'node:fs';
import http from 'node:http';
import path from 'node:path';
import test from 'node:test';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import { chat, listen, teamKey } from '../lib/chat.mjs';
import { binary, Cluster } from '../lib/cluster.mjs';

const now = () => Math.floor(Date.now() / 1000);

// `routes` maps a path to a function of the request and its form, which returns [status, body].
async function startIssuer(t) {
  const { publicKey, privateKey } = await generateKeyPair('ES256'), keys = [{ ...await exportJWK(publicKey), kid: 'k' }];
  const issuer = { routes: { '/keys': () => [200, { keys }] } };
  const port = await listen(t, http.createServer(async (q, r) => {
    const form = new URLSearchParams(Buffer.concat(await q.toArray()).toString());
    const [status, body] = await issuer.routes[q.url.split('?')[0]](q, form);
    r.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  }));
  const url = issuer.url = `http://127.0.0.1:${port}`;
  issuer.routes['/.well-known/openid-configuration'] = () => [200,
    { issuer: url, jwks_uri: `${url}/keys?tenant=1`, authorization_endpoint: `${url}/authorize`, token_endpoint: `${url}/token`, userinfo_endpoint: `${url}/userinfo` }];
  issuer.sign = (claims) => new SignJWT({ iss: url, aud: 'quorate', sub: '7', iat: now(), exp: now() + 300, ...claims })
    .setProtectedHeader({ alg: 'ES256', kid: 'k' }).sign(privateKey);
  return issuer;
}

test('each algorithm is verified with the key of its type, and a large token is called so', async (t) => {
  const issuer = await startIssuer(t), rsa = generateKeyPairSync('rsa', { modulusLength: 2048 }), edwards = generateKeyPairSync('ed25519');
  const ec = (namedCurve) => generateKeyPairSync('ec', { namedCurve });
  const pairs = { RS256: rsa, RS384: rsa, RS512: rsa, PS256: rsa, PS384: rsa, PS512: rsa, ES256: ec('P-256'), ES384: ec('P-384'), ES512: ec('P-521'), EdDSA: edwards, Ed25519: edwards };
  issuer.routes['/keys'] = () => [200, { keys: [...new Set(Object.values(pairs))].map((p) => ({ ...p.publicKey.export({ format: 'jwk' }), kid: 'k' })) }];
  const c = await Cluster.start({ nodes: 1, more: `oidc: ${JSON.stringify({ issuer: issuer.url, client_id: 'quorate', admin_group: 'platform' })}` });
  t.after(() => c.stop());
  await teamKey(c);
  await c.apply({ kind: 'key', name: 'sso', spec: { team: 'a', oidc_group: 'people' } });
  const ask = (token) => chat(c.nodes[0], token, 'sim/echo');
  for (const [alg, { privateKey }] of Object.entries(pairs)) {
    const sign = (sub, kid) => new SignJWT({ iss: issuer.url, aud: 'quorate', sub, groups: ['people'], iat: now(), exp: now() + 300 }).setProtectedHeader({ alg, kid }).sign(privateKey);
    const named = await sign('7', 'k'), unnamed = await sign('8');
    for (const token of [named, unnamed]) assert.equal((await ask(token)).status, 200, alg);
    assert.match((await ask(named.replace(/[^.]+$/, unnamed.split('.')[2]))).text, /signature/, alg);
  }
  assert.match((await ask(await issuer.sign({ groups: Array(1500).fill('people') }))).text, /too large \(18\d{3} bytes, and the limit is 16384\)/);
});

test('an issuer without HTTPS loses only its own logins, and doctor says so', async (t) => {
  const secure = await startIssuer(t), insecure = secure.url.replace('http:', 'ftp:');
  const oidc = { issuer: insecure, client_id: 'quorate', issuers: [{ issuer: secure.url, audiences: ['quorate'] }, { issuer: `${insecure}/2`, audiences: ['quorate'] }] };
  const c = await Cluster.start({ nodes: 1, more: `oidc: ${JSON.stringify(oidc)}` });
  t.after(() => c.stop());
  await teamKey(c);
  await c.apply({ kind: 'key', name: 'sso', spec: { team: 'a', oidc_group: 'people' } });
  const ask = async (iss) => chat(c.nodes[0], await secure.sign({ iss, groups: ['people'] }), 'sim/echo');
  assert.equal((await ask(secure.url)).status, 200);
  for (const iss of [insecure, `${insecure}/2`]) assert.match((await ask(iss)).text, /its URL must be https/);
  const { code, out } = await c.ctl('doctor');
  assert.deepEqual([code, /refuses the logins of an OIDC issuer/.test(out)], [1, true], out);
});

test('single sign-on', async (t) => {
  const [main, sibling, partner] = await Promise.all([startIssuer(t), startIssuer(t), startIssuer(t)]);
  const oidc = { issuer: main.url, client_id: 'quorate', audiences: ['api://default'], groups: 'groups, realm_access.roles', userinfo: true,
    admin_group: 'platform', analyst_group: '*',
    issuers: [{ issuer: sibling.url, audiences: ['api://gateway'], groups: 'roles' }, { issuer: partner.url, audiences: ['quorate'], group_prefix: 'partner:' }] };
  const c = await Cluster.start({ nodes: 1, more: `oidc: ${JSON.stringify(oidc)}` });
  t.after(() => c.stop());
  const [n] = c.nodes;
  await teamKey(c);
  await c.apply(...['people', 'partner:people'].map((group, i) => ({ kind: 'key', name: `sso${i}`, spec: { team: 'a', oidc_group: group } })));
  const admin = async (where, token, body) => {
    const r = await fetch(`http://127.0.0.1:${n.admin}/admin/v1/${where}`, { method: body ? 'POST' : 'GET', headers: { authorization: `Bearer ${token}` }, body: JSON.stringify(body) });
    return { status: r.status, ...await r.json() };
  };
  const recorded = async (token) => {
    const r = await chat(n, token, 'sim/echo');
    assert.equal(r.status, 200, r.text);
    return c.until('the record is stored', async () => (await c.admin('GET', `requests?id=${r.id}`)).items[0]);
  };

  await t.test('audiences, nested claims and fractional times', async () => {
    assert.equal((await recorded(await main.sign({ aud: 'api://default', azp: 'job', realm_access: { roles: ['people'] }, iat: now() - 0.5, exp: now() + 60.25 }))).key, 'sso0');
    assert.equal((await admin('whoami', await main.sign({ groups: ['x'], realm_access: { roles: ['platform'] } }))).role, 'admin');
    assert.match((await chat(n, await main.sign({ aud: 'api://gateway', groups: ['people'] }), 'sim/echo')).text, /different audience/);
    assert.match((await chat(n, await sibling.sign({ aud: 'api://gateway', _claim_names: { groups: 'src1' } }), 'sim/echo')).text, /too many, so use app roles/);
  });

  await t.test('a signed link ends when its signer is logged out', async () => {
    await c.apply({ kind: 'team', name: 'a', spec: { record_content: true } }, { kind: 'key', name: 'readers', spec: { team: 'a', oidc_group: 'readers', can: ['read'] } });
    const file = 'picture', sha256Hash = createHash('sha256').update(file).digest('base64');
    const media = async (token, where, body) => (await fetch(`${c.gatewayUrl(n)}/api/public/media${where}`,
      { method: body ? 'POST' : 'GET', headers: { authorization: `Bearer ${token}` }, body: JSON.stringify(body) })).json();
    const tokens = await Promise.all([{ email: 'Lou@corp.example', email_verified: true }, { email: 'max@corp.example', email_verified: true }, {}, {}]
      .map((claims, i) => main.sign({ ...claims, sub: `reader${i}`, groups: ['readers'] })));
    await c.caughtUp();
    const { mediaId, uploadUrl } = await media(tokens[0], '',
      { traceId: '1'.repeat(32), contentType: 'image/png', contentLength: file.length, sha256Hash, field: 'input' });
    assert.equal((await fetch(uploadUrl, { method: 'PUT', body: file })).status, 200);
    const links = await Promise.all(tokens.map(async (token) => (await media(token, `/${mediaId}`)).url));
    const statuses = () => Promise.all(links.map(async (url) => (await fetch(url)).status));
    assert.deepEqual(await statuses(), [200, 200, 200, 200]);

    for (const token of [tokens[0], tokens[2]]) assert.equal((await admin('logout', token, {})).status, 200);
    await c.admin('DELETE', 'logins/max@corp.example');
    await c.caughtUp();
    assert.deepEqual(await statuses(), [401, 401, 401, 200]);
    assert.equal((await fetch(links[0].replace(/&signer=[^&]*/, ''))).status, 401);
  });

  await t.test('each issuer has its own keys, audiences, groups and subjects', async () => {
    const pat = { email: 'pat@corp.example', email_verified: true };
    assert.equal((await recorded(await main.sign({ ...pat, groups: ['people'] }))).user, 'pat@corp.example');
    assert.equal((await recorded(await sibling.sign({ ...pat, sub: '8', aud: 'api://gateway', roles: ['people'] }))).user, 'pat@corp.example');
    assert.match((await recorded(await sibling.sign({ aud: 'api://gateway', roles: ['people'] }))).user, /^7@[0-9a-f]{8}\.127\.0\.0\.1$/, "the same sub is not Pat's");
    const guest = await recorded(await partner.sign({ ...pat, groups: ['people'] }));
    assert.equal(guest.key, 'sso1');
    assert.match(guest.user, /^7@/);
    assert.equal((await admin('whoami', await partner.sign({ groups: ['platform'] }))).status, 401);
    assert.match((await admin('whoami', await sibling.sign({ roles: ['platform'] }))).error.message, /different audience/);
    assert.match((await admin('whoami', await partner.sign({ iss: main.url, groups: ['platform'] }))).error.message, /signature is invalid/);
  });

  await t.test('groups come from UserInfo, once for each token', async () => {
    let asked = 0;
    main.routes['/userinfo'] = () => [200, { sub: 'kim', groups: ['people'], n: asked++ }];
    const token = await main.sign({ sub: 'kim' });
    for (const r of await Promise.all([1, 2, 3].map(() => chat(n, token, 'sim/echo')))) assert.equal(r.status, 200, r.text);
    assert.equal((await chat(n, token, 'sim/echo')).status, 200);
    assert.equal(asked, 1);
    assert.match((await chat(n, `${await main.sign({ sub: 'lee' })}~${token}`, 'sim/echo')).text, /about a different subject/);
    main.routes['/userinfo'] = () => [500, {}];
    assert.match((await chat(n, await main.sign({ sub: 'lee' }), 'sim/echo')).text, /UserInfo endpoint returned status 500/);
  });

  await t.test('a login is refreshed until it is ended', async () => {
    const at = { iat: now() - 20, status: 200 };
    main.routes['/userinfo'] = (q) => (q.headers.authorization === 'Bearer opaque' ? [200, { sub: 'sam', groups: ['platform'] }] : [401, {}]);
    main.routes['/token'] = async (q, form) => {
      if (at.status !== 200) return [at.status, { error: 'invalid_grant' }];
      const first = form.get('code') === 'code';
      assert.ok(first || (form.get('grant_type') === 'refresh_token' && form.get('refresh_token') === 'r+1'));
      return [200, { id_token: await main.sign({ sub: 'sam', iat: at.iat, exp: now() + 300 }), access_token: 'opaque', refresh_token: first ? 'r+1' : undefined }];
    };
    const logIn = () => admin('oidc', '', { code: 'code', verifier: 'v', redirect_uri: 'r' }), refresh = (grant) => admin('oidc', '', { refresh_token: grant.refresh_token });
    const first = await logIn();
    assert.ok(first.expires_in >= 320);
    assert.equal((await admin('whoami', first.token)).role, 'admin');
    assert.equal((await refresh({ refresh_token: 'r+1' })).status, 401);
    at.iat += 5;
    const second = await refresh(first);
    assert.equal((await admin('whoami', second.token)).role, 'admin');
    for (const [issuer, ours] of [[503, 503], [400, 401]]) {
      at.status = issuer;
      assert.equal((await refresh(second)).status, ours);
    }
    at.status = 200;
    assert.equal((await admin('logout', second.token, {})).status, 200);
    at.iat += 5;
    const late = await refresh(second);
    assert.deepEqual([late.error.code, late.token], ['token_expired', undefined]);
    assert.equal((await refresh(await logIn())).status, 200, 'a new login is not affected');
    at.iat = now() - 86401;
    const old = await logIn();
    at.iat = now();
    assert.equal((await refresh(old)).error.code, 'token_expired');
  });

  await t.test('an issuer cannot be named twice', () => {
    const file = path.join(c.dir, 'bad.yaml'), settings = fs.readFileSync(path.join(c.dir, 'n1.yaml'), 'utf8');
    for (const [change, why] of [[{ issuer: sibling.url }, /issuers.0.issuer: this issuer is already/]]) {
      fs.writeFileSync(file, settings.replace(/^oidc: .*/m, `oidc: ${JSON.stringify({ ...oidc, ...change })}`));
      assert.match(spawnSync(binary, ['--config', file, '--check'], { encoding: 'utf8' }).stderr, why);
    }
  });
  assert.equal((await c.kill(n, 'SIGTERM')).code, 0);
});
