// An incoming webhook that refuses what Slack refuses, with Slack's error codes.
import { once } from 'node:events';
import http from 'node:http';
import { text } from 'node:stream/consumers';

const PATH = '/services/T000/B000/hidden';

export async function slackServer(t) {
  const messages = [];
  const server = http.createServer(async (req, res) => {
    const body = JSON.parse(await text(req));
    if (req.url !== PATH) return res.writeHead(404).end('no_service');
    if (typeof body.text !== 'string' || body.text === '') return res.writeHead(400).end('no_text');
    messages.push({ ...body, id: req.headers['x-quorate-event-id'] });
    return res.end('ok');
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => { server.closeAllConnections(); server.close(); });
  return { messages, url: `http://127.0.0.1:${server.address().port}${PATH}` };
}
