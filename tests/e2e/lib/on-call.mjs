// Microsoft Teams and PagerDuty, which refuse what their documents rule out. Those are Teams' "Create and send messages", the
// Adaptive Cards schema 1.2, and PagerDuty's "Send an Alert Event" with the OpenAPI description of the Events API v2.
import assert from 'node:assert/strict';
import http from 'node:http';

const only = (object, names) => assert.deepEqual(Object.keys(object).filter((name) => !names.split(' ').includes(name)), []);

// `take` returns a status and a body, or throws for 400. The responses in `faults` come first.
async function serve(t, where, bytesMax, take) {
  const service = { faults: [], refused: [], bodies: [] };
  const server = http.createServer(async (req, res) => {
    const parts = [];
    for await (const part of req) parts.push(part);
    const bytes = Buffer.concat(parts);
    try {
      assert.deepEqual([req.method, req.url, req.headers['content-type']], ['POST', where, 'application/json']);
      assert.ok(bytes.length <= bytesMax);
      service.bodies.push(JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes)));
      const [status, text] = service.faults.shift() ?? take(service.bodies.at(-1));
      res.writeHead(status).end(text);
    } catch (error) {
      service.refused.push(error.message);
      res.writeHead(400).end();
    }
  });
  await new Promise((ok) => server.listen(0, '127.0.0.1', ok));
  t.after(() => { server.closeAllConnections(); server.close(); });
  return { ...service, url: `http://127.0.0.1:${server.address().port}${where}` };
}

export async function teamsServer(t) {
  const texts = [];
  const where = '/workflows/0a1b/triggers/manual/paths/invoke?api-version=1&sp=%2Ftriggers%2Fmanual%2Frun&sv=1.0&sig=hidden';
  return { texts, ...await serve(t, where, 28000, ({ type, attachments: [{ contentType, contentUrl, content }] }) => {
    assert.deepEqual([type, contentType, contentUrl], ['message', 'application/vnd.microsoft.card.adaptive', null]);
    only(content, '$schema type version body');
    const [block] = content.body, [run] = block.inlines;
    assert.deepEqual([content.type, content.version, block.type, run.type], ['AdaptiveCard', '1.2', 'RichTextBlock', 'TextRun']);
    texts.push(run.text);
    return [202, ''];
  }) };
}

export async function pagerDutyServer(t) {
  const key = '0123456789abcdef'.repeat(2), open = new Map();
  return { key, open, ...await serve(t, '/v2/enqueue', 512000, (event) => {
    const { payload, dedup_key: id } = event;
    only(event, 'payload routing_key event_action dedup_key client client_url links images');
    assert.ok(event.routing_key === key && id.length <= 255);
    if (event.event_action === 'resolve') open.delete(id);
    else {
      assert.equal(event.event_action, 'trigger');
      only(payload, 'summary timestamp severity source component group class custom_details');
      assert.ok(payload.summary && payload.summary.length <= 1024 && payload.source && Date.parse(payload.timestamp));
      assert.match(payload.severity, /^(critical|error|warning|info)$/);
      open.set(id, payload);
    }
    return [202, JSON.stringify({ status: 'success', message: 'Event processed', dedup_key: id })];
  }) };
}
