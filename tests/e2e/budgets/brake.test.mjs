// A budget that its user can raise after a fresh login, on three servers and a gateway node, with a real OpenID provider.
import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import { request } from 'node:http';
import path from 'node:path';
import test from 'node:test';
import { Browser } from '../lib/browser.mjs';
import { chat, teamKey } from '../lib/chat.mjs';
import { keys } from '../lib/children.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { identityProvider, loginCluster } from '../lib/idp.mjs';
import { logIn, refresh, sha256, useIssuer } from '../lib/issuer.mjs';
import { browserMissing, Page } from '../lib/page.mjs';
import { refreshingProvider } from '../lib/refreshing-idp.mjs';

const BRAKE = { match: { team: 'a' }, each: 'user', unit: 'requests', limit: 1, window: { every: 'once' }, self_approve: 2, self_approve_max: 3 };
const SELF_SERVICE = { kind: 'setting', name: 'self_service', spec: { enabled: true } };
const REDIRECT = 'http://127.0.0.1:9/ui/'; // Never opened.
let cluster, idp;

const adminUrl = (n = cluster.nodes[0]) => `http://127.0.0.1:${n.admin}`;
async function api(token, where, body, n) {
  const r = await fetch(`${adminUrl(n)}/admin/v1/${where}`, { method: body ? 'POST' : 'GET', headers: { authorization: `Bearer ${token}` }, body: JSON.stringify(body) });
  return { ...await r.json(), http: r.status };
}
function isRefused(r, http, why) {
  assert.equal(r.http, http, JSON.stringify(r));
  assert.match(r.error.message, why);
}

class Person {
  browser = new Browser(REDIRECT);

  static async named(name, groups = ['dev']) {
    idp.groups[name] = groups;
    const p = Object.assign(new Person(), { name, budget: `brake/${name}@corp.example` });
    return Object.assign(p, await api('', 'oidc', await p.authorize()));
  }

  // Goes through the identity provider's pages, and returns what redeems its code.
  async authorize(more = {}) {
    const verifier = crypto.randomBytes(32).toString('base64url');
    const query = new URLSearchParams({ response_type: 'code', client_id: 'quorate', redirect_uri: REDIRECT, scope: 'openid email groups',
      code_challenge_method: 'S256', code_challenge: sha256(verifier, 'base64url'), ...more });
    let page = await this.browser.open(`${idp.issuer}/auth?${query}`);
    while (!page.url.href.startsWith(REDIRECT)) page = await this.browser.submit(page, { login: this.name, password: 'password' });
    return { code: page.url.searchParams.get('code'), verifier, redirect_uri: REDIRECT };
  }

  begin(limit) { return api(this.token, 'self/approvals', { budget: this.budget, limit }); }
  confirm(proof, n) { return api(this.token, 'self/approvals/confirm', proof, n); }
  async limit(n) { return (await api(this.token, 'self', undefined, n)).budgets.find((b) => b.name === this.budget).limit; }

  async prove(limit, params = { prompt: 'login', max_age: 0 }, who = this) {
    const { challenge, nonce, error } = await this.begin(limit);
    assert.equal(error, undefined);
    return { challenge, ...await who.authorize({ nonce, ...params }) };
  }

  // Calls a model until a budget is exhausted. Returns the number of responses, and the refusal.
  async spend() {
    let served = 0;
    await cluster.caughtUp();
    const { message } = await cluster.until('a budget is exhausted', async () => {
      const { error } = JSON.parse((await chat(cluster.nodes[0], this.token, 'p/m')).text);
      if (!error) served++;
      return error?.code === 'budget_exceeded' && error;
    });
    return { served, message };
  }
}

