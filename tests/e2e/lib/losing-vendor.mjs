// A provider that loses calls as a test says, with a team, its budgets and a client of its own.
import http from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { listen } from './chat.mjs';
import { refusesList } from './provider.mjs';
import { reset } from './reset.mjs';

// With 1,000 output tokens, a call reserves a little over 1 USD. Its estimate is less than a cent.
export const MODEL = { input_usd_per_mtok: 1, output_usd_per_mtok: 1000, max_output_tokens: 1000, reasoning_bounded: true };
export const ESTIMATE = { lost_calls: 'estimate' };
const event = (delta, more) => `data: ${JSON.stringify({ choices: [{ index: 0, delta, finish_reason: more ? 'stop' : null }], ...more })}\n\n`;

export const FAULTS = {
  answer: (call) => call.answer(),
  hang() {},
  stall: (call) => call.begin(),
  cut: (call) => { call.begin(); setImmediate(call.close); },
  cutLate: async (call) => { await call.flow(3000); call.close(); },
  reset: (call) => call.reset(),
  resetReused: (call) => (call.isReused ? call.reset() : call.answer()),
  closeReused: (call) => (call.isReused ? call.close() : call.answer()),
  timeout: (call) => call.fail(504),
};

function callOf(body, q, r) {
  const message = { role: 'assistant', content: 'Done' };
  const begin = () => r.headersSent || r.writeHead(200, { 'content-type': 'text/event-stream' }).write(event(message));
  return {
    isProbe: body.messages[0].content === 'Hi', 
    begin,
    async flow(ms) {
      begin();
      for (let left = ms; left > 0; left -= 200) r.write(event({ content: await sleep(200, 'word '.repeat(25)) }));
    },
    reset: () => reset(q.socket),
    close: () => q.socket.end(),
    closed: new Promise((resolve) => { r.on('close', resolve); }),
    refuse: (status, error) => r.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify({ error })),
    fail: (status) => r.writeHead(status, { 'content-type': 'text/html' }).end('<h1>No</h1>'),
    answer(output = 1) {
      const usage = { prompt_tokens: 8, completion_tokens: output, total_tokens: 8 + output };
      if (body.stream) begin();
      else r.writeHead(200, { 'content-type': 'application/json' });
      r.end(body.stream ? `${event({}, { usage })}data: [DONE]\n\n` : JSON.stringify({ choices: [{ index: 0, finish_reason: 'stop', message }], usage }));
    },
  };
}

// Creates the provider and the team `name`, and the budgets `name-SUFFIX`. The result's `fault` and `probeFault` are keys of FAULTS.
export async function losingVendor(t, c, name, budgets, { provider, key } = {}) {
  const p = { fault: 'answer', probeFault: undefined, calls: [], probes: [], sockets: new Set() };
  const port = await listen(t, http.createServer(async (q, r) => {
    if (refusesList(q, r)) return;
    const call = { ...callOf(await json(q), q, r), isReused: p.sockets.has(q.socket) };
    p.sockets.add(q.socket);
    (call.isProbe ? p.probes : p.calls).push(call);
    FAULTS[(call.isProbe && p.probeFault) || p.fault](call);
  }));
  await c.apply({ kind: 'provider', name, spec: { dialect: 'openai', base_url: `http://127.0.0.1:${port}/v1`, allow_private: true, ...provider } },
    { kind: 'model', name: `${name}/m`, spec: MODEL }, { kind: 'team', name, spec: {} },
    ...Object.entries(budgets).map(([suffix, more]) => ({ kind: 'budget', name: `${name}-${suffix}`,
      spec: { match: { team: name }, ...more.prepaid ? {} : { unit: 'usd', limit: 100, window: { every: 'once' } }, ...more } })));
  p.secret = (await c.key({ team: name, ...key })).secret;
  await c.caughtUp();
  // Resolves to the status, or to 0 if the client has left.
  p.ask = async (node = 0, { secret = p.secret, signal, headers, onText, ...more } = {}) => {
    try {
      const r = await fetch(`${c.gatewayUrl(c.nodes[node % c.nodes.length])}/v1/chat/completions`, { method: 'POST', signal,
        headers: { authorization: `Bearer ${secret}`, 'x-quorate-user': 'ada', ...headers },
        body: JSON.stringify({ model: `${name}/m`, max_tokens: 1000, messages: [{ role: 'user', content: 'private' }], ...more }) });
      for await (const text of r.body.pipeThrough(new TextDecoderStream())) onText?.(text);
      return r.status;
    } catch {
      return 0;
    }
  };
  // Resolves when the provider has the request.
  p.begin = async (node, more) => {
    const before = p.calls.length, client = new AbortController(), result = p.ask(node, { ...more, signal: client.signal });
    await c.until('the provider has it', async () => p.calls.length > before);
    return { result, leave: () => client.abort(), ...p.calls[before] };
  };
  p.status = (suffix) => c.admin('GET', `budgets/${encodeURIComponent(`${name}-${suffix}`)}/status`);
  p.shows = (suffix, test) => c.until(`${name}-${suffix} shows ${test}`, () => p.status(suffix).then((s) => test(s) && s));
  return p;
}
