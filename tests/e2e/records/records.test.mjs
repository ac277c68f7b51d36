// Tests request records: every node can list the records of all nodes, including a dead one.
import assert from 'node:assert';
import { spawn, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import readline from 'node:readline';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { provider, world } from '../lib/provider.mjs';
import { chat, post, teamsWithKeys } from '../lib/records.mjs';

async function ask(c, n, key, { user, model = 'sim/echo', headers = {} } = {}) {
  for (;;) {
    const r = await fetch(`${c.gatewayUrl(n)}/v1/chat/completions`, {
      method: 'POST',
      headers: { authorization: `Bearer ${key}`, ...(user ? { 'x-quorate-user': user } : {}), ...headers },
      body: JSON.stringify({ model, messages: [{ role: 'user', content: 'hello' }], max_tokens: 5 }) });
    await r.text();
    if (r.status !== 503) return r.headers.get('x-request-id');
  }
}

test('one filtered, paginated list has the requests of all nodes, including a dead one', { timeout: 120000 }, async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  await c.apply({ kind: 'team', name: 'dev', spec: {} });
  const { secret } = await c.key({ team: 'dev' });
  for (const n of c.nodes) await c.until(`${n.name} knows the key`, async () => (await fetch(`${c.gatewayUrl(n)}/v1/models`, { method: 'HEAD', headers: { authorization: `Bearer ${secret}` } })).status === 200);

  const trace = '0af7651916cd43dd8448eb211c80319c';
  const ids = [];
  for (let i = 0; i < 30; i++) ids.push(await ask(c, c.nodes[i % 3], secret, { user: `u${i % 5}` }));
  const traced = await ask(c, c.nodes[0], secret, { headers: { traceparent: `00-${trace}-b7ad6b7169203331-01`, 'x-quorate-metadata': '{"plan":"=1+1"}' } });
  const failed = await ask(c, c.nodes[1], secret, { model: 'nobody/has-this' });
  ids.push(traced, failed);

  const list = async (query, n) => c.admin('GET', `requests?${query}`, undefined, n);
  for (const n of c.nodes) {
    await c.until(`${n.name} tells of all`, async () => {
      const { items, missing } = await list('team=dev&kind=request&limit=1000', n);
      return missing.length === 0 && ids.every((id) => items.some((x) => x.id === id));
    });
  }
  assert.equal((await list('user=u3&limit=1000', c.nodes[2])).items.length, 6);
  const [one] = (await list(`trace=${trace}`)).items;
  assert.equal(one.id, traced);
  assert.equal(one.parent, 'b7ad6b7169203331');
  assert.deepEqual(one.metadata, { plan: '=1+1' });
  const errors = (await list('errors=1&team=dev')).items;
  assert.deepEqual(errors.map((x) => x.id), [failed]);
  await assert.rejects(list('colour=red'), /cannot be filtered by colour/);
  await assert.rejects(list('limit=0'), /limit/);

  // Pages contain each record once, newest first.
  const seen = [];
  for (let next = ''; next !== undefined;) {
    const page = await list(`team=dev&limit=7&path=&${next ? `after=${encodeURIComponent(next)}` : ''}`.replace('&path=', ''), c.nodes[1]);
    seen.push(...page.items);
    next = page.next;
  }
  const mine = seen.filter((x) => ids.includes(x.id));
  assert.equal(mine.length, ids.length);
  assert.equal(new Set(seen.map((x) => x.id)).size, seen.length);
  for (let i = 1; i < seen.length; i++) assert.ok(seen[i - 1].seen_us >= seen[i].seen_us);

  // Any node can explain a request, and the CLI lists and follows them.
  const explained = await c.admin('GET', `requests/${ids[0]}`, undefined, c.nodes[1]);
  assert.equal(explained.node, c.nodes[0].name);
  assert.match((await c.ctl('explain', ids[0])).out, /sim/);
  assert.match((await c.ctl('requests', '--filter', 'user=u3')).out, new RegExp(ids[3]));

  const tail = c.spawnCtl('requests', 'tail', '--filter', 'user=late');
  t.after(() => tail.kill());
  let printed = '';
  tail.stdout.on('data', (d) => { printed += d; });
  const late = await ask(c, c.nodes[2], secret, { user: 'late', model: 'sim/lorem' });
  await c.until('tail prints it', async () => printed.includes(late));
  tail.kill();

  // Content is recorded only for teams that enable it.
  await c.until('all features are on', async () => {
    const { feature_level: on, feature_level_known: known } = await c.admin('GET', 'cluster');
    return on === known;
  });
  await c.apply({ kind: 'team', name: 'wordy', spec: { record_content: true } });
  const { secret: wordy } = await c.key({ team: 'wordy', name: 'wordy' });
  await c.until('the key is known', async () => (await fetch(`${c.gatewayUrl(c.nodes[0])}/v1/models`, { method: 'HEAD', headers: { authorization: `Bearer ${wordy}` } })).status === 200);
  for (const stream of [false, true]) {
    const r = await fetch(`${c.gatewayUrl(c.nodes[0])}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${wordy}` },
      body: JSON.stringify({ model: 'sim/echo', stream, messages: [{ role: 'user', content: 'say "äöü"\n<b>' }] }) });
    await r.text();
    const id = r.headers.get('x-request-id');
    const record = await c.until('it is recorded', async () => {
      const { items: [x] } = await list(`id=${id}&content=1`, c.nodes[1]);
      return x;
    });
    assert.deepEqual((await c.admin('GET', `requests/${id}`, undefined, c.nodes[0])).input, record.input, 'also on the node that served it');
    assert.equal(record.input.messages[0].content, 'say "äöü"\n<b>');
    assert.equal(stream ? record.output : record.output.choices[0].message.content, 'say "äöü"\n<b>');
  }
  assert.equal((await list(`id=${ids[1]}&content=1`)).items[0].input, undefined);

  // Sums count each request once, although two nodes store it.
  const sums = () => c.admin('GET', 'requests/sums?team=dev&model=echo&status=200&by=provider', undefined, c.nodes[1]);
  const served = (await list('team=dev&model=echo&status=200')).items;
  const summed = await sums();
  assert.deepEqual(summed.items.map((x) => [x.provider, x.requests, x.output_tokens]), [['sim', 31, served.reduce((n, x) => n + x.output_tokens, 0)]]);
  assert.equal(summed.partial, false);
  await assert.rejects(c.admin('GET', 'requests/sums?by=colour'), /by: the value/);

  // A dead node's records are served from its replica, and by the node itself after a restart.
  await c.kill(c.nodes[0]);
  await c.until('the others tell of its requests', async () => {
    const { items, missing } = await list('team=dev&limit=1000', c.nodes[1]);
    return missing.length === 1 && ids.every((id) => items.some((x) => x.id === id));
  });
  for (const how of [[], ['export']]) assert.match((await c.ctl('requests', ...how)).err, /n1 did not respond/);
  await c.until('and count them', async () => (await sums()).items[0].requests === 31);
  c.run(c.nodes[0]);
  await c.ready();
  await c.until('it tells of them again', async () => {
    const { items } = await list('team=dev&limit=1000', c.nodes[0]);
    return ids.every((id) => items.some((x) => x.id === id));
  });
});