const cases = {
  async 'steps end at the maximum, and are audited'() {
    const ann = await Person.named('ann'), first = await ann.spend();
    assert.equal(first.served, 1);
    assert.ok(first.message.includes(`open ${adminUrl()}/ui/#/approve/brake%2Fann%40corp.example in a browser and log in.`), first.message);
    isRefused(await ann.begin('4'), 409, /limit has changed/);
    for (const [limit, granted, node] of [['3', 2, cluster.nodes[0]], ['4', 1, cluster.nodes.at(-1)]]) {
      const step = await ann.confirm(await ann.prove(limit), node);
      assert.deepEqual([step.http, step.granted, step.self_approved], [200, String(granted), true]);
      await cluster.until('the node has the step', async () => (await chat(cluster.nodes[0], ann.token, 'p/m')).status === 200);
      assert.equal((await ann.spend()).served, granted - 1);
    }
    assert.match((await ann.spend()).message, /^(?!.*#\/approve).*budget ask/);
    isRefused(await ann.begin('6'), 409, /the most that you can approve/);
    const steps = (await cluster.admin('GET', 'audit')).changes.filter((c) => c.what === 'self_approve');
    assert.deepEqual(steps.map((c) => [c.who, c.after.budget, c.after.granted]), ['2', '1'].map((n) => ['ann@corp.example', ann.budget, n]));
  },

  async 'a brake warns of a key without a user'() {
    await cluster.apply({ kind: 'org', name: 'labs', spec: {} }, { kind: 'team', name: 'lab', spec: { org: 'labs' } });
    const matches = [{ team: 'lab' }, { org: 'labs' }];
    const warnings = async (match) => (await cluster.apply({ kind: 'budget', name: 'lab', spec: { ...BRAKE, match } })).warnings.join();
    for (const more of [{ pin: { user: 'yan' } }, { oidc_group: 'lab' }, { disabled: true }]) await cluster.key({ team: 'lab', ...more });
    assert.equal((await api((await cluster.key({ team: 'lab', user: 'yan' })).secret, 'self/keys', {})).http, 201);
    for (const match of matches) assert.doesNotMatch(await warnings(match), /evade/);
    await cluster.key({ team: 'lab', name: 'shared' });
    for (const match of matches) assert.match(await warnings(match), /such as shared, can evade it/);
  },

  async 'a refusal asks for one step if that admits the request'() {
    await cluster.apply({ kind: 'team', name: 'small', spec: {} },
      { kind: 'model', name: 'p/dear', spec: { input_usd_per_mtok: 1, output_usd_per_mtok: 400, max_input_tokens: 8000, max_output_tokens: 4000 } },
      { kind: 'budget', name: 'small', spec: { ...BRAKE, match: { team: 'small' }, unit: 'usd', clamp: true, limit: 0.01, self_approve: 0.25 } });
    const { secret } = await cluster.key({ team: 'small', user: 'xia@corp.example' });
    const { text } = await chat(cluster.nodes[0], secret, 'p/dear');
    assert.match(text, /^(?!.*Ask your operator).*#\/approve.*budget ask small\/xia@corp.example 0\.25 /);
  },

  async 'a limit of 0 offers no step, and is warned of'() {
    const { warnings } = await cluster.apply({ kind: 'team', name: 'stopped', spec: {} },
      { kind: 'budget', name: 'stopped', spec: { ...BRAKE, match: { team: 'stopped' }, limit: 0 } });
    const { secret } = await cluster.key({ team: 'stopped', user: 'zoe@corp.example' });
    assert.match((await chat(cluster.nodes[0], secret, 'p/m')).text, /^(?!.*(#\/approve|budget ask)).*budget override/);
    assert.match(warnings.join(), /a limit of 0 also stops self_approve/);
  },

  async 'steps come on top of a new limit'() {
    const limitAt = async (limit) => {
      await cluster.apply({ kind: 'budget', name: 'brake', spec: { ...BRAKE, limit } });
      return (await cluster.admin('GET', 'budgets/brake%2Fann@corp.example/status')).limit;
    };
    assert.deepEqual([await limitAt(100), await limitAt(1)], ['103', '4']);
    await cluster.caughtUp();
  },

  async 'other budgets still hold'() {
    const bob = await Person.named('bob');
    await cluster.apply({ kind: 'budget', name: 'cap', spec: { match: { user: 'bob@corp.example' }, unit: 'requests', limit: 2, window: BRAKE.window } });
    assert.equal((await bob.confirm(await bob.prove('3'))).http, 200);
    const { served, message } = await bob.spend();
    assert.equal(served, 2);
    assert.match(message, /^(?!.*#\/approve)Your budget .*; to ask for more, open \S+#\/me .* The budget cap /);
    isRefused(await api(bob.token, 'self/approvals', { budget: 'cap', limit: '4' }), 409, /Only an admin/);
    isRefused(await api(bob.token, 'self/approvals', { budget: 'brake/ann@corp.example', limit: '3' }), 404, /applies to you/);
  },

  async 'a stream that is cut off has the link too'() {
    const { token } = await Person.named('hal');
    await cluster.apply({ kind: 'provider', name: 'exact', spec: { dialect: 'sim', cancel: 'exact' } },
      { kind: 'budget', name: 'small', spec: { ...BRAKE, match: { user: 'hal@corp.example' }, each: undefined, unit: 'usd', limit: 0.005 } });
    const headers = { 'authorization': `Bearer ${token}`, 'x-quorate-metadata': '{"sim_output_tokens":"4000","sim_chunks":"400","sim_chunk_ms":"2"}' };
    let text = '';
    await new Promise((ok, fail) => { // The stream is aborted, and fetch() might drop its last event.
      request(`${cluster.gatewayUrl(cluster.nodes[0])}/v1/chat/completions`, { method: 'POST', headers }, (r) => r.on('data', (d) => { text += d; }).on('close', ok))
        .on('error', fail).end(JSON.stringify({ model: 'exact/lorem', max_tokens: 4096, stream: true, messages: [{ role: 'user', content: 'x' }] }));
    });
    assert.match(text, /was cut off.*#\/approve\/small /);
  },

  async 'an agent can ask, but no credential of its user approves'() {
    const cy = await Person.named('cy'), cli = await logIn('cy'), renewed = await refresh(cli);
    const personal = await api(cy.token, 'self/keys', {}), issued = await cluster.key({ team: 'a', user: 'cy@corp.example' });
    const session = await api('', 'oidc', { refresh_token: cy.refresh_token });
    await cluster.caughtUp();
    const created = await keys(cluster.nodes[0], renewed.access_token, 'POST', '', { amount: '1' }), child = created.body.key;
    assert.ok(child, JSON.stringify(created.body));
    const file = path.join(cluster.dir, 'cy.key');
    fs.writeFileSync(file, personal.secret, { mode: 0o600 });
    const { out: said } = await cluster.ctlOffline('budget', 'ask', cy.budget, '2', '--reason', 'A long task', '--token-file', file, '--endpoint', adminUrl());
    assert.match(said, /^link +http\S+\/ui\/#\/approve\/brake%2Fcy%40corp.example$/m);
    const [, id] = /^id +(\d+)/m.exec(said), proof = await cy.prove('3');

    const others = [cli.access_token, renewed.access_token, renewed.refresh_token, child, personal.secret, issued.secret, session.refresh_token];
    for (const [i, secret] of [...others, cy.token, session.token].entries()) {
      assert.ok(secret, `credential ${i}`);
      const tries = [api(secret, `budget_requests/${id}/approve`, {}), api(secret, 'self/approvals/confirm', { ...proof, code: secret }), cy.confirm({ ...proof, code: secret })];
      if (others.includes(secret)) tries.push(api(secret, 'self/approvals/confirm', proof));
      for (const r of await Promise.all(tries)) assert.ok([401, 403].includes(r.http), `credential ${i}: ${JSON.stringify(r)}`);
    }
    assert.equal((await api('', 'oidc', { refresh_token: renewed.refresh_token })).http, 401);
    isRefused(await cy.confirm({ ...proof, refresh_token: session.refresh_token }), 400, /refresh_token/);
    assert.equal(await cy.limit(), '1');
    const step = await cy.confirm(proof);
    assert.deepEqual([step.id, step.status, step.reason, await cy.limit()], [id, 'approved', 'A long task', '3']);
  },

  async 'neither do the login and the personal key of an admin'() {
    const boss = await Person.named('boss', ['dev', 'platform']), cli = await logIn('boss'), { secret } = await api(boss.token, 'self/keys', {});
    const { id } = await api(secret, 'self/budget_requests', { budget: boss.budget, amount: '2', reason: 'More' });
    for (const where of [`budget_requests/${id}/approve`, 'self/approvals', 'tokens']) {
      assert.deepEqual([(await api(cli.access_token, where, {})).http, (await api(secret, where, {})).http], [401, 403], where);
    }
  },

  async 'the login must be new, for this step, and by the same person'() {
    const dee = await Person.named('dee'), other = await Person.named('other');
    const session = await idp.provider.Session.find(dee.browser.cookies.get(new URL(idp.issuer).port).get('_session').split('=')[1]);
    session.loginTs -= 900;
    await session.persist();
    isRefused(await dee.confirm(await dee.prove('3', { max_age: 86400 })), 403, /reused an earlier login/);
    isRefused(await dee.confirm(await dee.prove('3', {})), 403, /auth_time/);
    isRefused(await dee.confirm(await dee.prove('3', { max_age: 0, nonce: 'another' })), 403, /not started for this approval/);
    isRefused(await dee.confirm(await dee.prove('3', undefined, other)), 403, /another person's/);
    isRefused(await dee.confirm(await other.prove('3', undefined, dee)), 403, /did not begin/);
    isRefused(await dee.confirm({ ...await dee.prove('3'), challenge: 'x' }), 403, /did not begin/);
    idp.failure = [503, 'temporarily_unavailable'];
    isRefused(await dee.confirm(await dee.prove('3')).finally(() => { idp.failure = null; }), 503, /cannot be checked/);
    assert.equal(await dee.limit(), '1');
  },

  async 'several logins for one step grant it once'() {
    const eve = await Person.named('eve'), proofs = [await eve.prove('3'), await eve.prove('3'), await eve.prove('3')];
    const results = await Promise.all(proofs.map((proof, i) => eve.confirm(proof, cluster.nodes[i])));
    assert.deepEqual(results.map((r) => r.http).sort(), [200, 409, 409]);
    assert.equal((await eve.confirm(proofs[0])).http, 403);
    assert.equal(await eve.limit(), '3');
  },

  async 'a person follows the link in a browser'(t) {
    if (browserMissing) return t.skip(browserMissing);
    await cluster.apply({ kind: 'team', name: 'b', spec: {} }, { kind: 'key', name: 'ops', spec: { team: 'b', oidc_group: 'ops' } });
    await cluster.ctl('budget', 'create', 'agents', '--team', 'b', '--each', 'user', '--budget', '0.000001usd/once', '--self-approve', '20', '--self-approve-max', '30usd');
    const fay = Object.assign(await Person.named('fay', ['ops']), { budget: 'agents/fay@corp.example' }), p = await Page.open(t, adminUrl());
    await p.tab.route((url) => url.hostname !== '127.0.0.1', (route) => route.fulfill({ contentType: 'text/css', body: '' })); // The provider's pages load a font.
    const signIn = async () => {
      await p.tab.locator('[name=login]').fill('fay');
      await p.tab.locator('[name=password]').fill('password');
      await p.press('Sign-in');
    };
    const look = async (name) => {
      p.wrong = p.wrong.filter((line) => !line.includes('404')); // The provider has no icon.
      await p.isUsable(name);
      await p.shot(name);
    };
    await p.tab.goto(/http\S+/.exec((await fay.spend()).message)[0]);
    await p.tab.getByRole('button', { name: 'Log in at' }).click();
    await signIn();
    await p.press('Continue');
    await p.sees('Next limit');
    await look('brake');
    await p.press('Log in and approve $20.00');
    await p.tab.getByText('Cancel').click();
    await p.sees('The identity provider rejected the login');
    await p.tab.getByRole('button', { name: 'Log in and approve $20.00' }).evaluate(async (button) => { await button.click(); button.click(); });
    await signIn();
    await p.sees('You approved $20.00 more');
    await p.sees('self-approved by fay@corp.example');
    await look('brake-approved');
    await cluster.until('requests are served', async () => (await chat(cluster.nodes[0], fay.token, 'p/m')).status === 200);
    await p.tab.reload();
    await p.press('Log in and approve $10.00');
    await signIn();
    await p.sees('the most that you can approve');
    await look('brake-maximum');
    return assert.equal(await fay.limit(), '30.000001');
  },

  async 'a step is granted once although the leader is killed'() {
    const gus = await Person.named('gus'), leader = await cluster.leader(), n = cluster.servers().find((x) => x !== leader);
    const proofs = [await gus.prove('3'), await gus.prove('3')], redeemed = new Promise((ok) => { idp.provider.once('grant.success', ok); });
    const first = gus.confirm(proofs[0], n);
    await redeemed;
    await cluster.kill(leader);
    assert.ok([200, 503, 504].includes((await first).http));
    cluster.run(leader);
    await cluster.ready();
    await gus.confirm(proofs[1], n);
    await cluster.until('the step is granted', async () => await gus.limit(n) !== '1' || (await gus.confirm(await gus.prove('3'), n)).http === 200);
    assert.equal(await cluster.until('the limit can be read', () => gus.limit(n)), '3');
  },
};

test('a brake', async (t) => {
  const started = await loginCluster(t, async (url) => ({ ...(idp = await identityProvider(t, url, {})).config(), admin_group: 'platform' }), { preset: 'lan' });
  ({ cluster } = started);
  idp.provider.Client.prototype.redirectUriAllowed = (uri) => new URL(uri).hostname === '127.0.0.1'; // The dashboards' ports were not known.
  await teamKey(cluster);
  const { warnings } = await cluster.apply({ kind: 'budget', name: 'brake', spec: BRAKE });
  assert.match(warnings.join(), /self_approve.*self_service/);
  await cluster.apply(SELF_SERVICE, { kind: 'key', name: 'dev', spec: { team: 'a', oidc_group: 'dev', can: ['delegate'] } });
  await useIssuer(t, started);
  for (const [name, run] of Object.entries(cases)) await t.test(name, run);
});

test('an issuer that backdates iat hides no old login', async (t) => {
  const claims = { sub: 'ann', email: 'ann@corp.example' }, { config } = await refreshingProvider(t, { now: () => Date.now() - 300000 }, claims);
  const c = cluster = await Cluster.start({ nodes: 1, more: `public_url: http://0.0.0.0:8080\noidc: ${JSON.stringify({ ...config, login: undefined })}` });
  t.after(() => c.stop());
  await teamKey(c);
  const { warnings } = await c.apply(SELF_SERVICE, { kind: 'budget', name: 'own', spec: { ...BRAKE, each: undefined, match: { user: claims.email } } });
  assert.match(warnings.join(), /set advertise\.admin/);
  const code = { code: 'c', verifier: 'v', redirect_uri: REDIRECT }, { token } = await api('', 'oidc', code), before = Date.now() / 1000;
  const { challenge, nonce } = await api(token, 'self/approvals', { budget: 'own', limit: '3' });
  for (const [at, status] of [[before - 120, 403], [Date.now() / 1000, 200]]) {
    Object.assign(claims, { nonce, auth_time: at });
    assert.equal((await api(token, 'self/approvals/confirm', { challenge, ...code })).http, status);
  }
});

test('without single sign-on, only an admin can raise it', async (t) => {
  const c = cluster = await Cluster.start({ nodes: 1 });
  t.after(() => c.stop());
  await teamKey(c);
  const apply = (more) => c.apply(SELF_SERVICE, { kind: 'budget', name: 'brake', spec: { ...BRAKE, ...more } });
  for (const [more, why] of [[{ self_approve_max: undefined }, /self_approve_max: expected the most/], [{ self_approve_max: 1 }, /at least self_approve/],
    [{ self_approve: undefined }, /only with self_approve/], [{ self_approve: 0 }, /above 0/], [{ each: undefined }, /one person's/],
    [{ each: 'session' }, /one person's/], [{ mode: 'soft' }, /only for mode hard/]]) await assert.rejects(apply(more), why);
  assert.match((await c.apply({ kind: 'budget', name: 'brake', spec: BRAKE })).warnings.join(), /self_service, and .*single sign-on/);
  assert.match((await apply({ limit: 0 })).warnings.join(), /self_approve.*single sign-on/);
  const { secret } = await c.key({ team: 'a', user: 'ann@corp.example' }), budget = 'brake/ann@corp.example';
  assert.match((await chat(c.nodes[0], secret, 'sim/echo')).text, /^(?!.*(#\/approve|budget ask)).*budget override/);
  for (const token of [secret, c.token]) isRefused(await api(token, 'self/approvals', { budget, limit: '2' }), 403, /single sign-on/);
  const asked = await api(secret, 'self/budget_requests', { budget, amount: '2', reason: 'More' });
  assert.equal(asked.approval_url, undefined);
  await assert.rejects(c.admin('POST', `budget_requests/${asked.id}/approve`, {}), /a limit or override of 0 stops it/);
  await apply({});
  assert.equal((await c.admin('POST', `budget_requests/${asked.id}/approve`, {})).granted, '2');
  await c.until('a refusal says how to ask', async () => /^(?!.*#\/approve).*budget ask/.test((await chat(c.nodes[0], secret, 'sim/echo')).text));
});
