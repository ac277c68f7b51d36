// Walks the response types of the official SDKs. Every field and enum value must change what a client of another dialect gets,
// be reported in x-quorate-ignored, or fail the request, unless it is listed here as skipped.
import assert from 'node:assert';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';
import { loadShapes, probes } from '../lib/sdk-types.mjs';

const NORMAL = ['stop', 'tool_calls', 'function_call', 'end_turn', 'stop_sequence', 'tool_use', 'STOP', 'completed'];
const STOP_REASON = /(?:finish_reason|stop_reason|finishReason|blockReason|^status|incomplete_details\.reason)=(.*)/;

const any = (...patterns) => new RegExp(patterns.map((p) => p.source).join('|'));

// `skip` matches what the walk leaves out, and says why. Usage and log probabilities have tests of their own.
const DIALECTS = {
  chat: {
    type: ['openai/resources/chat/completions', 'ChatCompletion'],
    skip: any(/^usage|\.logprobs/,
      /^(id|created|object|service_tier|system_fingerprint|metadata)|\.(index|role)$/), // The envelope, which the gateway writes itself.
  },
  responses: {
    type: ['openai/resources/responses/responses', 'Response'],
    model: 'gpt-5-codex-',
    skip: any(/^(?!$|output$|output\[|status|incomplete|error|model$|moderation)|\.logprobs/, // The envelope repeats the request.
      /^output\[\]\.\{(?!message|reasoning|function_call\}|custom_tool_call\})[^}]*\}\.(?!type$)/, // Hosted tools are reported whole.
      /\{web_search_call\}|\{url_citation\}\.\w+_index/, // A search arrives as citations, which Messages attaches to blocks.
      /\}\.async(=|$)/, // This needs a tool that a translated request cannot have.
      /\{reasoning\}\.content|\{message\}\.type/, // The raw reasoning is used only if there is no summary.
      /\}\.(id|role|status|phase|caller|namespace)$|(content|summary)\[\].*\.type$/), // Labels of items and parts.
  },
  messages: {
    type: ['@anthropic-ai/sdk/resources/messages', 'Message'],
    skip: any(/^usage/, /^(id|role|type|diagnostics)/, // The envelope.
      /^content\[\]\.\{(?!text\}|thinking|redacted|tool_use)[^}]*\}\.(?!type$)/, // Hosted tools are reported whole.
      /\{(server_tool_use|web_search_tool_result)\}/, // A search arrives as citations.
      /\.(caller|toolset_name)$/, // These need tools that a translated request cannot have.
      /^stop_(details|sequence)/, // Chat Completions has only the stop reason.
      /\{(web_search|search)_result_location\}\.(?!url|source|title)/), // It cites a page by its URL and title.
  },
  gemini: {
    type: ['@google/genai', 'GenerateContentResponse'],
    skip: any(/^usage|[lL]ogprobs|tokenCount/, /^(sdk|automatic)/, // The last two are the SDK's own.
      /^(createTime|responseId|modelStatus)|\.(index|role|safetyRatings|continuationToken)$/, // The envelope.
      /parts\[\]\.(?!functionCall|inlineData)\w+\./, // Other parts are reported whole.
      /\.(willContinue|mimeType|thought|thoughtSignature|finishMessage|blockReasonMessage)$/, // These qualify another field.
      /\.groundingMetadata/), // Citations combine several fields; see test_citations.c.
  },
};