test("a team's retention settings for records and content apply on every node", { timeout: 120000 }, async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  const spec = { record_content: true };
  const keys = await teamsWithKeys(c, { brief: spec, discreet: spec, usual: spec });
  for (const key of Object.values(keys)) await chat(c, c.nodes[0], key, 'hello');
  const has = (expected) => c.until(expected, async () => {
    const { items, missing } = await c.admin('GET', 'requests?model=echo&status=200&content=1');
    return missing.length === 0 && items.map((x) => `${x.team}:${'input' in x}`).sort().join(' ') === expected;
  });
  await has('brief:true discreet:true usual:true');
  await c.apply({ kind: 'team', name: 'brief', spec: { record_keep: '1s' } },
    { kind: 'team', name: 'discreet', spec: { ...spec, record_content_keep: '1s', record_size: '1MiB' } });
  await has('discreet:false usual:true');
});

test('a record has the prompt version, the cached tokens and the reason for its target', { timeout: 120000 }, async (t) => {
  const usage = { prompt_tokens: 9, completion_tokens: 1, total_tokens: 10, prompt_tokens_details: { cached_tokens: 4 } };
  const p = await provider(t, { '/chat/completions': () => ({ choices: [{ message: { role: 'assistant', content: 'hi' }, finish_reason: 'stop' }], usage }) });
  const { cluster: c } = await world(t, { own: { dialect: 'openai', base_url: `${p.url}/v1` } });
  await teamsWithKeys(c, {});
  await c.apply({ kind: 'route', name: 'smart', spec: { targets: [{ provider: 'own', model: 'm' }, { provider: 'own', model: 'n' }] } },
    { kind: 'prompt', name: 'greet', spec: { model: 'smart', messages: [{ role: 'system', content: 'Greet.' }] } });
  const { writers } = await teamsWithKeys(c, { writers: {} });
  const id = await chat(c, c.nodes[0], writers, 'hello', '@preset/greet');
  const row = await c.until('it is recorded', async () => (await c.admin('GET', `requests?id=${id}`)).items[0]);
  assert.deepEqual([row.prompt, row.prompt_version, row.cached_tokens], ['greet', 1, 4]);
  assert.equal(row.chosen, (await c.admin('GET', `requests/${id}`)).chosen);
});

