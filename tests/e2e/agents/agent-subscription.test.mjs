// Real Claude Code finishes a job with its own access token, by the recipe in the guide, at a vendor that takes only that token.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { agentsMissing } from '../lib/agents/computer.mjs';
import { programs, run } from '../lib/agents/programs.mjs';
import { world } from '../lib/provider.mjs';
import { listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const TOKEN = `sk-ant-oat01-${'x'.repeat(90)}`, ANSWER = 'The job is finished.';
const guide = fs.readFileSync(path.join(process.env.QUORATE_ROOT, 'docs/guides/coding-agents.md'), 'utf8').split("## Use a developer's own subscription")[1];

test('Claude Code uses its own subscription', { skip: agentsMissing || listsMissing, timeout: 240000 }, async (t) => {
  const simulator = await Simulator.start(), home = fs.mkdtempSync(path.join(os.tmpdir(), 'agents-')), file = path.join(home, 'done.txt');
  t.after(async () => { await simulator.stop(); fs.rmSync(home, { recursive: true, force: true, maxRetries: 5 }); });
  simulator.respond = () => (fs.existsSync(file) ? { text: ANSWER } : { calls: [{ name: 'Write', input: { file_path: file, content: 'done' } }] });
  const spec = simulator.provider('anthropic'), refused = [];
  const edge = http.createServer((q, r) => {
    if (q.headers.authorization !== `Bearer ${TOKEN}` || q.headers['x-api-key'] || !/oauth-2025-04-20/.test(q.headers['anthropic-beta']) || /qk-/.test(q.rawHeaders)) {
      if (q.method === 'POST') refused.push(q.url);
      return r.writeHead(401, { 'content-type': 'application/json' }).end('{"type":"error","error":{"type":"authentication_error","message":"invalid x-api-key"}}');
    }
    delete q.headers.authorization;
    q.headers['x-api-key'] = spec.api_key.value; // The simulator knows only API keys.
    return simulator.server.emit('request', q, r);
  });
  await once(edge.listen(0, '127.0.0.1'), 'listening');
  t.after(() => { edge.close(); edge.closeAllConnections(); });
  const { cluster, url } = await world(t, { anthropic: { ...spec, base_url: spec.base_url.replace(simulator.url, `http://127.0.0.1:${edge.address().port}`) } });
  await cluster.apply({ kind: 'team', name: 'developers', spec: {} },
    { kind: 'budget', name: 'none', spec: { match: { team: 'developers' }, unit: 'usd', limit: 0.000001, window: { every: 'day' } } });
  const { secret: key } = await cluster.key({ team: 'developers', byok: 'allow' });
  await cluster.caughtUp();

  const recipe = [...guide.matchAll(/^export (\w+)="?([^"\n]*)/gm)].map(([, name, value]) => [name, value.replace('https://gateway.example.com', url).replace('qk-...', key)]);
  const start = (settings) => {
    const { argv, env } = programs['Claude Code'].start(settings);
    return { argv, env: { ...env, ...Object.fromEntries(recipe), CLAUDE_CODE_OAUTH_TOKEN: TOKEN } };
  };
  const { printed } = await run({ start }, { home, cwd: home, task: 'Do the job.' });
  assert.ok(printed.includes(ANSWER), printed);
  assert.deepEqual([fs.readFileSync(file, 'utf8'), refused], ['done', []]);
  const row = await cluster.until('usage has the job', async () => (await cluster.admin('GET', 'usage?by=team')).rows.find((i) => i.team === 'developers' && i.output_tokens > 0));
  assert.equal(Number(row.cost_usd), 0);
});
