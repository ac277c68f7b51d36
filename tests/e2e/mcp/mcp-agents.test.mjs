// Real coding agents and the official SDKs list tools at /mcp and call one twice. Between the calls, the node that has served the first
// is killed. Each runs against a server that needs sessions, and against one that also speaks 2026-07-28.
// Then each takes its user through a login at the official SDK's server.
//
// AGENT_CELLS=PATTERN runs only the cells whose names match.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { sdkServer } from '../lib/agents/mcp-sdk-server.mjs';
import { programs, run } from '../lib/agents/programs.mjs';
import { Cluster } from '../lib/cluster.mjs';
import { grant } from '../lib/mcp-client.mjs';
import { says, tool } from '../lib/mcp-fixture.mjs';
import { authorizationServer, consent } from '../lib/mcp-oauth.mjs';
import { balancer, mcpServer } from '../lib/mcp-server.mjs';
import { python } from '../lib/python.mjs';
import { strictVendors } from '../lib/strict/vendors.mjs';

const modules = (name) => path.join(process.env.QUORATE_ROOT, 'build', `npm-${name}`);
const installed = ['mcp', 'agents'].every((name) => fs.existsSync(path.join(modules(name), 'installed')));

// Adds the MCP server to what an agent is started with. The models are translated, so that the mocks know every field.
const agent = (name, provider, model, configure) => ({ provider, model, start: (settings) => {
  const started = programs[name].start(settings);
  configure(started, settings, { Authorization: `Bearer ${settings.key}` });
  return started;
} });
const sdk = (...argv) => ({ start: ({ mcp, key }) => ({ argv: [...argv, mcp], env: { KEY: key, AGENT_MODULES: modules('mcp') } }) });
const script = (name) => path.join(import.meta.dirname, '../lib', 'agents', name);

const clients = {
  'Claude Code': agent('Claude Code', 'openai-chat', 'gpt-5-mini', ({ argv, env }, { mcp }, headers) => {
    argv.push('--allowedTools', 'mcp__gateway', '--mcp-config', JSON.stringify({ mcpServers: { gateway: { type: 'http', url: mcp, headers } } }));
    env.ENABLE_TOOL_SEARCH = 'false';
  }),
  'Codex': agent('Codex over HTTP', 'openai-chat', 'gpt-5-mini', (_, { home, mcp }) => {
    fs.appendFileSync(path.join(home, '.codex/config.toml'), `\nmcp_servers.gateway = { url = "${mcp}", bearer_token_env_var = "KEY", required = true }`);
  }),
  'Gemini CLI': agent('Gemini CLI', 'openai-chat', 'gpt-5-mini', (_, { home, mcp }, headers) => {
    const file = path.join(home, '.gemini/settings.json');
    fs.writeFileSync(file, JSON.stringify({ ...JSON.parse(fs.readFileSync(file, 'utf8')), mcpServers: { gateway: { httpUrl: mcp, headers, trust: true } } }));
  }),
  'TypeScript SDK 1': sdk(process.execPath, script('mcp-sdk.mjs'), 'sdk'),
  'TypeScript SDK 2': sdk(process.execPath, script('mcp-sdk.mjs'), 'client'),
  'Python SDK': sdk(python('mcp'), script('mcp_sdk.py')),
};

// The model calls the tool twice, and reports the results.
function caller({ tools, calls }) {
  const step = tools.find((t) => t.name.endsWith('step'));
  if (step && calls.length < 2) return { text: 'Next step.', calls: [{ name: step.name, args: { text: calls.length === 0 ? 'first' : 'second' } }] };
  return { text: `Finished: ${calls.map((c) => /did-\w+/.exec(c.result)?.[0]).join(' ')}`, calls: [] };
}

test('MCP clients', { timeout: 1800000, skip: !(installed && python('mcp')) && 'the clients are not installed' }, async (t) => {
  const vendors = Object.assign(await strictVendors(t), { play: caller }), cluster = await Cluster.start({ nodes: 3 });
  const root = fs.mkdtempSync(path.join(os.tmpdir(), 'mcp-agents-'));
  t.after(() => fs.rmSync(root, { recursive: true, force: true }));
  t.after(() => cluster.stop());
  let victim;
  const front = await balancer(t, cluster, { before: async (request, node) => {
    if (request?.method !== 'tools/call') return;
    if (request.params.arguments.text === 'first') victim = node;
    else if (victim.process) await cluster.kill(victim);
  } });
  await cluster.apply(...Object.entries(vendors.providers).map(([name, spec]) => ({ kind: 'provider', name, spec })));
  for (const stateless of [false, true]) {
    const server = await mcpServer(t, { stateless });
    server.tools = [{ ...tool('step', ({ text }) => says(`did-${text}`), { text: { type: 'string' } }), annotations: { readOnlyHint: true } }];
    for (const [name, client] of Object.entries(clients)) {
      const title = `${name} ${stateless ? 'with both kinds of revision' : 'with sessions'}`;
      if (!title.match(process.env.AGENT_CELLS ?? '')) continue;
      await t.test(title, async () => {
        await cluster.apply({ kind: 'mcp_server', name: 'work', spec: { url: server.url } },
          ...(client.model ? [{ kind: 'route', name: 'model', spec: { targets: [{ provider: client.provider, model: client.model }] } }] : []));
        const key = await grant(cluster, 'agents', { tools: ['work'] }), home = fs.mkdtempSync(path.join(root, 'home-'));
        server.log.length = 0;
        const { error, printed } = await run(client, { home, cwd: home, url: front.url, mcp: `${front.url}/mcp`, key, model: 'model', task: 'Take two steps.' });
        const dead = cluster.nodes.filter((n) => !n.process);
        for (const node of dead) cluster.run(node);
        await cluster.ready();
        assert.ok(!error && printed.includes('Finished: did-first did-second'), printed);
        assert.deepEqual([dead.length, server.calls().length], [1, 2]);
      });
    }
  }
});

