// Guardrails against the real Presidio, and the traffic with the other vendors' services against their SDKs.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { asked, aws, guarded } from '../lib/guard-services.mjs';
import { here } from '../lib/here.mjs';
import { python } from '../lib/python.mjs';

const interpreter = python('guardrails'), spacy = path.join(process.env.QUORATE_ROOT, 'build', 'conda-spacy-model-en_core_web_sm');
const skip = interpreter && fs.existsSync(spacy) ? false : 'Presidio is not installed: script/test --only guardrail-vendors';

async function startPresidio(t) {
  const server = spawn(interpreter, [path.join(here, 'lib', 'presidio_server.py'), spacy], { stdio: ['ignore', 'pipe', 'inherit'] });
  const closed = once(server, 'close');
  t.after(async () => { server.kill('SIGKILL'); await closed; });
  const [port] = await Promise.race([once(server.stdout, 'data'), closed.then(() => assert.fail('Presidio did not start'))]);
  return `http://127.0.0.1:${Number(port)}`;
}

test('guardrails work with the vendors\' own code', { skip, timeout: 540000 }, async (t) => {
  const [url, { cluster, model, exchanges, ask, sent }] = await Promise.all([startPresidio(t), guarded(t)]);

  await t.test('Presidio finds names and places, which are redacted and restored', async () => {
    const check = { type: 'webhook', format: 'presidio', url, categories: ['PERSON', 'LOCATION'], timeout: '60s' };
    await cluster.apply(asked('names', [{ type: 'pii', action: 'redact' }, { ...check, action: 'redact', restore: true, except: ['Paris'] }]), asked('no-names', check));
    const text = 'Thanks 💣 for the café. My name is John Smith, I live in Chicago and I like Paris. Write to js@example.com.';
    await ask('names', { text, tools: true, history: [{ calls: [{ name: 'weather', args: { note: 'Call John Smith today' }, result: 'Done.' }] }] });
    const { messages } = JSON.parse(sent()), [person] = /<PERSON_\w+>/.exec(sent());
    assert.match(messages[1].content[0].text, /^Thanks 💣 for the café\. My name is <PERSON_\w+>, I live in <LOCATION_\w+> and I like Paris\. Write to <EMAIL_\w+>\.$/u);
    assert.doesNotMatch(JSON.parse(messages[2].tool_calls[0].function.arguments).note, /Smith/);
    model.answer = { text: `Hello ${person}!` };
    for (const stream of [false, true]) assert.equal((await ask('names', text, { stream })).text, 'Hello John Smith!');
    assert.match((await ask('no-names', 'My name is John Smith.')).raw, /blocked this request: PERSON/);
    assert.equal((await ask('no-names', 'How do I sort a list?')).status, 200);
  });

  await t.test('requests, responses and signatures agree with the SDKs', async () => {
    model.answer = {};
    for (const guard of ['bedrock', 'model_armor', 'azure_content_safety']) {
      for (const q of ['hello', 'I am Anna', 'bad', { text: 'hi', image: true }]) assert.notEqual((await ask(guard, q)).status, 503);
    }
    const run = spawnSync(interpreter, [path.join(here, 'lib', 'guard_schemas.py'), aws.id, aws.secret], { input: JSON.stringify(exchanges), encoding: 'utf8' });
    assert.equal(run.status, 0, run.stderr);
    assert.deepEqual(JSON.parse(run.stdout), ['apply', 'image:analyze', 'sanitizeModelResponse', 'sanitizeUserPrompt', 'text:analyze']);
  });
});