test('nothing in a response is dropped silently', { timeout: 180000 }, async (t) => {
  let body;
  const mock = await provider(t, { '/': () => (typeof body === 'string' ? body : { body }) });
  const { url, secret } = await world(t, {
    chat: { dialect: 'openai', base_url: `${mock.url}/v1` },
    responses: { dialect: 'openai', base_url: `${mock.url}/v1`, responses: true },
    messages: { dialect: 'anthropic', base_url: mock.url },
    gemini: { dialect: 'gemini', base_url: mock.url },
  });
  const shapes = loadShapes(Object.fromEntries(Object.entries(DIALECTS).map(([name, { type }]) => [name, type])));
  let models = 0;
  // Returns what a client gets for the provider's response, without what differs between any two requests.
  const translate = async (name, response, client = name === 'messages' ? 'chat/completions' : 'messages', more = {}) => {
    body = response;
    const model = `${DIALECTS[name].model ?? 'm'}${models++}`;
    const r = await fetch(`${url}/v1/${client}`, { method: 'POST', headers: { authorization: `Bearer ${secret}` },
      body: JSON.stringify({ model: `${name}/${model}`, max_tokens: 99, messages: [{ role: 'user', content: 'hi' }], ...more }) });
    const text = (await r.text()).replaceAll(r.headers.get('x-request-id'), 'ID').replaceAll(`"${model}"`, '"MODEL"').replace(/"created":\d+/, '"created":0');
    return { status: r.status, ignored: r.headers.get('x-quorate-ignored'), text };
  };

  for (const [name, { skip }] of Object.entries(DIALECTS)) {
    await t.test(name, async () => {
      const dropped = [];
      for (const { path, value, others } of probes(shapes[name], { skip: (at) => skip.test(at), sample })) {
        const got = await translate(name, complete(name, value, path));
        const reason = STOP_REASON.exec(path)?.[1];
        if (reason !== undefined) {
          const normal = /"(finish_reason|stop_reason)":"(stop|tool_calls|end_turn|stop_sequence|tool_use)"/.test(got.text);
          assert.equal(normal, NORMAL.includes(reason), `${path}: ${got.text}`);
        } else if (got.status === 200 && got.ignored === null) {
          const other = await translate(name, complete(name, others[0] ?? without(value, path), path));
          if (other.text === got.text) dropped.push(path);
        }
      }
      assert.equal(dropped.join('\n'), '');
    });
  }

  await t.test('an unknown stop reason is reported, and the response counts as incomplete', async () => {
    const got = await translate('chat', { choices: [{ finish_reason: 'bored', message: { content: 'Half' } }] });
    assert.deepEqual([JSON.parse(got.text).stop_reason, got.ignored], ['max_tokens', 'response.stop_reason.bored']);
  });

  const images = { candidates: [{ finishReason: 'STOP', content: { parts: ['AAAA', 'BBBB'].map((data) => ({ inlineData: { mimeType: 'image/png', data } })) } }],
    usageMetadata: { promptTokenCount: 12, cachedContentTokenCount: 2, totalTokenCount: 20 } };

  await t.test('all generated images arrive', async () => {
    const { choices } = JSON.parse((await translate('gemini', images, 'chat/completions')).text);
    assert.deepEqual(choices[0].message.images.map((i) => i.image_url.url), ['data:image/png;base64,AAAA', 'data:image/png;base64,BBBB']);
    assert.deepEqual(JSON.parse((await translate('gemini', images)).text).content.map((b) => b.source.data), ['AAAA', 'BBBB']);
  });

  await t.test('a Messages stream has the images, and the input tokens at its start', async () => {
    const { text } = await translate('gemini', `data: ${JSON.stringify(images)}\n\n`, 'messages', { stream: true });
    const events = [...text.matchAll(/^data: (.*)/gm)].map((m) => JSON.parse(m[1]));
    assert.deepEqual([events[0].message.usage.input_tokens, events[0].message.usage.cache_read_input_tokens], [10, 2]);
    assert.deepEqual(events.filter((e) => e.content_block).map((e) => [e.index, e.content_block.source.data]), [[0, 'AAAA'], [1, 'BBBB']]);
  });
});

function sample(at, shape) {
  if (shape.kind === 'string' && at.endsWith('mimeType')) return 'image/png';
  if (shape.kind === 'string' && at.endsWith('arguments')) return '{"a":1}';
  return at.endsWith('index') ? 0 : undefined;
}

// Adds what a response needs where the SDK's type makes it optional, and clears the failures that its type requires as nullable.
function complete(name, value, path) {
  if (name === 'gemini') return { candidates: [], ...value };
  if (path.includes('finish_reason')) value.choices[0].message.refusal = null; // A refusal has its own stop reason.
  const cleared = ['error', 'incomplete_details', 'container'].filter((member) => !path.startsWith(member));
  return { ...value, ...Object.fromEntries(cleared.map((member) => [member, null])) };
}

// Removes the required field that @path names.
function without(value, path) {
  const copy = structuredClone(value), steps = path.replace(/=.*|\.?\{[^}]*\}/g, '').replaceAll('[]', '.0').split('.');
  delete steps.slice(0, -1).reduce((v, step) => v[step], copy)[steps.at(-1)];
  return copy;
}
