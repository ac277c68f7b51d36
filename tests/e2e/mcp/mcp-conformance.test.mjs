// Runs the official MCP conformance suite against the test server: directly, and through three nodes in turn. Every scenario must
// pass directly, and every check must give the same verdict and the same results through the gateway.
//
// AGENT_CELLS=PATTERN runs only the scenarios whose names match.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { grant } from '../lib/mcp-client.mjs';
import { balancer, mcpServer } from '../lib/mcp-server.mjs';

const suite = path.join(process.env.QUORATE_ROOT, 'build', 'npm-mcp', 'node_modules', '@modelcontextprotocol', 'conformance');

// dns-rebinding-protection sends a foreign host name. mcp.test.mjs tests Origin instead.
function scenarios(revision) {
  const list = /^server:\n((?: .*\n)+)/m.exec(fs.readFileSync(path.join(suite, 'requirements', `${revision}.yaml`), 'utf8'))[1];
  return [...list.matchAll(/^ {2}- (\S+)/gm)].map((m) => m[1]).filter((name) => name !== 'dns-rebinding-protection');
}

// Handles are opaque, and the suite takes some ids from the clock. The gateway refuses a mismatched header and a forged handle itself,
// with the same code but in its own words.
function comparable(key, value) {
  if (value?.code === -32020 || (value?.code === -32602 && /request ?state/i.test(value.message))) return { code: value.code };
  return /^(requestState|timestamp|id|serverUrl|io.modelcontextprotocol\/subscriptionId|subscriptionId)$|[sS]ession/.test(key) ? undefined : value;
}

async function run(url, scenario, revision) {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'conformance-'));
  const args = [path.join(suite, 'dist', 'index.js'), 'server', '--url', url, '--scenario', scenario, '--spec-version', revision, '--output-dir', dir];
  const printed = await new Promise((ok) => { execFile(process.execPath, args, { env: {}, timeout: 120000 }, (_, out, err) => ok(out + err)); });
  const file = fs.readdirSync(dir, { recursive: true }).find((name) => name.endsWith('checks.json'));
  assert.ok(file, printed);
  const checks = JSON.parse(fs.readFileSync(path.join(dir, file), 'utf8'));
  fs.rmSync(dir, { recursive: true });
  return checks.map(({ id, status, errorMessage, details }) => ({ id, status, errorMessage, details: JSON.parse(JSON.stringify(details ?? null, comparable)) }));
}

test('the conformance suite', { timeout: 1800000, skip: !fs.existsSync(suite) && 'the suite is not installed' }, async (t) => {
  const cluster = await Cluster.start({ nodes: 3 }), server = await mcpServer(t);
  t.after(() => cluster.stop());
  await cluster.apply({ kind: 'mcp_server', name: 'test', spec: { url: server.url } });
  const front = await balancer(t, cluster, { key: await grant(cluster, 'suite', { tools: ['test'] }) });
  for (const revision of ['2026-07-28', '2025-11-25']) {
    for (const scenario of scenarios(revision).filter((name) => name.match(process.env.AGENT_CELLS ?? ''))) {
      await t.test(`${revision} ${scenario}`, async () => {
        const direct = await run(server.url, scenario, revision);
        assert.ok(direct.length > 0);
        assert.deepEqual(direct.filter((check) => check.status === 'FAILURE'), []);
        assert.deepEqual(await run(`${front.url}/mcp/test`, scenario, revision), direct);
      });
    }
  }
});