test("users' logins at the official SDK's server", { timeout: 1800000, skip: !installed && 'the clients are not installed' }, async (t) => {
  const vendors = await strictVendors(t), as = await authorizationServer(t), pool = { nodes: [] };
  const root = fs.mkdtempSync(path.join(os.tmpdir(), 'mcp-agents-'));
  let user;
  // The user opens the link that the model has seen, before its next call.
  const front = await balancer(t, pool, { before: (request) => request?.method === 'tools/call' && user.link && (user.done ??= consent(user.link, as, user)) });
  const cluster = await Cluster.start({ nodes: 3, more: `public_url: ${front.url}` });
  t.after(() => fs.rmSync(root, { recursive: true, force: true }));
  t.after(() => cluster.stop());
  pool.nodes = cluster.nodes;
  vendors.play = ({ tools, calls }) => {
    const last = calls.at(-1)?.result ?? '', next = ['whoami', 'quorate_login'].map((name) => tools.find((x) => x.name.endsWith(name))).find(Boolean);
    user.link ??= /http:[\w./:-]+\?ticket=[\w-]+/.exec(last)?.[0];
    return next && calls.length < user.steps && !last.includes('account-') ? { text: 'Next.', calls: [{ name: next.name, args: calls.length === 1 && !user.link ? { as_text: true } : {} }] } : { text: `Finished: ${last}`, calls: [] };
  };
  await cluster.apply(...Object.entries(vendors.providers).map(([name, spec]) => ({ kind: 'provider', name, spec })),
    { kind: 'route', name: 'model', spec: { targets: [{ provider: 'openai-chat', model: 'gpt-5-mini' }] } },
    { kind: 'mcp_server', name: 'work', spec: { url: await sdkServer(t, modules('mcp'), as), user_oauth: {} } });
  const newUser = async (name) => {
    user = { account: name, key: await grant(cluster, 'agents', { tools: ['work'] }, { pin: { user: name } }) };
  };

  for (const name of ['Claude Code', 'Codex', 'Gemini CLI'].filter((n) => `${n} logs in`.match(process.env.AGENT_CELLS ?? ''))) {
    await t.test(`${name} logs in`, async () => {
      await newUser(name.split(' ')[0]);
      // Only Claude Code lists the tools again within a turn, which it does in the background.
      user.steps = name === 'Claude Code' ? 20 : 4;
      const home = fs.mkdtempSync(path.join(root, 'home-'));
      const start = () => run(clients[name], { home, cwd: home, url: front.url, mcp: `${front.url}/mcp`, key: user.key, model: 'model', task: 'Who am I?' });
      let { printed } = await start();
      assert.ok(user.link, printed);
      if (name !== 'Claude Code') ({ printed } = await start());
      assert.match(printed, new RegExp(`Finished: [^]*account-${user.account}`));
    });
  }

  await t.test('the TypeScript SDK gets the link as an elicitation', async () => {
    await newUser('sdk');
    const require = createRequire(path.join(modules('mcp'), 'package.json'));
    const { Client } = require('@modelcontextprotocol/sdk/client/index.js'), { StreamableHTTPClientTransport } = require('@modelcontextprotocol/sdk/client/streamableHttp.js');
    const connect = async () => {
      const client = new Client({ name: 'test', version: '1' }, { capabilities: { elicitation: { url: {} } } });
      await client.connect(new StreamableHTTPClientTransport(new URL(`${front.url}/mcp/work`), { requestInit: { headers: { authorization: `Bearer ${user.key}` } } }));
      t.after(() => client.close());
      return client;
    };
    const error = await (await connect()).callTool({ name: 'quorate_login' }).catch((e) => e);
    assert.ok(error instanceof require('@modelcontextprotocol/sdk/types.js').UrlElicitationRequiredError, error);
    await consent(error.elicitations[0].url, as, user);
    await as.last('AccessToken', 'sdk').destroy();
    assert.equal((await (await connect()).callTool({ name: 'whoami' })).content[0].text, 'account-sdk');
  });
});
