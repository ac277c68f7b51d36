// The real Claude Code and Codex log in to the gateway, with a real Keycloak behind it. Each request goes to another node.
//
// AGENT_CELLS=PATTERN runs only the cases whose names match.
import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { pipeline } from 'node:stream';
import test from 'node:test';
import tls from 'node:tls';
import { agentsMissing, Computer } from '../lib/agents/computer.mjs';
import { metric, teamKey } from '../lib/chat.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { loginCluster } from '../lib/idp.mjs';
import { refusals, useIssuer } from '../lib/issuer.mjs';
import { keycloakMissing, mapper, startKeycloak, user } from '../lib/keycloak.mjs';
import { says, tool } from '../lib/mcp-fixture.mjs';
import { mcpServer } from '../lib/mcp-server.mjs';
import { browserMissing, Page } from '../lib/page.mjs';
import { strictVendors } from '../lib/strict/vendors.mjs';

const CODEX = ['check_for_update_on_startup = false', 'analytics.enabled = false', 'feedback.enabled = false', 'features.plugins = false', 'mcp_oauth_credentials_store = "file"'];
const ESCAPE = '\x1b';
const MODEL = 'claude-sonnet-4-5';

let cluster, url, keycloak, oidc, resources, secure, vendors;

const managed = (gateway) => ({ 'etc/claude-code/managed-settings.json': { forceLoginMethod: 'gateway', forceLoginGatewayUrl: gateway } });
const total = async (name) => (await Promise.all(cluster.nodes.map((n) => metric(cluster, n, name)))).reduce((a, b) => a + b);
const audited = (name, what) => cluster.until(`the ${what} of ${name}`, async () => (await cluster.admin('GET', 'audit')).changes.findLast((c) => c.what === what && c.name === `${name}@corp.example`));
const codexProvider = (more) => ['model = "codex"', 'model_provider = "quorate"', ...CODEX, '[model_providers.quorate]', 'name = "Quorate"', `base_url = "${url}/v1"`, more].join('\n');

// The model calls the MCP tool if it has it, and reports the result.
function play({ tools, calls }) {
  const step = tools.find((t) => t.name.endsWith('step'));
  if (step && calls.length === 0) return { text: 'One step.', calls: [{ name: step.name, args: { text: 'it' } }] };
  return { text: `Finished ${/did-\w+/.exec(calls[0]?.result)?.[0] ?? 'talking'}`, calls: [] };
}

// Passes TLS through to one node. `use(node)` cuts the open connections, as the replacement of a load balancer does.
async function tlsBalancer(t) {
  const open = new Set(), cut = () => open.forEach((socket) => socket.destroy());
  let port;
  const server = net.createServer((socket) => {
    open.add(socket);
    pipeline(socket, net.connect(port, '127.0.0.1'), socket, () => open.delete(socket));
  });
  await new Promise((ok) => { server.listen(0, '127.0.0.1', ok); });
  t.after(() => { cut(); server.close(); });
  return { url: `https://localhost:${server.address().port}`, use(node) { port = node.gateway; cut(); } };
}

// Starts two nodes that serve TLS, each with its own certificate from one CA.
async function secureCluster(t) {
  const authority = await Cluster.makeAuthority();
  t.after(() => fs.rmSync(authority, { recursive: true }));
  tls.setDefaultCACertificates([fs.readFileSync(path.join(authority, 'ca.pem'), 'utf8')]);
  const c = await Cluster.start({ nodes: 2, tls: true, authority, preset: 'lan', more: `public_url: ${secure.url}\noidc: ${JSON.stringify(oidc)}` });
  t.after(() => c.stop());
  await teamKey(c);
  await c.apply(...resources);
  return c;
}

// Runs @command until a brake with @amounts stops it, and approves a step at the link that it prints. Returns its computer.
async function brakeAndRelease(t, name, amounts, command) {
  const pc = new Computer(t, name, { '.claude/settings.json': { apiKeyHelper: 'quoratectl token print', env: { ANTHROPIC_BASE_URL: url } },
    '.codex/config.toml': codexProvider('auth = { command = "quoratectl", args = ["token", "print"], timeout_ms = 30000 }') });
  await cluster.apply({ kind: 'setting', name: 'self_service', spec: { enabled: true } },
    { kind: 'budget', name, spec: { match: { user: `${name}@corp.example` }, window: { every: 'once' }, self_approve: 20, self_approve_max: 40, ...amounts } });
  await cluster.caughtUp();
  await pc.logInWithCli(url);
  const { code, text } = await pc.start(command).done;
  assert.notEqual(code, 0, text);
  const [link, dashboard] = /(http\S+)\/ui\/#\/approve\/\S+/.exec(text) ?? assert.fail(text);
  const headers = { authorization: `Bearer ${await pc.run('quoratectl token print')}` };
  assert.equal((await fetch(`${dashboard}/admin/v1/self/approvals`, { method: 'POST', headers })).status, 401);

  const p = await Page.open(t, dashboard);
  await p.tab.goto(link);
  for (const button of ['Log in at', 'Log in and approve']) {
    await p.tab.getByRole('button', { name: button }).click();
    if (button === 'Log in at') await p.tab.locator('#username').fill(name);
    await p.tab.locator('#password').fill('password');
    await p.press('Sign In');
  }
  await p.sees('You approved');
  await cluster.caughtUp();
  return pc;
}

