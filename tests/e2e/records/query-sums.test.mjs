// Tests that a sum counts usage once when a parent repeats that of its child, wherever and whenever the two arrive.
import assert from 'node:assert';
import test from 'node:test';
import { Cluster } from '../lib/cluster.mjs';
import { post, teamsWithKeys } from '../lib/records.mjs';

function span(trace, id, parent, operation, tokens) {
  const ms = Date.now();
  return { traceId: trace.padStart(32, '0'), spanId: id.padStart(16, '0'), parentSpanId: parent && parent.padStart(16, '0'), name: operation,
    startTimeUnixNano: `${ms}000000`, endTimeUnixNano: `${ms + 9}000000`,
    attributes: [{ key: 'gen_ai.operation.name', value: { stringValue: operation } }, { key: 'gen_ai.usage.input_tokens', value: { intValue: tokens } }] };
}

test('a parent and its child count once, also if a query has run between them', async (t) => {
  const c = await Cluster.start();
  t.after(() => c.stop());
  const { a: key } = await teamsWithKeys(c, { a: {} });
  const send = (n, ...spans) => post(c, c.nodes[n], key, '/v1/traces', { resourceSpans: [{ scopeSpans: [{ spans }] }] });
  const hasSums = async (count, tokens) => {
    for (const n of c.nodes) {
      const { groups } = await c.admin('POST', 'query', { filter: 'kind!=request', measures: 'count,sum(input_tokens)' }, n);
      assert.deepEqual([groups[0].count, groups[0]['sum(input_tokens)']], [count, tokens], n.name);
    }
  };
  const agent = (trace, tokens) => span(trace, 'a', '', 'invoke_agent', tokens);
  const call = (trace, tokens, parent = 'a') => span(trace, 'c', parent, 'chat', tokens);

  await send(0, agent('1', 1), call('1', 1), agent('2', 10), call('3', 100), agent('4', 1000), call('4', 1000, 'b'));
  await hasSums(6, 2111);
  await send(1, call('2', 10));
  await hasSums(7, 2111);
  await send(2, agent('3', 130));
  await hasSums(8, 2141);
  await send(1, span('4', 'b', 'a', 'execute_tool', 0)); // This links the agent to the call below it.
  await hasSums(9, 1141);
});
