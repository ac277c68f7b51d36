// A person has one id under all their tokens, and their names can change hands.
import assert from 'node:assert/strict';
import test from 'node:test';
import { People } from '../lib/people.mjs';

let w;
const entryOf = async (user) => (await w.audit()).findLast((e) => e.name === user.id);
const accepted = (secrets) => Promise.all(secrets.map((s) => w.accepts(s)));
const leave = async (...users) => {
  await w.later();
  for (const user of users) await w.provision((scim) => scim.setActive(user, false));
};
const offboarding = async (t, spec) => {
  await w.cluster.apply({ kind: 'setting', name: 'offboarding', spec });
  await w.cluster.caughtUp();
  t.after(async () => { await w.cluster.admin('DELETE', 'settings/offboarding'); await w.cluster.caughtUp(); });
};

const cases = {
  async 'a deactivation ends every form of token, and the personal keys that it has created'() {
    const forms = [ // The issuer, the claims, and the provisioned user.
      ['home', { email: 'F0@corp.example' }, 'f0@corp.example'],
      ['second', { email: 'f1@corp.example' }, 'f1@corp.example'],
      ['second', { upn: 'f2@corp.example' }, 'f2@corp.example'],
      ['second', { unique_name: 'f3@corp.example' }, 'f3@corp.example'],
      ['second', { preferred_username: 'f4' }, 'F4'],
      ['home', { preferred_username: 'f5' }, 'f5'],
      ['home', { preferred_username: 'f6@corp.example', email: 'private@mail.example' }, 'f6@corp.example'],
      ['home', { preferred_username: 'other', email: 'f7@corp.example', email_verified: false }, 'f7@corp.example'],
      ['home', { email: 'Émile@corp.example' }, 'émile@corp.example'],
      ['home', { email: 'жанна@corp.example' }, 'Жанна@corp.example'],
      ['home', { sub: 'f10@corp.example' }, 'f10@corp.example'],
      ['home', { sub: 'id-11' }, 'f11', { externalId: 'id-11' }],
      ['second', { sub: 'id-12' }, 'f12', { externalId: 'id-12' }],
      ['second', { oid: 'id-13' }, 'f13', { externalId: 'id-13' }],
      ['home', { sub: 'login@other.example', cid: 'app', uid: 'id-14' }, 'f14', { externalId: 'id-14' }],
      ['home', { email: 'f15@corp.example' }, 'f15', { emails: [{ value: 'x15@corp.example' }, { value: 'f15@corp.example' }] }],
    ];
    const sign = () => Promise.all(forms.map(([issuer, claims], i) => w[issuer].sign({ sub: `form-${i}`, ...claims })));
    const tokens = await sign(), users = [], keys = [], bystander = await w.second.sign({ sub: 'form-0x', upn: 'stays@corp.example' });
    for (const [i, [, , name, more]] of forms.entries()) { // Half of them log in before they are provisioned.
      if (i % 2) keys[i] = await w.personalKey(tokens[i]);
      users[i] = await w.provision((scim) => scim.create(name, more));
      keys[i] ??= await w.personalKey(tokens[i]);
    }
    assert.ok((await accepted([...tokens, ...keys, bystander])).every(Boolean));
    await leave(...users);
    for (const secrets of [tokens, keys, await sign()]) assert.deepEqual(await accepted(secrets), forms.map(() => false));
    assert.ok(await w.accepts(bystander));
    const entries = await w.audit();
    for (const user of users) {
      const { before, after } = entries.findLast((e) => e.name === user.id);
      assert.deepEqual([before, Object.keys(after)], [{ personal_keys: 1 }, ['locked_out', 'issued_keys']], user.userName);
    }
    for (const user of users) await w.provision((scim) => scim.setActive(user, true));
    assert.deepEqual(await accepted(await sign()), forms.map(() => true));
    assert.deepEqual(await accepted(tokens), forms.map(() => false));
    const again = await sign();
    await w.later();
    for (const user of users) await w.cluster.admin('DELETE', `logins/${encodeURIComponent(user.userName)}`);
    await w.cluster.caughtUp();
    assert.deepEqual(await accepted([...again, bystander]), [...forms.map(() => false), true], 'an admin ends the same forms');
  },

  async 'the next holder of an address inherits nothing, and the leaver stays out'() {
    const name = 'pat@corp.example', claims = { sub: 'pat-1', email: name }, token = await w.home.sign(claims);
    const first = await w.provision((scim) => scim.create(name, { externalId: 'object-1' }));
    await w.cluster.apply({ kind: 'user', name, spec: { team: 'a' } });
    const issued = await w.cluster.key({ name: 'pat-app', team: 'a', user: name });
    await w.cluster.caughtUp();
    await w.mcpLogin(token, 'pat-by-sso', claims);
    await w.mcpLogin(issued.secret, 'pat-by-key');
    assert.deepEqual((await w.cluster.admin('GET', `mcp-logins?user=${name}`)).items.map((l) => l.created_by), ['key pat-app', name]);
    const seen = async (secret) => [(await w.admin(secret, 'POST', 'query', {})).items.length, (await w.admin(secret, 'GET', 'usage')).rows.length];
    assert.equal((await w.chat(token)).code, 200);
    await w.cluster.until('the request is stored', async () => (await seen(token)).every((n) => n > 0));
    const { person } = await w.admin(token, 'GET', 'self');

    await leave(first);
    assert.deepEqual((await entryOf(first)).before, { mcp_logins: 2, disabled_keys: 1 });
    for (const account of ['pat-by-sso', 'pat-by-key']) await w.cluster.until(`${account} is revoked`, async () => !await w.mcpGrantLives(account));
    await w.provision((scim) => scim.call('DELETE', `Users/${first.id}`));
    await w.provision((scim) => scim.create(name, { externalId: 'object-2' }));
    const next = await w.home.sign({ sub: 'pat-2', email: name }), self = await w.admin(next, 'GET', 'self');
    assert.deepEqual([self.user, self.keys.map((k) => k.id), await seen(next)], [name, ['sso'], [0, 0]]);
    assert.ok(self.person > 0 && self.person !== person);
    assert.equal((await w.chat(next)).code, 200);
    await w.cluster.until('their own request is shown', async () => (await seen(next))[0] === 1);
    assert.equal((await w.mcpAccount(next)).data.code, 'login_required');
    assert.deepEqual(await accepted([token, await w.home.sign(claims), issued.secret]), [false, false, false]);

    // If an admin enables the leaver's key, it does not speak for the new holder.
    await w.cluster.admin('PATCH', 'keys/pat-app', { disabled: false });
    const own = await w.cluster.key({ team: 'a', user: name });
    await w.cluster.caughtUp();
    await w.mcpLogin(own.secret, 'next-by-key');
    assert.equal(await w.mcpAccount(own.secret), 'next-by-key');
    assert.notEqual(await w.mcpAccount(issued.secret), 'next-by-key');
    assert.match((await w.admin(issued.secret, 'GET', 'self')).error.message, /earlier holder/);
    await w.cluster.admin('POST', 'keys/pat-app/rotate', {});
    await w.cluster.caughtUp();
    assert.notEqual(await w.mcpAccount(issued.secret), 'next-by-key', 'nor during the overlap of a rotation');
  },

  async 'a rehired person gets in under a new subject, and the old one does not'() {
    const name = 'ray@corp.example', sign = (sub) => w.home.sign({ sub, email: name, email_verified: true });
    const first = await w.provision((scim) => scim.create(name, { externalId: 'okta-1' }));
    assert.ok(await w.accepts(await sign('okta-1')));
    await w.provision((scim) => scim.call('DELETE', `Users/${first.id}`));
    await w.provision((scim) => scim.create(name, { externalId: 'okta-2' }));
    assert.deepEqual([await w.nameOf(await sign('okta-2')), await w.accepts(await sign('okta-1'))], [name, false]);
  },

  async 'without SCIM, an address that its holder has given up changes hands'() {
    const sign = (sub, email) => w.home.sign({ sub, email }), key = await w.personalKey(await sign('una-1', 'una@corp.example'));
    await w.later();
    const renamed = await sign('una-1', 'una.new@corp.example');
    assert.deepEqual(await accepted([renamed, key]), [true, true]);
    const next = await sign('una-2', 'una@corp.example');
    await w.agentLogin({ sub: 'una-2', email: 'una@corp.example' });
    assert.ok(await w.accepts(next));
    await w.cluster.caughtUp();
    assert.deepEqual([await w.nameOf(next), await accepted([renamed, key])], ['una@corp.example', [true, false]]);
    const { what, name, before } = (await w.audit()).findLast((e) => e.what === 'reassign');
    assert.deepEqual([what, name, before], ['reassign', 'una@corp.example', { personal_keys: 1 }]);
  },

  async 'an unverified claim grants nothing, and ends nobody else'() {
    const victim = await w.home.sign({ sub: 'vic-1', preferred_username: 'vic' }), key = await w.personalKey(victim);
    const impostor = await w.home.sign({ sub: 'imp-1', preferred_username: 'vic' });
    const self = await w.admin(impostor, 'GET', 'self');
    assert.deepEqual([self.user, self.aliases, self.keys.map((k) => k.id)], ['imp-1@127.0.0.1', [], ['sso']]);
    await w.cluster.caughtUp();
    await w.cluster.admin('DELETE', 'logins/imp-1@127.0.0.1');
    await w.cluster.caughtUp();
    assert.deepEqual(await accepted([impostor, victim, key]), [false, true, true]);
  },

  async 'a leaver does not get back in by choosing the name of a new user'() {
    const sign = (name) => w.second.sign({ sub: 'kit-1', preferred_username: name }), user = await w.provision((scim) => scim.create('kit'));
    assert.ok(await w.accepts(await sign('kit')));
    await w.cluster.caughtUp();
    await w.provision((scim) => scim.call('DELETE', `Users/${user.id}`));
    await w.provision((scim) => scim.create('newcomer'));
    assert.equal(await w.accepts(await sign('newcomer')), false);
    await w.provision((scim) => scim.create('kit'));
    assert.ok(await w.accepts(await sign('kit')), 'they have been rehired');
  },

  async 'parallel deactivations revoke every MCP login'() {
    const users = [];
    for (let i = 0; i < 4; i++) {
      users.push(await w.provision((scim) => scim.create(`many-${i}`)));
      await w.mcpLogin(await w.created(w.cluster.key({ team: 'a', pin: { user: `many-${i}` } }), 'secret'), `many-${i}`);
    }
    await Promise.all(users.map((user) => w.scim.setActive(user, false)));
    for (const { userName } of users) await w.cluster.until(`${userName} is revoked`, async () => !await w.mcpGrantLives(userName));
  },

  async 'credentials name their creator, and offboarding lists those that stay'(t) {
    const create = async (name) => {
      const login = await w.home.sign({ sub: name, email: `${name}@corp.example`, groups: ['platform'] });
      const token = (by, body) => w.created(w.admin(by, 'POST', 'tokens', body), 'secret'), key = (by, body) => w.created(w.admin(by, 'POST', 'keys', { team: 'a', ...body }), 'secret');
      const scripts = await token(login, { name: `${name}-scripts` });
      await token(login, { name: `${name}-scim`, role: 'scim' });
      return { own: await token(w.cluster.token, { name: `${name}-own`, for: `${name}@corp.example` }),
        rest: [scripts, await token(scripts, { name: `${name}-second` }), await key(scripts, { name: `${name}-app` }), await key(w.cluster.token, { name: `${name}-issued`, pin: { user: `${name}@corp.example` } })],
        group: await key(login, { name: `${name}-group`, oidc_group: name }) };
    };
    const [ada, bea, cal] = [await create('ada'), await create('bea'), await create('cal')];
    const tokens = (await w.cluster.admin('GET', 'tokens')).items.filter((x) => x.name.startsWith('ada'));
    assert.deepEqual(tokens.map((x) => [x.name, x.created_by, x.for]), [['ada-own', 'admin', 'ada@corp.example'], ['ada-scim', 'ada@corp.example', undefined],
      ['ada-scripts', 'ada@corp.example', undefined], ['ada-second', 'ada-scripts', undefined]]);
    assert.match((await w.cluster.ctl('key', 'list')).out, /^ada-app .* ada-scripts +active /m);
    const staying = (name) => ({ issued_keys: [], disabled_keys: [`${name}-issued`], created_keys: [`${name}-app`, `${name}-group`], created_tokens: ['scim', 'scripts', 'second'].map((x) => `${name}-${x}`) });

    const user = await w.provision((scim) => scim.create('ada@corp.example', { active: false })), entry = await entryOf(user);
    assert.deepEqual([entry.before, entry.after], [{ tokens: 1, disabled_keys: 1 }, { locked_out: 'ada@corp.example', ...staying('ada') }]);
    assert.deepEqual(await w.cluster.admin('DELETE', 'logins/bea@corp.example'), { name: 'bea@corp.example', ended: { tokens: 1, disabled_keys: 1 }, ...staying('bea') });
    for (const { own, rest, group } of [ada, bea]) assert.deepEqual(await accepted([own, ...rest, group]), [false, true, true, true, false, true]);
    assert.match((await w.cluster.ctl('token', 'delete', 'bea-scripts')).err, /key revoke bea-app[^]*token delete bea-second/);
    const dee = await w.home.sign({ sub: 'dee', email: 'dee@corp.example', groups: ['platform'] });
    await w.created(w.admin(dee, 'POST', 'keys', { team: 'a', name: 'dee-app' }), 'secret');
    const { err } = await w.cluster.ctl('token', 'delete', 'dee@corp.example');
    assert.deepEqual([/key revoke dee-app/.test(err), /check the spelling/.test(err)], [true, false], err);

    await offboarding(t, { revoke_all: true });
    assert.deepEqual(await w.cluster.admin('DELETE', 'logins/cal@corp.example'),
      { name: 'cal@corp.example', ended: { tokens: 3, keys: 2 }, issued_keys: [], created_keys: ['cal-group'], created_tokens: ['cal-scim'] });
    assert.deepEqual(await accepted([cal.own, ...cal.rest, cal.group]), [false, false, false, false, false, true]);
  },

  async 'a user whom no login has matched is reported as that'() {
    const user = await w.provision((scim) => scim.create('0017@hr.example')), token = await w.home.sign({ sub: 'nia', email: '0nia@corp.example' });
    assert.ok(await w.accepts(token));
    await w.cluster.caughtUp();
    const { out } = await w.cluster.ctl('doctor');
    assert.match(out, /No login has matched these provisioned users: .*0017@hr\.example/);
    assert.match(out, /unprovisioned logins: 0nia@corp\.example/);
    await leave(user);
    assert.deepEqual([(await entryOf(user)).after, await w.accepts(token)], [{ never_matched: '0017@hr.example', issued_keys: [] }, true]);
    await w.provision((scim) => scim.create('0nia@corp.example'));
    const later = (await w.cluster.ctl('doctor')).out;
    assert.match(later, /deactivated users: .*0017@hr\.example/);
    assert.doesNotMatch(later, /0nia/);
  },

  async 'a setting refuses people who were never provisioned'(t) {
    const claims = { sub: 'ned', email: 'ned@corp.example' }, token = await w.home.sign(claims);
    const secrets = [token, await w.personalKey(token), (await w.agentLogin(claims)).access_token];
    const pretender = await w.second.sign({ sub: 'not-ned', upn: 'ned@corp.example' });
    await offboarding(t, { require_provisioning: true });
    assert.deepEqual(await accepted(secrets), [false, false, false]);
    assert.match((await w.admin(token, 'GET', 'whoami')).error.message, /has not provisioned/);
    await w.provision((scim) => scim.create('ned@corp.example'));
    assert.deepEqual(await accepted([...secrets, pretender]), [true, true, true, false]);
  },
};

test('people', { timeout: 480000 }, async (t) => {
  w = await People.start(t);
  for (const [name, run] of Object.entries(cases)) await t.test(name, run);
});
