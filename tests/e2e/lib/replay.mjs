// Replays given bytes as a provider's response, and compares what clients make of responses.
import assert from 'node:assert';
import http from 'node:http';
import { listen } from './chat.mjs';
import { dialects } from './dialects.mjs';
import { world } from './provider.mjs';
import { teamsWithKeys } from './records.mjs';

export const clients = ['chat', 'messages', 'responses', 'gemini'];

// The caching routes lead to models that have a price.
const pricedModels = { chat: 'gpt-4o', messages: 'claude-sonnet-4-5', responses: 'gpt-5-codex', gemini: 'gemini-2.5-flash', bedrock: 'amazon.nova-micro-v1:0' };

// Starts a gateway with the `teams`, and with a provider and a caching route `cached-NAME` for each dialect.
// Its providers send `script.next`: {body, type, status}, or a function that responds itself.
export async function replayWorld(t, teams, resources = () => []) {
  const script = { next: null, asked: [] };
  const server = http.createServer(async (req, res) => {
    const parts = [];
    for await (const part of req) parts.push(part);
    script.asked.push(Buffer.concat(parts).toString());
    if (typeof script.next === 'function') script.next(res, req);
    else res.writeHead(script.next.status ?? 200, { 'content-type': script.next.type }).end(script.next.body);
  });
  await listen(t, server);
  const base = `http://127.0.0.1:${server.address().port}`;
  const { cluster, url } = await world(t, Object.fromEntries(Object.entries(dialects).map(([name, d]) =>
    [name, { dialect: d.dialect, base_url: d.base(base), prices: d.dialect, api_key: { value: 'a-provider-key' }, ...d.spec }])));
  await cluster.apply(...Object.keys(teams).map((name) => ({ kind: 'team', name, spec: {} })), ...resources(base),
    ...Object.entries(pricedModels).map(([name, model]) =>
      ({ kind: 'route', name: `cached-${name}`, spec: { targets: [{ provider: name, model }], cache: {} } })));
  const keys = await teamsWithKeys(cluster, teams);

  const send = (team, client, model, stream, { text = 'Hello', more = {}, prefix = '', signal } = {}) => {
    const d = dialects[client];
    return fetch(`${url}${prefix}${d.pathOf ? d.pathOf(model, stream) : d.path}`, { method: 'POST', signal,
      headers: { authorization: `Bearer ${keys[team]}`, ...d.headers }, body: JSON.stringify({ ...d.ask(model, { text }, stream), ...more }) });
  };
  const ask = async (...args) => {
    const r = await send(...args), parts = [];
    let isCut = false;
    try {
      for await (const part of r.body) parts.push(part);
    } catch {
      isCut = true;
    }
    return { status: r.status, headers: r.headers, text: Buffer.concat(parts).toString(), isCut };
  };
  const recordOf = ({ headers }) => cluster.until('the record is written', async () =>
    (await cluster.admin('GET', `requests?id=${headers.get('x-request-id')}&content=1`)).items[0]);
  return { cluster, script, keys, send, ask, recordOf };
}

export const modelOf = (provider) => `${provider}/${dialects[provider].model ?? 'm'}`;

export const eventsOf = (text) => text.replaceAll('\r\n', '\n').split('\n\n')
  .map((e) => e.split('\n').filter((l) => l.startsWith('data:')).map((l) => l.slice(5)).join('\n').trim())
  .filter((data) => data.startsWith('{')).map((data) => JSON.parse(data));

// Translation makes IDs and times of its own for each request.
export const withoutIds = (text) => text.replace(/req_[0-9a-zA-Z]+/g, 'req_').replace(/"(created|created_at|completed_at)":\d+/g, '"$1":0');

// An event that continues a text repeats these members.
const LABELS = new Set(['id', 'model', 'object', 'created', 'type', 'role', 'index', 'thought', 'item_id', 'obfuscation',
  'output_index', 'content_index', 'summary_index', 'command_index']);

// Returns what a stream says, however its texts are split: for each path, all values in their order.
// It knows nothing of the paths at which the gateway expects fragments.
export function assemble(text) {
  const values = {}, labels = new Set();
  const visit = (v, path, key) => {
    if (Array.isArray(v)) {
      for (const item of v) visit(item, `${path}[${item?.index ?? 0}${item?.thought ? ' thought' : ''}]`, key);
    } else if (v !== null && typeof v === 'object') {
      for (const [k, member] of Object.entries(v)) visit(member, `${path}.${k}`, k);
    } else if (LABELS.has(key)) {
      if (['id', 'item_id', 'model'].includes(key) && v) labels.add(`${key}=${v}`);
    } else if (v !== null && v !== '' && key !== 'sequence_number') {
      // Clients join Mistral's text parts with plain content, and the start of a block with its deltas.
      const joined = path.replace(/\.delta\.content\[0\]\.text$/, '.delta.content').replace(/\.content_block\.(text|thinking)$/, '.delta.$1');
      values[joined] = (values[joined] ?? '') + (typeof v === 'string' ? v : `${v},`);
    }
  };
  let last = -1;
  for (const e of eventsOf(text)) {
    const type = e.type ?? '';
    visit(e, type.startsWith('response.') ? `${type}:${e.output_index}:${e.content_index}:${e.summary_index}` : `${e.index ?? ''}`);
    if (type.endsWith('.done') || type === 'content_block_stop') for (const path of Object.keys(values)) values[path] += '|';
    if (e.sequence_number !== undefined && e.sequence_number <= last) labels.add('the numbers do not rise');
    last = e.sequence_number ?? last;
  }
  return { values, labels: [...labels].sort() };
}

// The detectors hold back a word, and the pattern 40 bytes.
export const quietGuardrail = (team) => ({ kind: 'guardrail', name: team, spec: { match: { team }, on: ['output'], checks: [
  { type: 'pii', action: 'redact' }, { type: 'secrets', action: 'redact' }, { type: 'regex', deny: ['qzqzqz[a-z]{34}'], action: 'redact' }] } });

export function assertSameResponse(guarded, plain, stream, what) {
  const [got, want] = [guarded, plain].map(({ status, isCut, text }) =>
    ({ status, isCut, body: stream && status === 200 ? assemble(withoutIds(text)) : withoutIds(text) }));
  assert.deepStrictEqual(got, want, what);
}