const batch = (spans) => ({ resourceSpans: [{ scopeSpans: [{ spans: spans.map((more, i) => (
  { traceId: 'a'.repeat(32), spanId: `${i + 1}`.padStart(16, '0'), name: 'step', ...more })) }] }] });
const large = { attributes: [{ key: 'input.value', value: { stringValue: 'x'.repeat(70000) } }] };
const send = (url, key, spans) => fetch(`${url}/v1/traces`, { method: 'POST', body: JSON.stringify(batch(spans)),
  headers: { authorization: `Bearer ${key}`, 'content-type': 'application/json' } });

test('when the records disk is full, requests continue, drops are counted, and recording recovers', { timeout: 180000 }, async (t) => {
  const c = await Cluster.start({ nodes: 1 });
  const [n] = c.nodes;
  const dir = `${c.dir}/n1-data/records`;
  t.after(async () => {
    if (n.process) await c.kill(n);
    spawnSync('umount', [dir]);
    await c.stop();
  });
  const { dev } = await teamsWithKeys(c, { dev: {} });
  await c.kill(n);
  if (spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=64m', 'none', dir]).status !== 0) return t.skip('a small file system cannot be mounted here');
  const fill = () => assert.throws(() => fs.writeFileSync(`${dir}/filler`, Buffer.alloc(64 << 20)), /ENOSPC/);
  const listed = (id) => c.until('it is listed', async () => (await c.admin('GET', `requests?id=${id}&status=200`)).items[0]);
  const drops = async () => {
    await chat(c, n, dev, 'hello');
    await c.until('it is counted', async () => /^quorate_records_dropped_total [1-9]/m.test(await (await fetch(`http://127.0.0.1:${n.admin}/metrics`)).text()));
  };
  c.run(n);
  await c.ready();
  const before = await chat(c, n, dev, 'hello');
  await listed(before);
  fill();
  await drops();
  assert.equal((await send(c.gatewayUrl(n), dev, [large])).status, 503);
  await listed(before);
  fs.rmSync(`${dir}/filler`);
  await listed(await chat(c, n, dev, 'hello'));

  await c.kill(n);
  fill();
  c.run(n);
  await c.ready();
  await drops();
  fs.rmSync(`${dir}/filler`); // The store could not even be opened, and is tried again at once.
  await c.until('spans are stored again', async () => (await send(c.gatewayUrl(n), dev, [large])).ok, 15000);
});

test('--follow prints each row once, across pages and when a row is stored late', { timeout: 120000 }, async (t) => {
  const now = Date.now() * 1000;
  const rows = Array.from({ length: 2500 }, (_, i) => ({ id: `r${i}`, seen_us: now - i }));
  const later = [{ id: 'late', seen_us: now - 900000 }, { id: 'long', seen_us: now + 1, input: 'x'.repeat(70000) }];
  const expected = [...rows.toReversed(), ...later];
  const admin = await provider(t, { '/requests': ({ url }) => {
    const query = new URLSearchParams(url.split('?')[1]);
    const all = rows.filter((r) => r.seen_us >= (Number(query.get('since')) || 0) * 1000).sort((a, b) => b.seen_us - a.seen_us);
    const from = Number(query.get('after'));
    const next = from + 1000 < all.length ? `${from + 1000}` : undefined;
    if (!next) rows.push(...later.splice(0, 1));
    return { items: all.slice(from, from + 1000), next };
  } });
  const dir = fs.mkdtempSync(`${os.tmpdir()}/quorate-follow-`);
  t.after(() => fs.rmSync(dir, { recursive: true }));
  fs.writeFileSync(`${dir}/token`, 'e2e-admin-token-0123456789');
  const tail = spawn(process.env.QUORATECTL, ['requests', '--follow', '-o', 'json', '--endpoint', admin.url, '--token-file', `${dir}/token`]);
  t.after(() => tail.kill());
  for await (const line of readline.createInterface(tail.stdout)) {
    assert.deepEqual(JSON.parse(line), expected.shift());
    if (expected.length === 0) break;
  }
  assert.equal(expected.length, 0);
});

const sse = (...events) => events.map((e) => `${e.type ? `event: ${e.type}\n` : ''}data: ${JSON.stringify(e)}\n\n`).join('');

async function assertStreamed(t, p, dialects, output) {
  const { cluster: c } = await world(t, Object.fromEntries(dialects.map((dialect) => [`own-${dialect}`, { dialect, base_url: `${p.url}/v1` }])));
  const { wordy } = await teamsWithKeys(c, { wordy: { record_content: true } });
  for (const dialect of dialects) {
    for (const path of ['/v1/chat/completions', '/v1/messages']) {
      const id = await post(c, c.nodes[0], wordy, path, { model: `own-${dialect}/m`, stream: true, max_tokens: 9, messages: [{ role: 'user', content: 'well?' }] });
      const row = await c.until('it is recorded', async () => (await c.admin('GET', `requests?id=${id}&content=1`)).items[0]);
      assert.equal(row.output, output, `${dialect} by ${path}: ${row.why}`);
    }
  }
}

test("a stream's record has the response text without reasoning or the finish reason", { timeout: 120000 }, async (t) => {
  const choice = (delta, reason = null) => ({ choices: [{ index: 0, delta, finish_reason: reason }] });
  const part = (one, finishReason) => ({ candidates: [{ content: { parts: [one] }, finishReason }] });
  const block = (delta) => ({ type: 'content_block_delta', index: 0, delta });
  const p = await provider(t, {
    '/chat/completions': () => `${sse(choice({ reasoning_content: 'hm' }), choice({ reasoning: null, content: 'yes' }, 'stop'))}data: [DONE]\n\n`,
    '/messages': () => sse({ type: 'message_start', message: {} }, block({ type: 'thinking_delta', thinking: 'hm' }), block({ type: 'text_delta', text: 'yes' }),
      { type: 'message_delta', delta: { stop_reason: 'end_turn' } }, { type: 'message_stop' }),
    ':streamGenerateContent': () => sse(part({ text: 'hm', thought: true }), part({ text: 'yes' }, 'STOP')) });
  await assertStreamed(t, p, ['openai', 'anthropic', 'gemini'], 'yes');
});

test("a stream's record has a line for each tool call", { timeout: 120000 }, async (t) => {
  const p = await provider(t, {
    '/chat/completions': () => `data: ${JSON.stringify({ choices: [{ index: 0, finish_reason: 'tool_calls', delta: { reasoning: 'hm', content: 'so: ',
      tool_calls: [{ index: 0, id: 'c1', type: 'function', function: { name: 'add', arguments: '{"a":1}' } }] } }] })}\n\ndata: [DONE]\n\n`,
    '/messages': () => sse({ type: 'message_start', message: {} }, { type: 'content_block_delta', index: 0, delta: { type: 'text_delta', text: 'so: ' } },
      { type: 'content_block_start', index: 1, content_block: { type: 'tool_use', id: 'c1', name: 'add', input: {} } },
      { type: 'content_block_delta', index: 1, delta: { type: 'input_json_delta', partial_json: '{"a":1}' } },
      { type: 'message_delta', delta: { stop_reason: 'tool_use' } }, { type: 'message_stop' }),
    ':streamGenerateContent': () => [[{ text: 'hm', thought: true }, { text: 'so: ' }], [{ functionCall: { name: 'add', args: { a: 1 } } }]]
      .map((parts, last) => `data: ${JSON.stringify({ candidates: [{ content: { parts }, finishReason: last ? 'STOP' : undefined }] })}\n\n`).join('') });
  await assertStreamed(t, p, ['openai', 'anthropic', 'gemini'], 'so: \nadd: {"a":1}');
});
