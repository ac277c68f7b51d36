// The real Claude Code and Codex log in to the gateway, with a real Keycloak behind it. Each request goes to another node.
//
// AGENT_CELLS=PATTERN runs only the cases whose names match.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { stripVTControlCharacters } from 'node:util';
import { Browser } from './lib/browser.mjs';
import { metric, teamKey } from './lib/chat.mjs';
import { binary } from './lib/cluster.mjs';
import { loginCluster } from './lib/idp.mjs';
import { refusals, useIssuer } from './lib/issuer.mjs';
import { keycloakMissing, mapper, startKeycloak, user } from './lib/keycloak.mjs';
import { says, tool } from './lib/mcp-fixture.mjs';
import { mcpServer } from './lib/mcp-server.mjs';
import { strictVendors } from './lib/strict/vendors.mjs';

const modules = path.join(process.env.QUORATE_ROOT, 'build', 'npm-agents');
const skip = keycloakMissing || (!fs.existsSync(path.join(modules, 'installed')) && 'the agents are not installed');
const QUIET = Object.fromEntries(['DO_NOT_TRACK', 'DISABLE_TELEMETRY', 'DISABLE_ERROR_REPORTING', 'DISABLE_AUTOUPDATER', 'CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC'].map((name) => [name, '1']));
const CODEX = ['check_for_update_on_startup = false', 'analytics.enabled = false', 'feedback.enabled = false', 'features.plugins = false', 'mcp_oauth_credentials_store = "file"'];
const TERMINAL = 'import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))';
const [ENTER, UP, ESCAPE] = ['\r', '\x1b[A', '\x1b'];
const MODEL = 'claude-sonnet-4-5';

let cluster, url, keycloak;

