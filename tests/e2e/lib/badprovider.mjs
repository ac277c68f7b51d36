// A provider that misbehaves in the way that the model's name says. It keeps what it was sent.
import http from 'node:http';
import { isHealthProbe, refusesList } from './provider.mjs';
import { reset } from './reset.mjs';

const chunk = (delta, finish = null) => `data: ${JSON.stringify({ id: 'c', object: 'chat.completion.chunk', created: 0, model: 'm', choices: [{ index: 0, delta, finish_reason: finish }] })}\n\n`;
const usage = { prompt_tokens: 3, completion_tokens: 2, total_tokens: 5 };
const whole = { id: 'c', object: 'chat.completion', created: 0, model: 'm', choices: [{ index: 0, message: { role: 'assistant', content: 'fine' }, finish_reason: 'stop' }] };
const sse = { 'content-type': 'text/event-stream' };
const json = { 'content-type': 'application/json' };

function refuse(res, status, error, headers = {}) {
  res.writeHead(status, { ...json, ...headers });
  res.end(JSON.stringify({ error }));
}
function stream(res, ...events) {
  res.writeHead(200, sse);
  res.write(events.join(''));
}

// Each is told the request, the answer, and the credential that came with it.
const ways = {
  ok(req, res, key, body) {
    if (!body.stream) return res.writeHead(200, { ...json, 'set-cookie': 'a=b', 'x-ratelimit-limit-requests': '1', 'x-request-id': 'theirs', server: 'theirs' }).end(JSON.stringify({ ...whole, usage }));
    stream(res, chunk({ content: 'fine' }), chunk({}, 'stop'), body.stream_options?.include_usage ? `data: ${JSON.stringify({ choices: [], usage })}\n\n` : '', 'data: [DONE]\n\n');
    return res.end();
  },
  'echo-401': (req, res, key) => refuse(res, 401, { message: `Incorrect API key provided: ${key}`, type: 'invalid_request_error' }),
  'echo-403': (req, res, key) => refuse(res, 403, { message: `not for ${key}` }),
  'echo-400': (req, res, key) => refuse(res, 400, { message: `the key ${key} is odd` }),
  'echo-500': (req, res, key) => refuse(res, 500, { message: `the key ${key} is odd` }),
  'echo-header': (req, res, key) => refuse(res, 400, { message: 'no' }, { 'x-debug-key': key }),
  'html-200': (req, res) => res.writeHead(200, { 'content-type': 'text/html' }).end('<html>busy</html>'),
  'html-500': (req, res) => res.writeHead(500, { 'content-type': 'text/html' }).end('<html>oops</html>'),
  'html-as-json': (req, res) => res.writeHead(200, json).end('<html>busy</html>'),
  'html-as-json-400': (req, res) => res.writeHead(400, json).end('<html>busy</html>'),
  truncated(req, res) { stream(res, chunk({ content: 'half' })); setTimeout(() => res.destroy(), 20); },
  'ends-early'(req, res) { stream(res, chunk({ content: 'half' })); res.end(); },
  'truncated-json'(req, res) { res.writeHead(200, { ...json, 'content-length': '5000' }); res.write('{"id":"c","choices":[{"mess'); setTimeout(() => res.destroy(), 20); },
  'short-json': (req, res) => res.writeHead(200, json).end('{"id":"c","choices":[{"mess'),
  'truncated-400'(req, res) { res.writeHead(400, { ...json, 'content-length': '5000' }); res.write('{"error":{"message":"abc'); setTimeout(() => res.destroy(), 20); },
  retired: (req, res) => refuse(res, 404, { message: 'The model `retired` does not exist', type: 'invalid_request_error', code: 'model_not_found' }),
  misnamed: (req, res) => res.writeHead(400, json).end('{"object":"error","message":"Invalid model: misnamed","type":"invalid_model","code":"1500"}'),
  'large-400': (req, res) => refuse(res, 400, { message: 'x'.repeat(200000) }),
  'error-first'(req, res) { stream(res, 'data: {"error":{"message":"no today","type":"server_error"}}\n\n'); res.end(); },
  'error-later'(req, res) { stream(res, chunk({ content: 'half' }), 'data: {"error":{"message":"no more","type":"server_error"}}\n\n'); res.end(); },
  'no-usage'(req, res, key, body) {
    if (!body.stream) return res.writeHead(200, json).end(JSON.stringify(whole));
    stream(res, chunk({ content: 'fine' }), chunk({}, 'stop'), 'data: [DONE]\n\n');
    return res.end();
  },
  'odd-usage': (req, res) => res.writeHead(200, json).end(JSON.stringify({ ...whole, usage: { prompt_tokens: -5, completion_tokens: 1e300, total_tokens: 'x' } })),
  redirect: (req, res) => res.writeHead(302, { location: 'http://127.0.0.1:1/' }).end(),
  empty: (req, res) => res.writeHead(200, json).end(),
  'no-content': (req, res) => res.writeHead(204).end(),
  silent() {},
  later(req, res) { req.socket.server.emit('held', () => res.writeHead(200, json).end(JSON.stringify({ ...whole, usage })), res); },
  'error-in-200': (req, res) => res.writeHead(200, json).end('{"error":{"message":"no today","code":502}}'),
  hangs(req, res) { stream(res, chunk({ content: 'half' })); },
  gzip: (req, res) => res.writeHead(200, { ...json, 'content-encoding': 'gzip' }).end(Buffer.from('1f8b0800', 'hex')),
  limited: (req, res) => refuse(res, 429, { message: 'slow down', code: 'rate_limit_exceeded' }, { 'retry-after': '7' }),
  'no-credit': (req, res) => refuse(res, 429, { message: 'pay', code: 'insufficient_quota' }),
  garbage: (req) => req.socket.end('HTTP/1.1 200 OK\r\nbad header\r\n\r\n'),
  resets: (req) => reset(req.socket),
  smuggles: (req) => req.socket.end('HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: 2\r\ntransfer-encoding: chunked\r\n\r\n{}'),
  'huge-head': (req) => req.socket.end(`HTTP/1.1 200 OK\r\nx: ${'a'.repeat(200000)}\r\n\r\n`),
  'not-sse': (req, res) => res.writeHead(200, sse).end('{"this":"is no stream"}'),
};

export class BadProvider {
  static ways = Object.keys(ways);

  static async start() {
    const p = new BadProvider();
    p.seen = [];
    p.server = http.createServer(async (req, res) => {
      if (refusesList(req, res)) return;
      const parts = [];
      res.on('error', () => {});
      for await (const part of req) parts.push(part);
      const text = Buffer.concat(parts).toString();
      const body = JSON.parse(text);
      p.seen.push({ headers: req.headers, url: req.url, text });
      const key = req.headers['x-api-key'] ?? req.headers.authorization?.slice(7);
      const passes = body.model === 'later' && isHealthProbe(text); // A test must not take a probe for the call that it awaits.
      (passes ? ways.ok : ways[body.model] ?? ways.ok)(req, res, key, body);
    });
    await new Promise((ok) => p.server.listen(0, '127.0.0.1', ok));
    p.url = `http://127.0.0.1:${p.server.address().port}/v1`;
    return p;
  }

  stop() {
    this.server.closeAllConnections();
    return new Promise((ok) => this.server.close(ok));
  }
}
