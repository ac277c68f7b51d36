// A guardrail without findings changes none of the recorded responses of real providers, native or translated.
import assert from 'node:assert';
import { execFileSync } from 'node:child_process';
import test from 'node:test';
import { assertSameResponse, clients, modelOf, quietGuardrail, replayWorld } from '../lib/replay.mjs';
import { outsideData } from '../lib/outside.mjs';

const { file, missing } = outsideData('recordings.jsonl.xz');

test('a guardrail without findings changes no recorded response', { timeout: 900000, skip: missing }, async (t) => {
  const recordings = execFileSync('xz', ['-dc', file], { maxBuffer: 2 ** 28 }).toString().trim().split('\n')
    .map((line) => JSON.parse(line)).filter((r) => r.status === 200);
  const { script, ask } = await replayWorld(t, { plain: {}, guarded: {} }, () => [quietGuardrail('guarded')]);
  const failures = [];
  let compared = 0, redacted = 0;

  for (const r of recordings) {
    const provider = r.api === 'converse' ? 'bedrock' : r.api;
    const streamType = provider === 'bedrock' ? 'application/vnd.amazon.eventstream' : 'text/event-stream';
    script.next = { body: Buffer.from(r.body, 'base64'), type: r.stream ? streamType : 'application/json' };
    script.asked = [];
    for (const client of clients) {
      const [plain, guarded] = await Promise.all(['plain', 'guarded'].map((team) => ask(team, client, modelOf(provider), r.stream)));
      if (/<[A-Z_]+_[0-9a-f]{8}>/.test(guarded.text)) {
        redacted++;
        continue;
      }
      compared += plain.status === 200;
      try {
        assertSameResponse(guarded, plain, r.stream);
      } catch (e) {
        failures.push(`${r.name} for ${client}: ${e.message.slice(0, 1500)}`);
      }
    }
  }
  t.diagnostic(`${compared} responses were compared, and ${redacted} had findings`);
  assert.equal(failures.length, 0, `${failures.length} have changed:\n${failures.slice(0, 12).join('\n')}`);
  assert.ok(compared > 0.9 * clients.length * recordings.length, `only ${compared} responses were compared`);
});