const cases = {
  ...refusals,

  async 'Claude Code logs in, refreshes, gets its settings and logs out'(t) {
    const claude = await new Computer(t, 'ann', managed(url)).logInWithClaude(/Trust gateway/);
    await claude.sees(/Welcome to the gateway/);
    assert.equal((await audited('ann', 'login')).after.client, 'Claude Code');
    const refreshes = await total('login_refreshes_total');
    await claude.enter('hello');
    await claude.sees(/Finished talking/);
    assert.ok(await total('login_refreshes_total') > refreshes);
    await claude.enter('/usage');
    await claude.sees(/\$200 spent this month/);
    claude.press(ESCAPE);
    await claude.sees(/^(?![^]*spent this month)/);
    await claude.enter('/logout');
    assert.equal((await audited('ann', 'logout')).after.reason, 'revoked');
  },

  async 'Claude Code pins the leaf certificate, and checks it when it starts'(t) {
    const nodes = await secureCluster(t), [n1, n2] = nodes.nodes;
    const fingerprint = (n) => crypto.createHash('sha256').update(new crypto.X509Certificate(fs.readFileSync(path.join(nodes.dir, `${n.name}.pem`))).raw).digest('hex').slice(0, 16);
    const pc = new Computer(t, 'eve', managed(secure.url), { NODE_EXTRA_CA_CERTS: path.join(nodes.dir, 'ca.pem') });
    const ask = async () => (await pc.start('claude --print go').done).text;
    secure.use(n1);
    const claude = await pc.logInWithClaude(new RegExp(fingerprint(n1)));
    secure.use(n2);
    await claude.enter('hello');
    await claude.sees(/Finished talking/);
    await claude.enter('/exit');
    await claude.done;
    assert.match(await ask(), /Not signed in/, 'a certificate of the same CA and name is not enough');
    secure.use(n1);
    assert.match(await ask(), /Finished talking/, 'the login has been kept');
    secure.use(n2);
    await pc.logInWithClaude(new RegExp(`has changed[^]*${fingerprint(n2)}`));
    assert.match(await ask(), /Finished talking/);
  },

  async 'a run caps Claude Code although it has a login of its own'(t) {
    const pc = new Computer(t, 'fay', managed(url));
    await pc.logInWithClaude(/Trust gateway/);
    await pc.logInWithCli(url);
    assert.match(await pc.run(`quoratectl run --budget 2usd --model ${MODEL} -- claude --print go`), /Finished talking\s+quoratectl: claude spent 0\.\d+ of 2 USD/);
  },

  async 'Claude Code logs in to MCP, and calls a tool'(t) {
    const pc = new Computer(t, 'bob', { '.claude/settings.json': { apiKeyHelper: 'quoratectl token print', env: { ANTHROPIC_BASE_URL: url } } });
    await pc.logInWithCli(url);
    await pc.run(`claude mcp add --transport http gateway ${url}/mcp`);
    const login = pc.start('claude mcp login gateway');
    await pc.allow();
    assert.equal((await login.done).code, 0, login.text());
    // By default, it begins without the tools of a server that is slow to connect.
    assert.match(await pc.run(`CLAUDE_CODE_MCP_STARTUP_WAIT_MS=120000 claude --print go --model ${MODEL} --allowedTools mcp__gateway`), /Finished did-it/);
  },

  async 'Codex logs in to MCP, and calls a tool'(t) {
    const pc = new Computer(t, 'cy', { '.codex/config.toml': codexProvider(`auth = { command = "quoratectl", args = ["token", "print"], timeout_ms = 30000 }\n[mcp_servers.gateway]\nurl = "${url}/mcp/steps"\nrequired = true\nstartup_timeout_sec = 120`) });
    await pc.logInWithCli(url);
    const login = pc.start('codex mcp login gateway');
    await pc.allow((await login.sees(/http\S+authorize\S+resource=\S+steps/))[0]);
    assert.equal((await login.done).code, 0, login.text());
    assert.match(await pc.run('codex exec --skip-git-repo-check go'), /Finished did-it/);
  },

  async 'Claude Code loops into a brake, and continues after an approval'(t) {
    vendors.play = ({ calls }) => (calls.length < 5 ? { text: 'Again.', calls: [{ name: 'Bash', args: { command: 'true' } }] } : { text: 'Finished looping', calls: [] });
    t.after(() => { vendors.play = play; });
    const command = `claude --print go --model ${MODEL} --allowedTools 'Bash(true)'`;
    const pc = await brakeAndRelease(t, 'gil', { unit: 'requests', limit: 3 }, command);
    assert.match(await pc.run(`${command} --continue`), /Finished looping/);
  },

  async 'Codex and a run stop at a brake in dollars, and work after an approval'(t) {
    for (const [name, command] of [['hal', 'codex exec --skip-git-repo-check go'], ['ida', `quoratectl run --budget 2usd --model ${MODEL} -- claude --print go`]]) {
      const pc = await brakeAndRelease(t, name, { unit: 'usd', limit: 0.0001, clamp: true }, command);
      assert.match(await pc.run(command), /Finished talking/);
    }
  },

  async 'someone who is disabled at Keycloak cannot refresh'(t) {
    const pc = new Computer(t, 'dee');
    await pc.logInWithCli(url);
    await pc.run('quoratectl token print --force');
    const { access_token: token } = await keycloak.token({ grant_type: 'client_credentials', client_id: 'manager', client_secret: 'manager' });
    const r = await fetch(`${keycloak.issuer.replace('/realms/', '/admin/realms/')}/users/dee`, { method: 'PUT', body: '{"enabled":false}',
      headers: { 'authorization': `Bearer ${token}`, 'content-type': 'application/json' } });
    assert.equal(r.status, 204);
    assert.match((await pc.start('quoratectl token print --force').done).text, /This login has ended/);
    assert.equal((await audited('dee', 'logout')).after.reason, 'refused');
  },
};

