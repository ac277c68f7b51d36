// Runs ClickHouse's engine for the tests of the archive.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import os from 'node:os';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { heavyProgram } from './outside.mjs';
import { python } from './python.mjs';

export const { program: chdb, missing: chdbMissing } = heavyProgram('ClickHouse', python('chdb'));
export const PASSWORD = 'a password of the test';

export async function listen(t, handler) {
  const server = http.createServer(handler).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => { server.close(); server.closeAllConnections(); });
  return `http://127.0.0.1:${server.address().port}`;
}

// Starts the ClickHouse engine behind a proxy that can simulate an outage, a delay, a missing grant or a constraint on settings.
// Most tests wait for rows to arrive, so they shorten the interval between batches.
export async function startEngine(t, interval = '500ms') {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-chdb-'));
  const p = spawn(chdb, ['-B', path.join(import.meta.dirname, 'clickhouse.py'), dir, 'writer', PASSWORD], { stdio: ['ignore', 'pipe', 'inherit'] });
  const gone = once(p, 'exit');
  t.after(async () => { p.kill('SIGKILL'); await gone; fs.rmSync(dir, { recursive: true }); });
  const direct = `http://127.0.0.1:${Number((await once(p.stdout, 'data'))[0])}`;
  const engine = { up: false, nGrouped: 0, nBytes: 0, passwordFile: path.join(dir, 'password') };
  fs.writeFileSync(engine.passwordFile, `\ufeff${PASSWORD}\r\n`);
  engine.sql = async (body) => (await (await fetch(direct, { method: 'POST', body, headers: { 'x-clickhouse-user': 'writer', 'x-clickhouse-key': PASSWORD } })).text()).trim();
  engine.url = await listen(t, async (q, r) => {
    const body = engine.up && await q.toArray().then(Buffer.concat, () => null);
    if (!body) { r.destroy(); return; }
    engine.nGrouped += body.includes('SELECT min(began)');
    if (engine.denies?.(body)) { r.writeHead(500, { 'x-clickhouse-exception-code': '497' }).end(); return; } // ACCESS_DENIED
    if (engine.constrained?.test(q.url)) { r.writeHead(500, { 'x-clickhouse-exception-code': '452' }).end(); return; } // SETTING_CONSTRAINT_VIOLATION
    await engine.delays?.(body);
    http.request(direct + q.url, { method: q.method, headers: q.headers }, (a) => a.on('data', (chunk) => { engine.nBytes += chunk.length; }).pipe(r.writeHead(a.statusCode, a.headers))).on('error', () => r.destroy()).end(body);
  });
  engine.config = `records: {clickhouse: "${engine.url}", clickhouse_interval: ${interval}, clickhouse_database: gateway, clickhouse_user: writer, clickhouse_password_file: "${engine.passwordFile}"}`;
  // Whether the table of finished rows has at least so many traces, and no pending one. Polling it without a pause
  // would take a core from the work that it waits for.
  engine.hasFinished = async (n) => await engine.sql(`SELECT countIf(item_class = 0) >= ${n} AND countIf(item_class = 3) = 0 FROM gateway.quorate_items FINAL WHERE NOT gone`) === '1' || setTimeout(500, false);
  await engine.sql('CREATE DATABASE gateway');
  return engine;
}

// Waits until the nodes use the finished rows.
export async function untilMigrated(c) {
  for (const n of c.nodes) {
    await c.until(`${n.name} has migrated`, async () => /^quorate_clickhouse_unfinished 0$/m.test(await (await fetch(`http://127.0.0.1:${n.admin}/metrics`)).text()), 120000);
  }
}
