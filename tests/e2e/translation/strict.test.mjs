// Sends random conversations from every client API to every model of lib/strict/models.mjs. The strict mocks must accept what
// Quorate writes, and texts, media, tool calls and results must arrive unchanged in both directions.
//
// SEEDS=N runs N conversations per client and model instead of 3. SEED=N starts at that seed.
import assert from 'node:assert';
import test from 'node:test';
import { world } from '../lib/provider.mjs';
import { clients } from '../lib/strict/clients.mjs';
import { Generator } from '../lib/strict/conversations.mjs';
import { models } from '../lib/strict/models.mjs';
import { checkRefusals } from '../lib/strict/refusals.mjs';
import { strictVendors } from '../lib/strict/vendors.mjs';

const FIRST = Number(process.env.SEED ?? 1), SEEDS = Number(process.env.SEEDS ?? 3), ROUNDS = 3;
const NATIVE = { chat: ['openai', 'openai-chat', 'mistral', 'deepseek'], responses: ['openai'], messages: ['anthropic'], gemini: ['gemini'] };
const routeOf = (model) => `route-${models.indexOf(model)}`;

// The model knows a tool by its description, because the name may be an alias. Its arguments may be nested in one parameter.
function asDeclared(call, conversation, prompt) {
  const own = conversation.tools.find((t) => t.name === call.name), declared = prompt.tools.find((t) => t.description?.includes(own.description));
  if (!declared) return undefined;
  const keys = Object.keys(declared.schema?.properties ?? {}), nested = keys.length === 1 && Object.keys(call.args).length > 0 && !(keys[0] in call.args);
  return { name: declared.name, args: nested ? { [keys[0]]: call.args } : call.args };
}

function checkPrompt(prompt, conversation) {
  const { system, turns, tools, settings } = conversation;
  const said = (role) => prompt.texts.filter((t) => t.role === role).map((t) => t.text).join('');
  for (const p of system) assert.ok(said('system').includes(p.text.trim()), 'a system text is missing');
  let at = 0;
  const all = prompt.texts.map((t) => t.text).join('');
  for (const { role, parts } of turns) {
    for (const { text } of parts.filter((p) => p.text?.trim() && !settings.format)) {
      at = all.indexOf(text, at);
      assert.ok(at >= 0 && (role === 'system' || said(role).includes(text)), `a text of the ${role} is missing or out of order`);
    }
  }
  const media = turns.flatMap((t) => [...t.parts, ...(t.results ?? []).flatMap((r) => r.parts)]).filter((p) => p.data).map((p) => p.data);
  assert.deepEqual(prompt.media.toSorted(), media.toSorted(), 'images or documents differ');

  const calls = turns.flatMap((t, i) => (t.calls ?? []).map((c, position) => ({ ...c, result: turns[i + 1].results.find((r) => r.position === position) })));
  assert.equal(prompt.calls.length, calls.length, 'the number of tool calls differs');
  for (const [i, call] of calls.entries()) {
    const { name, args, result } = prompt.calls[i], { text } = call.result.parts[0];
    // Converse can forbid tool use only by leaving the tools out.
    if (settings.choice !== 'none' || asDeclared(call, conversation, prompt)) assert.deepEqual({ name, args }, asDeclared(call, conversation, prompt), 'a tool call differs');
    // An error and an empty result may gain a note, and an object may stay JSON.
    assert.ok(result === text || ((call.result.failed || !text || call.result.parts.length > 1) && result.includes(text)) || result === JSON.stringify({ output: text }), `a tool result differs: ${result}`);
  }
  if (settings.choice === 'none') return;
  for (const tool of tools) {
    const declared = JSON.stringify(prompt.tools.find((t) => t.description?.includes(tool.description)));
    assert.ok(declared && Object.keys(tool.args('x')).every((key) => declared.includes(JSON.stringify(key))), 'a tool or one of its parameters is missing');
  }
}