test('real agents log in', { skip: keycloakMissing || agentsMissing || browserMissing, timeout: 1400000 }, async (t) => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-login-'));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  fs.writeFileSync(path.join(dir, 'secret'), 'secret');
  fs.writeFileSync(path.join(dir, 'settings.json'), JSON.stringify({ model: MODEL, companyAnnouncements: ['Welcome to the gateway'] }));
  secure = await tlsBalancer(t);
  ({ cluster, url } = await loginCluster(t, async (front) => {
    ({ staff: keycloak } = await startKeycloak(t, [{ realm: 'staff', revokeRefreshToken: true, groups: [{ name: 'dev' }],
      clients: [{ clientId: 'manager', secret: 'manager', serviceAccountsEnabled: true }, { clientId: 'quorate', secret: 'secret', redirectUris: [...[front, secure.url].map((base) => `${base}/oauth/callback`), 'http://127.0.0.1/ui/'],
        protocolMappers: [mapper('group-membership', { 'claim.name': 'groups', 'full.path': 'false', 'id.token.claim': 'true' })] }],
      users: [...['ann', 'bob', 'cy', 'dee', 'eve', 'fay', 'gil', 'hal', 'ida'].map((name) => user(name, { id: name, groups: ['dev'], realmRoles: ['offline_access'] })),
        { username: 'service-account-manager', enabled: true, serviceAccountClientId: 'manager', clientRoles: { 'realm-management': ['manage-users'] } }] }]));
    // Claude Code refreshes such a short token before each request.
    oidc = { issuer: keycloak.issuer, client_id: 'quorate', client_secret_file: path.join(dir, 'secret'),
      login: { enabled: true, token_lifetime: '4m', redirect_uris: ['editor://login'], scope: 'openid email profile offline_access', claude_settings_file: path.join(dir, 'settings.json') } };
    return oidc;
  }, { preset: 'lan' }));
  vendors = Object.assign(await strictVendors(t), { play });
  const server = await mcpServer(t, {});
  server.tools = [{ ...tool('step', ({ text }) => says(`did-${text}`), { text: { type: 'string' } }), annotations: { readOnlyHint: true } }];
  await teamKey(cluster);
  resources = [{ kind: 'provider', name: 'vendor', spec: vendors.providers['openai-chat'] }, { kind: 'mcp_server', name: 'steps', spec: { url: server.url } },
    ...[MODEL, 'codex'].map((name) => ({ kind: 'route', name, spec: { targets: [{ provider: 'vendor', model: 'gpt-5-mini' }] } })),
    { kind: 'team', name: 'a', spec: { tools: ['*', 'quorate'] } }, { kind: 'key', name: 'dev', spec: { team: 'a', oidc_group: 'dev', can: ['delegate'] } },
    { kind: 'budget', name: 'head', spec: { match: { team: 'a' }, each: 'user', unit: 'usd', limit: 200, window: { every: 'month' }, clamp: true } }];
  await cluster.apply(...resources);
  await useIssuer(t, { cluster, url, issuer: keycloak.issuer, refreshes: () => total('login_refreshes_total') });
  for (const [name, run] of Object.entries(cases)) {
    if (new RegExp(process.env.AGENT_CELLS ?? '').test(name)) await t.test(name, run);
  }
});
