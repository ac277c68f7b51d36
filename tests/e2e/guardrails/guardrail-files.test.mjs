// Tests that guardrails read attached text files as the translator does, and refuse other files on request.
import assert from 'node:assert/strict';
import test from 'node:test';
import { provider, world } from '../lib/provider.mjs';

const ADDRESS = 'ida@harbour-mail.org', CSV = `name;mail\r\nIda Grün;${ADDRESS}\r\n`;
const file = (type, bytes) => ({ type: 'file', file: { filename: 'guests.csv', file_data: `${type ? `data:${type};base64,` : ''}${bytes.toString('base64')}` } });
const PDF = file('application/pdf', Buffer.from('%PDF-1.4\n%%EOF\n'));
const user = (...content) => ({ role: 'user', content });

test('guardrails and attached files', { timeout: 120000 }, async (t) => {
  const mock = await provider(t, {
    messages: () => ({ id: 'm', type: 'message', role: 'assistant', model: 'm', content: [{ type: 'text', text: 'Hi' }], stop_reason: 'end_turn', usage: { input_tokens: 1, output_tokens: 1 } }),
    completions: () => ({ id: 'c', object: 'chat.completion', model: 'm', choices: [{ index: 0, message: { role: 'assistant', content: 'Hi' }, finish_reason: 'stop' }], usage: { prompt_tokens: 1, completion_tokens: 1 } }),
    litellm_basic_guardrail_api: ({ body }) => ({ action: 'GUARDRAIL_INTERVENED', texts: body.texts.map((text) => text.replace('Ida', 'Someone')) }),
  });
  const { cluster, url, secret } = await world(t, { claude: { dialect: 'anthropic', base_url: mock.url }, gpt: { dialect: 'openai', base_url: mock.url } });
  const guard = (spec) => cluster.until('the guardrail is accepted', () => cluster.apply({ kind: 'guardrail', name: 'g', spec: { checks: [{ type: 'pii', action: 'redact' }], ...spec } }));
  async function ask(target, ...messages) {
    const r = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body: JSON.stringify({ model: `${target}/m`, max_tokens: 10, messages }) });
    return { status: r.status, text: await r.text(), sent: mock.asked.at(-1)?.body.messages };
  }

  await t.test('the model gets the redacted text, whatever the label, encoding and size', async () => {
    await guard({});
    for (const text of [CSV, CSV + 'Bo;none\r\n'.repeat(20000)]) {
      for (const part of [file('text/csv', Buffer.from(`\ufeff${text}`, 'utf16le')), file('application/vnd.ms-excel', Buffer.from(text, 'latin1')),
        file('application/json', Buffer.from(`\ufeff${text}`)), file('', Buffer.from(text))]) {
        const { status, sent } = await ask('claude', user(part));
        assert.equal(status, 200);
        assert.equal(sent[0].content[0].source.data.replace(/<EMAIL_\w+>/, 'hidden'), text.replace(ADDRESS, 'hidden'));
      }
    }
  });

  await t.test('a file that is not translated keeps its encoding, and a clean one its bytes', async () => {
    const clean = file('text/plain', Buffer.from('Grüße', 'latin1'));
    const { sent } = await ask('gpt', user(file('text/csv', Buffer.from(`\ufeff${CSV}`, 'utf16le')), clean, PDF));
    const [head, data] = sent[0].content[0].file.file_data.split(',');
    assert.equal(head, 'data:text/csv;base64');
    assert.match(Buffer.from(data, 'base64').toString('utf16le'), /^\ufeffname;mail\r\nIda Grün;<EMAIL_\w+>\r\n$/);
    assert.deepEqual(sent[0].content.slice(1), [clean, PDF]);
  });

  await t.test('an external check reads and edits the text', async () => {
    await guard({ checks: [{ type: 'webhook', format: 'litellm', url: mock.url, action: 'redact', timeout: '30s' }] });
    const { sent } = await ask('claude', user(file('text/csv', Buffer.from(CSV))));
    assert.equal(sent[0].content[0].source.data, CSV.replace('Ida', 'Someone'));
  });

  await t.test('a PDF is refused on request, also in a long conversation that has passed before', async () => {
    const history = [user({ type: 'text', text: 'word '.repeat(8000) }, PDF), { role: 'assistant', content: 'Hi' }, user({ type: 'text', text: 'More' })];
    await guard({});
    assert.equal((await ask('gpt', ...history)).status, 200);
    await cluster.apply({ kind: 'guardrail', name: 'files', spec: { uninspectable_files: 'block', checks: [{ type: 'webhook', url: mock.url, timeout: '30s' }] } });
    const { status, text } = await ask('gpt', ...history);
    assert.equal(status, 403);
    assert.match(text, /a file that cannot be inspected in messages\.0/);
    await cluster.admin('DELETE', 'guardrails/files');
  });

  await t.test('a PDF is refused whatever its label, and whatever precedes its header', async () => {
    await guard({ uninspectable_files: 'block' });
    for (const junk of ['junk\n', '\xff\xfe', ' '.repeat(5000)]) {
      assert.equal((await ask('gpt', user(file('text/plain', Buffer.from(`${junk}%PDF-1.4\n1 0 obj<<>>endobj\n`, 'latin1'))))).status, 403);
    }
    assert.equal((await ask('gpt', user(file('text/plain', Buffer.from('A file starts with %PDF-1.4 and has objects.'))))).status, 200);
  });

  await t.test('with an answer, the conversation goes on without the file', async () => {
    await guard({ uninspectable_files: 'block', answer: 'No files, please.' });
    assert.match((await ask('gpt', user(PDF))).text, /No files, please/);
    const { text, sent } = await ask('gpt', user(PDF), { role: 'assistant', content: 'No files, please.' }, user({ type: 'text', text: 'Then this' }));
    assert.match(text, /"Hi"/);
    assert.doesNotMatch(JSON.stringify(sent), /file_data/);
  });
});
