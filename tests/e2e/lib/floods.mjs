// Clients that try to make a node hold memory. Each flood opens a bounded number of connections to loopback, sends a bounded
// number of bytes, and reads nothing.
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import net from 'node:net';
import tls from 'node:tls';
import { crc32 } from 'node:zlib';

export const MIB = 2 ** 20;
export const times = (length, make) => Promise.all(Array.from({ length }, make));
const join = (parts) => Buffer.concat(parts.map((part) => (Buffer.isBuffer(part) ? part : Buffer.from(part))));
const repeat = (bytes, n) => Buffer.alloc(bytes.length * n, bytes);

// Returns a figure of the process, such as VmRSS or VmHWM, in MiB.
export function memoryOf(node, name) {
  return new RegExp(`${name}:\\s*(\\d+)`).exec(fs.readFileSync(`/proc/${node.process.pid}/status`, 'utf8'))[1] / 1024;
}

// An admin token with a valid checksum, so that only the Raft loop can tell that it does not exist.
export function madeUpToken() {
  const head = `qt-${randomBytes(16).toString('hex')}`, digits = '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';
  return head + Array.from({ length: 6 }, (_, i) => digits[Math.floor(crc32(head) / 62 ** (5 - i)) % 62]).join('');
}

export const head = (method, path, headers = {}) => `${method} ${path} HTTP/1.1\r\nhost: h\r\n${
  Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`).join('')}\r\n`;
export const bearer = (token) => ({ authorization: `Bearer ${token}` });

const DATA = 0, HEADERS = 1, SETTINGS = 4, PING = 6, END_STREAM = 1, END_HEADERS = 4;

function frame(type, flags, stream, payload = Buffer.alloc(0)) {
  const start = Buffer.alloc(9);
  start.writeUIntBE(payload.length, 0, 3);
  start.set([type, flags], 3);
  start.writeUInt32BE(stream, 5);
  return join([start, payload]);
}

// RFC 7541, 5.1 and 6.2. A header that enters the table can be repeated with the single byte 0xbe.
function hpackString(text) {
  const length = [Math.min(text.length, 127)];
  for (let rest = text.length - 127, more = rest >= 0; more; more = rest > 127, rest >>= 7) length.push((rest & 127) | (rest > 127 ? 128 : 0));
  return join([length, text]);
}
const literal = (name, value, isIndexed = false) => join([[isIndexed ? 0x40 : 0], hpackString(name), hpackString(value)]);
const block = (method, path, headers = {}) => join(Object.entries({ ':method': method, ':scheme': 'http', ':path': path, ':authority': 'h', ...headers })
  .map(([name, value]) => literal(name, value)));
const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';
const preface = join([PREFACE, frame(SETTINGS, 0, 0)]);
const shutWindows = join([PREFACE, frame(SETTINGS, 0, 0, Buffer.from([0, 4, 0, 0, 0, 0]))]); // No response body can be sent.
const streams = (n, make) => join(Array.from({ length: n }, (_, i) => make(2 * i + 1)));

const upgrade = (key) => head('GET', '/v1/responses', { ...bearer(key), connection: 'upgrade', upgrade: 'websocket',
  'sec-websocket-version': 13, 'sec-websocket-key': randomBytes(16).toString('base64') });
const wsFrame = (first, text) => join([[first, 0x80 | text.length, 0, 0, 0, 0], text]);

// A worker reads every socket that it wants to read in each turn of its loop, and a response takes a turn. In so many turns it would
// empty the kernel's buffers.
const TURNS = 64;
const probes = new Map();
async function takeTurns(port, isTls) {
  const agent = new (isTls ? https : http).Agent({ keepAlive: true, rejectUnauthorized: false });
  for (let i = 0; i < TURNS; i++) {
    await new Promise((resolve) => { // The flood may get the probe closed too.
      (isTls ? https : http).get({ host: '127.0.0.1', port, path: '/healthz', agent }, (r) => r.resume()).on('error', () => {}).on('close', resolve);
    });
  }
  agent.destroy();
}

// Resolves once the node has had that many turns since this call. Sockets that wait together share the probes.
async function turnsPass(port, isTls) {
  await probes.get(port);
  if (!probes.has(port)) probes.set(port, takeTurns(port, isTls).finally(() => probes.delete(port)));
  await probes.get(port);
}

// Resolves to a socket for these bytes once it is open, or closed.
function open(port, bytes, isTls) {
  const options = { host: '127.0.0.1', port };
  const socket = isTls ? tls.connect({ ...options, rejectUnauthorized: false, ALPNProtocols: [bytes.includes(PREFACE) ? 'h2' : 'http/1.1'] }) : net.connect(options);
  return new Promise((resolve) => {
    const done = () => resolve(socket);
    socket.pause().on('error', () => {}).on('close', done).once(isTls ? 'secureConnect' : 'connect', done);
  });
}

// Resolves once the bytes have left, the node has closed the socket, or the node has stopped reading.
function hold(socket, bytes, awaitTurns) {
  return new Promise((resolve) => {
    let sent = 0;
    const send = () => {
      if (sent >= bytes.length || socket.destroyed) return resolve();
      return socket.write(bytes.subarray(sent, sent += MIB / 4), send);
    };
    const watch = async () => {
      for (let before; before !== sent && socket.writableLength > 0;) {
        before = sent;
        await awaitTurns();
      }
      resolve();
    };
    socket.on('close', resolve);
    send();
    if (bytes.length > MIB / 4) watch(); // The kernel takes less at once.
  });
}

// Returns the floods by name. Each resolves to its sockets, which the caller destroys. `key` is a valid API key. A flood that is
// called with `inOneTurn` begins while the node is paused, so the node finds all sockets readable at once, as a busy node does.
export function floods(node, key, isTls = false) {
  const { gateway, admin, peer } = node;
  const flood = (port, n, make, secure = isTls) => {
    let bytes;
    return async ({ inOneTurn = false } = {}) => {
      const sockets = [], send = (some) => Promise.all(some.map((socket) => hold(socket, bytes, () => turnsPass(port, secure))));
      bytes ??= join([make()].flat());
      while (sockets.length < n) {
        const batch = await times(Math.min(n, 100), () => open(port, bytes, secure));
        sockets.push(...batch);
        if (!inOneTurn) await send(batch);
      }
      if (inOneTurn) {
        await turnsPass(gateway, isTls); // The node accepts them.
        node.process.kill('SIGSTOP');
        const sent = send(sockets);
        node.process.kill('SIGCONT');
        await sent;
      }
      return sockets;
    };
  };
  const body = (path, bytes, headers) => () => [head('POST', path, { 'content-length': bytes + 1, ...headers }), Buffer.alloc(bytes, ' ')];
  const refused = () => [preface, streams(400e3, (id) => frame(HEADERS, END_HEADERS, id, Buffer.from([0x83, 0x86, 0x84, 1, 1, 0x61])))];
  const heads = () => [shutWindows, streams(128, (id) => frame(HEADERS, END_HEADERS, id,
    join([block('POST', '/'), id === 1 ? literal('x', 'y'.repeat(4000), true) : [], Buffer.alloc(6, 0xbe)])))];
  const h2Bodies = (path, headers, frames) => () => [preface, streams(100, (id) => join([frame(HEADERS, END_HEADERS, id, block('POST', path, headers)),
    repeat(frame(DATA, 0, id, Buffer.alloc(15000, ' ')), frames)]))];
  // A record with the start of a ClientHello that announces 128 KiB.
  const hello = () => Buffer.from([22, 3, 1, 0, 6, 1, 2, 0, 0, 3, 3]);
  return {
    anonymous: {
      'HTTP/2 streams beyond the limit': flood(gateway, 1, refused),
      'HTTP/2 streams beyond the limit, at the admin API': flood(admin, 1, refused),
      'HTTP/2 pings': flood(gateway, 2, () => [preface, repeat(frame(PING, 0, 0, Buffer.alloc(8)), 500e3)]),
      'HTTP/2 heads that the header table expands': flood(gateway, 60, heads),
      'HTTP/2 requests for the dashboard': flood(admin, 10, () => [shutWindows,
        streams(128, (id) => frame(HEADERS, END_HEADERS | END_STREAM, id, block('GET', '/ui/app.js', { 'accept-encoding': 'gzip' })))]),
      'HTTP/2 bodies at management': flood(gateway, 10, h2Bodies('/key/generate', bearer(madeUpToken()), 8)),
      'pipelined requests': flood(gateway, 1, () => repeat(Buffer.from(head('GET', '/healthz')), 300e3)),
      'pipelined requests for the dashboard': flood(admin, 4, () => head('GET', '/ui/app.js', { 'accept-encoding': 'gzip' }).repeat(500)),
      'bodies at management': flood(gateway, 300, body('/key/generate', 250e3)),
      'bodies with a made-up token at the admin API': flood(admin, 300, body('/admin/v1/apply', 250e3, bearer(madeUpToken()))),
      'bodies with a wrong key at SCIM': flood(admin, 300, body('/admin/v1/scim/v2/Users', 250e3, bearer('wrong'))),
      'bodies at the login': flood(admin, 600, body('/admin/v1/oidc', 120e3)),
      'unfinished heads': flood(gateway, isTls ? 300 : 1500, () => `GET / HTTP/1.1\r\nx: ${'y'.repeat(31000)}`),
      'unfinished handshakes at the peer port': flood(peer, 400, hello, false),
      ...(isTls && { 'unfinished handshakes': flood(gateway, 400, hello, false) }),
    },
    known: {
      'a body in chunks of one byte': flood(gateway, 1, () => [head('POST', '/v1/chat/completions', { ...bearer(key), 'transfer-encoding': 'chunked' }),
        `1;${'e'.repeat(4000)}\r\n \r\n`.repeat(15e3)]),
      'an HTTP/2 body in frames of one byte': flood(gateway, 1, () => [preface,
        frame(HEADERS, END_HEADERS, 1, block('POST', '/v1/chat/completions', bearer(key))), repeat(frame(DATA, 0, 1, Buffer.from(' ')), 600e3)]),
      'WebSocket pings': flood(gateway, 1, () => [upgrade(key), repeat(wsFrame(0x89, 'p'.repeat(125)), 500e3)]),
    },
    // A known caller's memory is limited only when the process nears its budget. This asks for 450 MiB.
    smallBodies: flood(gateway, 70, h2Bodies('/v1/chat/completions', bearer(key), 4)),
  };
}
