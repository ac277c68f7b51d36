// The vendors' own SDKs read the simulator's cost and usage reports, through pages and rate limits.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import test from 'node:test';
import { promisify } from 'node:util';
import Anthropic from '@anthropic-ai/sdk';
import { ReportPageCursor } from '@anthropic-ai/sdk/core/pagination';
import { python } from '../lib/python.mjs';
import { post } from '../lib/vendors/client.mjs';
import { adminKeyOf } from '../lib/vendors/reports.mjs';
import { keyOf, listsMissing, Simulator } from '../lib/vendors/simulator.mjs';

const DAY_MS = 86_400_000, START = Date.UTC(2026, 10, 1), END = Date.UTC(2026, 11, 1);
const messages = [{ role: 'user', content: 'one '.repeat(2000) }];
const sum = (values) => values.reduce((a, b) => a + b, 0);

// The SDK validates each response against its types, and this also refuses members that they lack.
const READ_OPENAI = `
import json, sys
from openai import OpenAI
usage = OpenAI(admin_api_key=sys.argv[1], base_url=sys.argv[2], _strict_response_validation=True).admin.organization.usage
def read(report, *groups):
    more = {}
    while True:
        page = report(start_time=${START / 1000}, end_time=${END / 1000}, limit=31, group_by=list(groups), **more)
        for result in (result for bucket in page.data for result in bucket.results):
            assert not result.model_extra, result
            yield result.to_dict()
        if not page.has_more:
            return
        more = {"page": page.next_page}
json.dump({"costs": [*read(usage.costs, "line_item", "api_key_id", "project_id")],
           "usage": [*read(usage.completions, "model", "service_tier", "batch"), *read(usage.embeddings, "model")]}, sys.stdout)
`;

test('the cost reports', { skip: listsMissing }, async (t) => {
  const simulator = await Simulator.start(), { port } = new URL(simulator.url);
  t.after(() => simulator.stop());
  simulator.projects = { second: 'second' };
  for (const [day, account] of [[0], [11, 'second'], [29], [30]]) {
    simulator.now = () => START + day * DAY_MS + 5000;
    const openai = { authorization: `Bearer ${keyOf('openai', account)}` };
    await post(port, '/openai/global/v1/chat/completions', openai, { model: 'gpt-5.4', max_completion_tokens: 500, messages });
    await post(port, '/openai/global/v1/embeddings', openai, { model: 'text-embedding-3-small', input: messages[0].content });
    await post(port, '/anthropic/global/v1/messages', { 'x-api-key': keyOf('anthropic', account) }, { model: 'claude-sonnet-4-5', max_tokens: 500, messages });
  }
  assert.deepEqual(simulator.log.filter((entry) => !entry.usd), []);
  const assertBill = (vendor, usd) => assert.ok(Math.abs(usd - simulator.bill((entry) => entry.vendor === vendor && entry.at < END)) < 1e-7);
  const wasLimited = (path) => simulator.reports.log.some((request) => request.path === path && request.status === 429);
  // The first request of each SDK is refused, and the SDK waits as it is told to.
  t.beforeEach(() => Object.assign(simulator.reports, { failures: [429] }));

  const skip = !python('openai') && 'the OpenAI SDK for Python is missing; see the step pip-openai in tests/steps.toml';
  await t.test('of OpenAI have the types of its SDK, and add up to the bill', { skip }, async () => {
    const { stdout } = await promisify(execFile)(python('openai'), ['-c', READ_OPENAI, adminKeyOf('openai'), `${simulator.url}/openai/global/v1`], { env: {} });
    const { costs, usage } = JSON.parse(stdout);
    assertBill('openai', sum(costs.map((cost) => cost.amount.value)));
    assert.equal(sum(costs.map((cost) => cost.quantity)), sum(usage.map((one) => one.input_tokens + (one.output_tokens ?? 0))));
    assert.ok(wasLimited('/v1/organization/costs'));
  });

  await t.test('of Anthropic are in cents, and its SDK follows their pages', async () => {
    const client = new Anthropic({ apiKey: adminKeyOf('anthropic'), baseURL: `${simulator.url}/anthropic/global` });
    async function read(path, groups) {
      const query = { starting_at: new Date(START).toISOString(), ending_at: new Date(END).toISOString(), limit: 31, group_by: groups }, buckets = [];
      for await (const bucket of client.getAPIList(`/v1/organizations/${path}`, ReportPageCursor, { query })) buckets.push(bucket);
      assert.equal(buckets.length, 30);
      return buckets.flatMap((bucket) => bucket.results);
    }
    const costs = await read('cost_report', ['description', 'workspace_id']), usage = await read('usage_report/messages', ['model']);
    assertBill('anthropic', sum(costs.map((cost) => cost.amount / 100)));
    assert.deepEqual([...new Set(costs.map((cost) => cost.workspace_id))], [null, 'second']);
    assert.equal(sum(usage.map((one) => one.output_tokens)), 3 * 500);
    assert.ok(wasLimited('/v1/organizations/cost_report'));
  });
});
