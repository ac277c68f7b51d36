// The manual's recipe for stdio servers, with the real bridge and the official filesystem server.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { Cluster, freePorts } from '../lib/cluster.mjs';
import { Client, grant } from '../lib/mcp-client.mjs';

const root = path.resolve(import.meta.dirname, '../../..'), programs = path.join(root, 'build/npm-mcp-stdio/node_modules/.bin');
const recipe = fs.readFileSync(path.join(root, 'docs/guides/mcp-policy.md'), 'utf8').split('## stdio servers')[1];
const block = (language) => new RegExp(`\`\`\`${language}.*\\n([^]*?)\`\`\``).exec(recipe)[1];

test('a stdio server works through the bridge, and only within its rule', { skip: fs.existsSync(programs) ? false : 'the step npm-mcp-stdio has not run', timeout: 300000 }, async (t) => {
  const secret = 'a-key-of-the-bridge', [port] = await freePorts(1), cluster = await Cluster.start({ nodes: 1 });
  t.after(() => cluster.stop());
  await cluster.until('its features are known', async () => {
    const status = await cluster.admin('GET', 'cluster');
    return status.feature_level === status.feature_level_known;
  });
  const files = path.join(fs.realpathSync(cluster.dir), 'files'), local = (text) => text.replaceAll('/srv/files', files).replaceAll('3004', port);
  fs.mkdirSync(path.join(files, 'drafts'), { recursive: true });
  const bridge = spawn('sh', ['-c', local(block('sh').replace(/^npm install .*\n/, ''))],
    { detached: true, stdio: 'ignore', env: { PATH: `${programs}:${path.dirname(process.execPath)}:/usr/bin:/bin`, QUORATE_SECRET_FILES: secret } });
  t.after(() => process.kill(-bridge.pid));
  const direct = () => fetch(`http://127.0.0.1:${port}/mcp`, { method: 'POST', body: '{}' }).then((r) => r.status, () => 0);
  await cluster.until('the bridge listens', direct, 120000);
  assert.equal(await direct(), 401);

  const definition = path.join(cluster.dir, 'files.yaml');
  fs.writeFileSync(definition, local(block('yaml')).replace('env: QUORATE_SECRET_FILES', `value: ${secret}`));
  const applied = await cluster.ctl('apply', '-f', definition);
  assert.deepEqual([applied.code, /warning/i.test(applied.err)], [0, false], applied.err);
  const key = await grant(cluster, 'writers', { tools: ['files'] }), client = await Client.open(cluster, key);
  const write = async (name) => (await client.call('files__write_file', { path: `${files}/${name}`, content: 'Hello' })).result;
  assert.ok(!(await write('drafts/a.txt')).isError);
  assert.equal(await client.text('files__read_text_file', { path: `${files}/drafts/a.txt` }), 'Hello');
  assert.match((await write('drafts/../b.txt')).content[0].text, /The argument path is not allowed/);
  assert.deepEqual([fs.readdirSync(files), (await client.tools()).includes('files__move_file')], [['drafts'], false]);

  // The official client checks each result against the listed outputSchema.
  await cluster.apply({ kind: 'guardrail', name: 'pii', spec: { on: ['input', 'output'], checks: [{ type: 'pii', action: 'redact', restore: true }] } });
  const sdk = (file) => import(path.join(programs, '../@modelcontextprotocol/sdk/dist/esm/client', file));
  const { Client: Official } = await sdk('index.js'), { StreamableHTTPClientTransport } = await sdk('streamableHttp.js');
  const official = new Official({ name: 'test', version: '1' });
  await official.connect(new StreamableHTTPClientTransport(new URL(`${cluster.gatewayUrl(cluster.nodes[0])}/mcp`), { requestInit: { headers: { authorization: `Bearer ${key}` } } }));
  await official.listTools();
  const written = await official.callTool({ name: 'files__write_file', arguments: { path: `${files}/drafts/a.txt`, content: 'owner: maria@corp-mail.org' } });
  await official.close();
  assert.match(fs.readFileSync(path.join(files, 'drafts/a.txt'), 'utf8'), /^owner: <EMAIL_/);
  assert.match(written.structuredContent.quorate_note, /received placeholders/);
});
