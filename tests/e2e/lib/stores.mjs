// Fills, damages and reads back the stores of records, datasets and scores.
import assert from 'node:assert';
import { spawnSync } from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';

export const MIB = 1 << 20;
export const dataDir = (c, n, ...rest) => path.join(c.dir, `${n.name}-data`, ...rest);
export const noise = (bytes) => crypto.randomBytes(Math.ceil(bytes * 3 / 4)).toString('base64');

export async function call(c, n, key, where, body, method = body ? 'POST' : 'GET') {
  const r = await fetch(c.gatewayUrl(n) + where, { method, body: body && JSON.stringify(body),
    headers: { authorization: `Bearer ${key}`, 'content-type': 'application/json' } });
  const text = await r.text();
  return { status: r.status, body: text.startsWith('{') ? JSON.parse(text) : text };
}

export const chat = async (c, n, key) => (await call(c, n, key, '/v1/chat/completions',
  { model: 'sim/echo', max_tokens: 20, messages: [{ role: 'user', content: 'hello' }] })).status;

export async function sendSpans(c, n, key, count, bytes) {
  const at = `${Date.now()}000000`;
  const spans = Array.from({ length: count }, () => ({ name: 'step', startTimeUnixNano: at, endTimeUnixNano: at,
    traceId: crypto.randomBytes(16).toString('hex'), spanId: crypto.randomBytes(8).toString('hex'),
    attributes: [{ key: 'input.value', value: { stringValue: noise(bytes) } }] }));
  return (await call(c, n, key, '/v1/traces', { resourceSpans: [{ scopeSpans: [{ spans }] }] })).status;
}

export async function listSpans(c, n, team) {
  const found = { count: 0, missing: [] };
  for (let after = ''; after !== null;) {
    const page = await c.admin('GET', `requests?team=${team}&kind=span&limit=1000${after}`, undefined, n);
    found.count += page.items.length;
    found.missing.push(...page.missing);
    after = page.next ? `&after=${page.next}` : null;
  }
  return found;
}

export const addItem = async (c, n, key, id, bytes) => (await call(c, n, key, '/api/public/dataset-items',
  { datasetName: 'gold', id, input: noise(bytes) })).status;

export async function countItems(c, n, key) {
  const r = await call(c, n, key, '/api/public/dataset-items?datasetName=gold&limit=1');
  assert.equal(r.status, 200, JSON.stringify(r.body));
  return r.body.meta.totalItems;
}

export async function metric(n, name) {
  const text = await (await fetch(`http://127.0.0.1:${n.admin}/metrics`)).text();
  return Number(text.split('\n').find((line) => line.startsWith(`quorate_${name} `)).split(' ')[1]);
}

// Returns doctor's lines for one check.
export const doctor = async (c, check) => (await c.ctl('doctor')).out.split('\n').filter((l) => l.startsWith(check)).join('\n');

export async function restart(c, n, meanwhile = () => {}, probe = '/readyz') {
  await c.kill(n, 'SIGTERM');
  meanwhile();
  c.run(n);
  await c.until(`${n.name} is back`, async () => (await fetch(c.gatewayUrl(n) + probe)).ok);
}

export function largest(dir, pattern) {
  const files = fs.readdirSync(dir).filter((f) => pattern.test(f)).map((f) => path.join(dir, f));
  return files.sort((a, b) => fs.statSync(b).size - fs.statSync(a).size)[0];
}

export function overwrite(file, share, bytes) {
  const fd = fs.openSync(file, 'r+');
  fs.writeSync(fd, bytes, 0, bytes.length, Math.floor(fs.statSync(file).size * share));
  fs.closeSync(fd);
}

// Moves the node onto a file system of its own. Returns false if this process may not mount one.
export async function useVolume(c, n, size) {
  const dir = dataDir(c, n);
  let isMounted;
  await restart(c, n, () => {
    fs.cpSync(dir, `${dir}.real`, { recursive: true });
    isMounted = spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${size}`, 'none', dir]).status === 0;
    if (isMounted) fs.cpSync(`${dir}.real`, dir, { recursive: true });
  });
  return isMounted;
}

export function freeBytes(dir) {
  const s = fs.statfsSync(dir);
  return s.bavail * s.bsize;
}