async function converse({ url, secret, vendors }, api, first, seed) {
  const client = clients[api], dice = new Generator(`switch ${api} ${first.name} ${seed}`);
  // One conversation in four moves to another model, as after a fallback.
  // A request that is not translated gains no `reasoning_content`, so a chat client cannot move to DeepSeek in a tool loop.
  const second = dice.chance(25) ? dice.pick(models.filter((m) => api !== 'chat' || m.provider !== 'deepseek')) : first, both = [first, second];
  const native = both.some((m) => NATIVE[api].includes(m.provider));
  const random = new Generator(`${api} ${first.name} ${seed}`, { native, marks: api === 'messages', media: !both.some((m) => m.textOnly),
    resultMedia: client.resultMedia, anyOrder: api === 'chat' || api === 'responses' });
  const conversation = random.conversation(), history = conversation.turns.flatMap(client.turn);
  let signed = false;
  for (let round = 0; round < ROUNDS; round++) {
    const model = round === 0 ? first : second, stream = random.chance(50), reply = random.reply(conversation);
    vendors.log.length = 0;
    vendors.play = (prompt) => (conversation.settings.format && prompt.forced ? { text: '', calls: [{ name: prompt.forced, args: JSON.parse(reply.text) }] }
      : { text: reply.text, calls: reply.calls.map((c) => asDeclared(c, conversation, prompt) ?? c) });
    const [path, body] = client.request(conversation, history, { model: routeOf(model), stream, reasoning: !NATIVE[api].includes(model.provider) || model.efforts });
    const response = await fetch(url + path, { method: 'POST', headers: { authorization: `Bearer ${secret}`, 'content-type': 'application/json', 'anthropic-version': '2023-06-01' }, body: JSON.stringify(body) });
    const text = await response.text(), [sent] = vendors.log;
    try {
      for (const { refusal } of vendors.log) assert.ok(!refusal, `the provider refused: ${refusal}`);
      assert.equal(response.status, 200, text);
      checkPrompt(sent.prompt, conversation);
      assert.ok(!signed || first !== second || !sent.prompt.reasons || sent.prompt.signed > 0, 'the reasoning behind a tool call did not come back');
      const got = client.read(stream ? [...text.matchAll(/^data: (\{[^\r\n]*)/gm)].map((m) => JSON.parse(m[1])) : JSON.parse(text));
      assert.deepEqual({ text: got.text, calls: got.calls.map(({ name, args }) => ({ name, args })) }, reply, 'the response differs');
      const next = random.userTurn(got.calls);
      signed = sent.prompt.reasons && sent.api !== 'chat' && got.calls.length > 0 && next.parts.length === 0;
      conversation.turns.push({ role: 'assistant', parts: [{ text: reply.text }], calls: reply.calls }, next);
      history.push(...got.entries, ...client.turn(next));
    } catch (e) {
      return { what: e.message.split('\n')[0], where: `seed ${seed}, ${api} to ${first.name}, round ${round} to ${model.name}`, client: JSON.stringify(body), provider: JSON.stringify(sent?.body), response: JSON.stringify(text) };
    }
  }
  return undefined;
}

test('strict providers', { timeout: 240000 + SEEDS * 30000 }, async (t) => {
  const vendors = await strictVendors(t);
  await t.test('the mocks refuse what their vendors refuse', () => checkRefusals(vendors));

  const { cluster, url, secret } = await world(t, vendors.providers);
  await cluster.apply(...models.map((m) => ({ kind: 'route', name: routeOf(m), spec: { targets: [{ provider: m.provider, model: m.name }], unsupported: 'drop' } })));
  await cluster.until('the routes are known', async () => (await fetch(`${url}/v1/models/${routeOf(models.at(-1))}`, { headers: { authorization: `Bearer ${secret}` } })).status === 200);
  for (const api of Object.keys(clients)) {
    await t.test(`conversations of a ${api} client survive every model`, async () => {
      const failures = [];
      for (let seed = FIRST; seed < FIRST + SEEDS; seed++) {
        for (const model of models) failures.push(await converse({ url, secret, vendors }, api, model, seed));
      }
      const kinds = Map.groupBy(failures.filter(Boolean), (f) => f.what);
      assert.ok(kinds.size === 0, [...kinds].map(([what, all]) => {
        const [shortest] = all.sort((a, b) => a.client.length - b.client.length);
        return [`FAILED: ${what}`, ...all.slice(0, 8).map((f) => `  at ${f.where}`), ...['client', 'provider', 'response'].map((k) => `  ${k}: ${shortest[k]}`)].join('\n');
      }).join('\n'));
    });
  }
});
