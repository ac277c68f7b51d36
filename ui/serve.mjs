// The server of `ui/bundle --watch`. It serves a directory at /ui/, and passes all other requests to a node.
import fs from 'node:fs/promises';
import http from 'node:http';
import https from 'node:https';
import path from 'node:path';
import { pipeline } from 'node:stream';

const TYPES = { '.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css', '.svg': 'image/svg+xml' };
const [directory, endpoint, port] = process.argv.slice(2);
const admin = new URL(endpoint);

async function sendFile(name, response) {
  try {
    const content = await fs.readFile(path.join(directory, name));
    const type = TYPES[path.extname(name)] ?? 'application/octet-stream';
    response.writeHead(200, { 'content-type': type, 'cache-control': 'no-store' }).end(content);
  } catch {
    response.writeHead(404).end('There is no such file. If the build has failed, the terminal shows why.\n');
  }
}

function forward(request, response) {
  const options = { method: request.method, path: request.url, headers: { ...request.headers, host: admin.host } };
  const upstream = (admin.protocol === 'https:' ? https : http).request(admin, options, (reply) => {
    response.writeHead(reply.statusCode, reply.headers).flushHeaders();
    pipeline(reply, response, () => {}); // A failure of either side closes the other.
  });
  upstream.on('error', (error) => {
    if (!response.headersSent) response.writeHead(502).end(`${admin.origin} does not respond: ${error.message}\n`);
  });
  response.on('close', () => upstream.destroy());
  request.pipe(upstream);
}

const server = http.createServer((request, response) => {
  const file = /^\/ui\/([\w.-]*)(\?|$)/.exec(request.url);
  if (file) sendFile(file[1] || 'index.html', response);
  else forward(request, response);
});
server.listen(Number(port), '127.0.0.1', () => {
  console.log(`The dashboard of ${admin.origin} is at http://127.0.0.1:${server.address().port}/ui/`);
});