// A person's computer: an empty home, a browser command that notes its link, and an /etc of its own.
class Computer {
  constructor(t, name, files = {}) {
    Object.assign(this, { name, stops: [], home: fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-computer-')) });
    t.after(async () => {
      await Promise.all(this.stops.map((stop) => stop())); // A running agent keeps writing to its home.
      fs.rmSync(this.home, { recursive: true, force: true, maxRetries: 5 });
    });
    const defaults = { 'etc/claude-code/managed-settings.json': {}, 'bin/xdg-open': '#!/bin/sh\necho "$1" >"$HOME/link.part" && mv "$HOME/link.part" "$HOME/link"\n',
      '.claude.json': { hasCompletedOnboarding: true, projects: { [this.home]: { hasTrustDialogAccepted: true } } } };
    for (const [file, content] of Object.entries({ ...defaults, ...files })) {
      fs.mkdirSync(path.dirname(this.path(file)), { recursive: true });
      fs.writeFileSync(this.path(file), typeof content === 'string' ? content : JSON.stringify(content), { mode: 0o700 });
    }
  }

  path(file) { return path.join(this.home, file); }

  // Runs a shell command in a terminal. `sees(pattern)` waits for new output, which has no spaces, and `done` for the end.
  start(command) {
    const PATH = [this.path('bin'), path.dirname(process.execPath), path.dirname(binary), path.join(modules, 'node_modules/.bin'), '/usr/bin', '/bin'].join(':');
    const inside = 'mount -t overlay overlay -o "lowerdir=$HOME/etc:/etc" /etc && exec python3 -c "$0" sh -c "stty cols 200 rows 50; $1"';
    const child = spawn('unshare', ['--map-root-user', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc', 'sh', '-c', inside, TERMINAL, command],
      { cwd: this.home, env: { HOME: this.home, PATH, LANG: 'C.UTF-8', TERM: 'xterm', BROWSER: this.path('bin/xdg-open'), ENABLE_TOOL_SEARCH: 'false', ...QUIET } });
    let raw = '', seen = 0;
    const text = () => stripVTControlCharacters(raw);
    for (const out of [child.stdout, child.stderr]) out.on('data', (d) => { raw += d; });
    const done = once(child, 'close').then(([code]) => ({ code, text: text() }));
    this.stops.push(() => { child.kill('SIGKILL'); return done; });
    const sees = async (pattern) => {
      const found = await cluster.until(`${pattern}`, async () => pattern.exec(text().replace(/\s/g, '').slice(seen)), 120000).catch(() => assert.fail(`no ${pattern} in:\n${text()}`));
      seen += found.index + found[0].length;
    };
    // A terminal does not tell when it is ready for keys, and takes fast ones for pasted text.
    const answer = async (pattern, ...inputs) => {
      await sees(pattern);
      for (const keys of inputs) await setTimeout(1500).then(() => child.stdin.write(keys));
    };
    return { sees, answer, text, done };
  }

  async run(command) {
    const { code, text } = await this.start(command).done;
    assert.equal(code, 0, text);
    return text;
  }

  // Opens @link, or else the link that a program has given to the browser. Logs in at Keycloak, and allows access.
  async allow(link) {
    const browser = new Browser();
    link ??= await cluster.until('a browser is opened', async () => fs.readFileSync(this.path('link'), 'utf8').trim(), 120000);
    fs.rmSync(this.path('link'), { force: true });
    const page = await browser.submit(await browser.logIn(link, this.name), { answer: 'allow' });
    assert.equal(page.status, 200, page.html);
  }

  async logInWithCli() {
    const login = this.start(`quoratectl login --url ${url}`);
    await login.sees(/user_code=\w{4}-\w{4}-\w{4}/);
    await this.allow(/http\S+/.exec(login.text())[0]);
    assert.equal((await login.done).code, 0);
  }
}

const total = async (name) => (await Promise.all(cluster.nodes.map((n) => metric(cluster, n, name)))).reduce((a, b) => a + b);
const audited = (name, what) => cluster.until(`the ${what} of ${name}`, async () => (await cluster.admin('GET', 'audit')).changes.findLast((c) => c.what === what && c.name === `${name}@corp.example`));
const codexProvider = (more) => ['model = "codex"', 'model_provider = "quorate"', ...CODEX, '[model_providers.quorate]', 'name = "Quorate"', `base_url = "${url}/v1"`, more].join('\n');

// The model calls the MCP tool if it has it, and reports the result.
function play({ tools, calls }) {
  const step = tools.find((t) => t.name.endsWith('step'));
  if (step && calls.length === 0) return { text: 'One step.', calls: [{ name: step.name, args: { text: 'it' } }] };
  return { text: `Finished ${/did-\w+/.exec(calls[0]?.result)?.[0] ?? 'talking'}`, calls: [] };
}

const cases = {
  ...refusals,

  async 'Claude Code logs in, refreshes, gets its settings and logs out'(t) {
    const pc = new Computer(t, 'ann', { 'etc/claude-code/managed-settings.json': { forceLoginMethod: 'gateway', forceLoginGatewayUrl: url } });
    const login = pc.start('claude /login');
    await login.answer(/entertoconnect/, ENTER);
    await login.answer(/trustthisgateway/, UP, ENTER);
    await pc.allow();
    await login.answer(/ann@corp.example/, UP, ENTER);
    await login.answer(/Entertocontinue/, ENTER);
    await login.sees(/Welcometothegateway/);
    assert.equal((await audited('ann', 'login')).after.client, 'Claude Code');
    const refreshes = await total('login_refreshes_total');
    await login.answer(/❯/, 'hello', ENTER);
    await login.answer(/Finishedtalking/, '/usage', ENTER);
    assert.ok(await total('login_refreshes_total') > refreshes);
    await login.answer(/\$200spentthismonth/, ESCAPE, '/logout', ENTER);
    assert.equal((await audited('ann', 'logout')).after.reason, 'revoked');
  },

  async 'Claude Code logs in to MCP, and calls a tool'(t) {
    const pc = new Computer(t, 'bob', { '.claude/settings.json': { apiKeyHelper: 'quoratectl token print', env: { ANTHROPIC_BASE_URL: url } } });
    await pc.logInWithCli();
    await pc.run(`claude mcp add --transport http gateway ${url}/mcp`);
    const login = pc.start('claude mcp login gateway');
    await pc.allow();
    assert.equal((await login.done).code, 0, login.text());
    assert.match(await pc.run(`claude --print go --model ${MODEL} --allowedTools mcp__gateway`), /Finished did-it/);
  },

  async 'Codex logs in to MCP, and calls a tool'(t) {
    const pc = new Computer(t, 'cy', { '.codex/config.toml': codexProvider(`auth = { command = "quoratectl", args = ["token", "print"], timeout_ms = 30000 }\n[mcp_servers.gateway]\nurl = "${url}/mcp/steps"\nrequired = true`) });
    await pc.logInWithCli();
    const login = pc.start('codex mcp login gateway');
    await login.sees(/oauth\/authorize.*resource=/);
    await pc.allow(/http\S+authorize\S+/.exec(login.text())[0]);
    assert.equal((await login.done).code, 0, login.text());
    assert.match(await pc.run('codex exec --skip-git-repo-check go'), /Finished did-it/);
  },

  async 'someone who is disabled at Keycloak cannot refresh'(t) {
    const pc = new Computer(t, 'dee');
    await pc.logInWithCli();
    await pc.run('quoratectl token print --force');
    const { access_token: token } = await keycloak.token({ grant_type: 'client_credentials', client_id: 'manager', client_secret: 'manager' });
    const r = await fetch(`${keycloak.issuer.replace('/realms/', '/admin/realms/')}/users/dee`, { method: 'PUT', body: '{"enabled":false}',
      headers: { 'authorization': `Bearer ${token}`, 'content-type': 'application/json' } });
    assert.equal(r.status, 204);
    assert.match((await pc.start('quoratectl token print --force').done).text, /This login has ended/);
    assert.equal((await audited('dee', 'logout')).after.reason, 'refused');
  },
};

test('real agents log in', { skip, timeout: 1400000 }, async (t) => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-login-'));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  fs.writeFileSync(path.join(dir, 'secret'), 'secret');
  fs.writeFileSync(path.join(dir, 'settings.json'), JSON.stringify({ model: MODEL, companyAnnouncements: ['Welcome to the gateway'] }));
  ({ cluster, url } = await loginCluster(t, async (front) => {
    ({ staff: keycloak } = await startKeycloak(t, [{ realm: 'staff', revokeRefreshToken: true, groups: [{ name: 'dev' }],
      clients: [{ clientId: 'manager', secret: 'manager', serviceAccountsEnabled: true }, { clientId: 'quorate', secret: 'secret', redirectUris: [`${front}/oauth/callback`],
        protocolMappers: [mapper('group-membership', { 'claim.name': 'groups', 'full.path': 'false', 'id.token.claim': 'true' })] }],
      users: [...['ann', 'bob', 'cy', 'dee'].map((name) => user(name, { id: name, groups: ['dev'], realmRoles: ['offline_access'] })),
        { username: 'service-account-manager', enabled: true, serviceAccountClientId: 'manager', clientRoles: { 'realm-management': ['manage-users'] } }] }]));
    // Claude Code refreshes such a short token before each request.
    return { issuer: keycloak.issuer, client_id: 'quorate', client_secret_file: path.join(dir, 'secret'),
      login: { enabled: true, token_lifetime: '4m', redirect_uris: ['editor://login'], scope: 'openid email profile offline_access', claude_settings_file: path.join(dir, 'settings.json') } };
  }, { preset: 'lan' }));
  const vendors = Object.assign(await strictVendors(t), { play }), server = await mcpServer(t, {});
  server.tools = [{ ...tool('step', ({ text }) => says(`did-${text}`), { text: { type: 'string' } }), annotations: { readOnlyHint: true } }];
  await teamKey(cluster);
  await cluster.apply({ kind: 'provider', name: 'vendor', spec: vendors.providers['openai-chat'] }, { kind: 'mcp_server', name: 'steps', spec: { url: server.url } },
    ...[MODEL, 'codex'].map((name) => ({ kind: 'route', name, spec: { targets: [{ provider: 'vendor', model: 'gpt-5-mini' }] } })),
    { kind: 'team', name: 'a', spec: { tools: ['*', 'quorate'] } }, { kind: 'key', name: 'dev', spec: { team: 'a', oidc_group: 'dev' } },
    { kind: 'budget', name: 'head', spec: { match: { team: 'a' }, each: 'user', unit: 'usd', limit: 200, window: { every: 'month' }, clamp: true } });
  await useIssuer(t, { cluster, url, issuer: keycloak.issuer, refreshes: () => total('login_refreshes_total') });
  for (const [name, run] of Object.entries(cases)) {
    if (new RegExp(process.env.AGENT_CELLS ?? '').test(name)) await t.test(name, run);
  }
});
