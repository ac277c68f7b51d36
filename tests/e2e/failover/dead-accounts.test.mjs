// A dead account fails over in the APIs whose probe has no input, while a block stays and nothing is generated.
import assert from 'node:assert/strict';
import test from 'node:test';
import { fails, targets } from '../lib/targets.mjs';

const TEXT = 'A secret plan.';
const json = (fields) => (model) => JSON.stringify({ model, ...fields });
function form(model) {
  const body = new FormData();
  body.set(...(model ? ['model', model] : ['purpose', 'user_data']));
  body.set('file', new Blob([TEXT]), 'a.bin');
  return body;
}
const APIS = [
  ['images/generations', json({ prompt: TEXT })], ['images/generations', json({ prompt: TEXT }), 'gemini', 'gemini-2.5-flash-image'], ['images/edits', form],
  ['audio/speech', json({ input: TEXT, voice: 'alloy' })], ['audio/transcriptions', form], ['videos', json({ prompt: TEXT })],
  ['moderations', json({ input: TEXT })], ['rerank', json({ query: TEXT, documents: ['a'] })],
  ['embeddings', json({ input: TEXT }), 'gemini'], ['embeddings', json({ input: TEXT }), 'bedrock', 'amazon.titan-embed-text-v2:0'],
];
const error = (status, message) => fails(status, { error: { message } });
const filter = (block, empty = error(400, 'Missing required parameter.')) => (res, q) => (q.raw.includes(TEXT) ? block : empty)(res);
const serves = fails(200, { id: 'file-1', data: [] });

test('dead accounts', async (t) => {
  const w = await targets(t);
  let n = 0;
  async function post(path, body, headers) {
    const from = w.received.length;
    const r = await fetch(`${w.url}/v1/${path}`, { method: 'POST', headers: { authorization: `Bearer ${w.secret}`, ...headers }, body });
    // The node polls an accepted video in the background.
    return { status: r.status, text: await r.text(), seen: w.received.slice(from).filter(({ url }) => url !== '/spare/v1/videos/file-1') };
  }
  await w.cluster.apply(w.provider('spare', serves));

  for (const [path, body, dialect = 'openai', model = 'm'] of APIS) {
    await t.test(`${path} at ${dialect}`, async () => {
      for (const [behave, expected] of [[error(403, 'Your key was reported as leaked.'), 200], [error(400, 'User location is not supported.'), 200],
        [error(503, 'Policy checks are unavailable.'), 200], [filter(error(403, 'No.')), 403], [filter(error(409, 'No.')), 409],
        [filter(error(500, 'sensitive words')), 500], [filter(error(403, 'No.'), error(403, 'Closed.')), 403], [error(400, 'Invalid request.'), 400]]) {
        const name = `p${n++}`;
        await w.cluster.apply(w.provider(name, behave, 'chat', { dialect }),
          { kind: 'route', name, spec: { targets: [{ provider: name, model }], fallbacks: [{ provider: 'spare', model: 'm' }] } });
        const { status, text, seen: [first, probe, ...rest] } = await post(path, body(name));
        assert.deepEqual([status, probe.url, rest.length], [expected, first.url, expected === 200 ? 1 : 0], text);
        assert.match(probe.raw, /^(\{\}|\{"model":"m"\}|--\S+\r\n.* name="model"\r\n\r\nm\r\n--\S+--\r\n)$/);
      }
    });
  }

  await t.test('an upload moves to the next credential, and its probe only reads', async () => {
    const methods = [];
    await w.cluster.apply(w.provider('store', (res) => {
      methods.push(res.req.method);
      (res.req.headers.authorization.endsWith('dead') ? error(403, 'Gone.') : serves)(res);
    }, 'chat', { api_keys: [{ value: 'credential-dead' }, { value: 'credential-live' }] }));
    const { status, text } = await post('files', form(), { 'x-quorate-provider': 'store' });
    assert.deepEqual([status, methods], [200, ['POST', 'GET', 'POST']], text);
  });
});
