// An MCP server for tests, in the revisions with sessions and in 2026-07-28. It refuses what the specification says to refuse.
// Its tools, prompts and resources are in mcp-fixture.mjs.
import { randomUUID } from 'node:crypto';
import http from 'node:http';
import { fixture, RpcError } from './mcp-fixture.mjs';

export const STATELESS = '2026-07-28';
export const SESSIONS = ['2025-11-25', '2025-06-18', '2025-03-26'];
export const META = 'io.modelcontextprotocol/';
const CAPABILITIES = { tools: { listChanged: true }, prompts: { listChanged: true }, resources: { subscribe: true, listChanged: true }, logging: {}, completions: {} };
const CACHED = /\/list$|^resources\/read$|^server\/discover$/;
const NAMES = { 'tools/call': 'name', 'prompts/get': 'name', 'resources/read': 'uri', 'tasks/get': 'taskId' };

const decode = (value) => value?.replace(/^=\?base64\?(.*)\?=$/, (_, text) => Buffer.from(text, 'base64').toString());

function json(res, status, body, headers = {}) {
  res.writeHead(status, { ...(body && { 'content-type': 'application/json' }), ...headers }).end(body && JSON.stringify({ jsonrpc: '2.0', ...body }));
}

function event(res, message, id) {
  if (!res.headersSent) res.writeHead(200, { 'content-type': 'text/event-stream' });
  res.write(`${id ? `id: ${id}\nretry: 100\n` : ''}data: ${message ? JSON.stringify({ jsonrpc: '2.0', ...message }) : ''}\n\n`);
}

class Server {
  log = []; // Every request: { method, headers, body, closed }.
  sessions = new Map();
  listeners = new Set();
  intercept = null; // (request, res) => true if it has responded, or never will.

  constructor({ name = 'test', sessions = true, stateless = true, get = true, pageSize = Infinity, instructions }) {
    Object.assign(this, fixture(), { name, withSessions: sessions, stateless, get, pageSize, instructions });
    this.http = http.createServer(async (req, res) => {
      const chunks = await Array.fromAsync(req).catch(() => []), text = Buffer.concat(chunks).toString();
      const request = { method: req.method, path: req.url, headers: req.headers, body: text ? JSON.parse(text) : undefined, closed: false };
      res.on('close', () => { request.closed = true; });
      this.log.push(request);
      if (!this.intercept?.(request, res)) await this.#serve(request, res);
    });
  }

  calls(method = 'tools/call') { return this.log.filter((r) => r.body?.method === method); }

  stop() {
    this.http.closeAllConnections();
    return new Promise((ok) => { this.http.close(ok); });
  }

  // Tells every listening client. `wants` is the member of a subscription that asks for it.
  notify(method, wants, params = {}) {
    for (const { res, id, filter } of this.listeners) {
      if (!filter) event(res, { method, params });
      else if (filter[wants] === true || filter[wants]?.includes?.(params.uri)) event(res, { method, params: { ...params, _meta: { [`${META}subscriptionId`]: id } } });
    }
  }

  #listen(listener) {
    this.listeners.add(listener);
    listener.res.on('close', () => this.listeners.delete(listener));
  }

  #serve(request, res) {
    const version = request.headers['mcp-protocol-version'];
    const stateless = request.body?.params?._meta?.[`${META}protocolVersion`] || (version && !SESSIONS.includes(version));
    if (stateless ? !this.stateless : !this.withSessions) return json(res, 400, { id: null, error: { code: -32000, message: 'Bad Request: unsupported protocol version' } });
    return stateless ? this.#serveStateless(request, res) : this.#serveSession(request, res);
  }

  #checkStateless({ headers, body: { method, params } }) {
    const meta = params?._meta, version = meta?.[`${META}protocolVersion`];
    if (!version || !meta[`${META}clientCapabilities`]) throw new RpcError(-32602, 'Required _meta is missing', undefined, 400);
    const mirrored = Object.entries(this.tools.find((t) => t.name === params.name)?.inputSchema.properties ?? {}).filter(([key, p]) => p['x-mcp-header'] && key in (params.arguments ?? {}));
    if (version !== headers['mcp-protocol-version'] || method !== headers['mcp-method'] || (NAMES[method] && params[NAMES[method]] !== decode(headers['mcp-name'])) ||
      mirrored.some(([key, p]) => decode(headers[`mcp-param-${p['x-mcp-header'].toLowerCase()}`]) !== String(params.arguments[key]))) throw new RpcError(-32020, 'Header mismatch', undefined, 400);
    if (version !== STATELESS) throw new RpcError(-32022, 'Unsupported version', { supported: [STATELESS], requested: version }, 400);
    if (/^(initialize|ping|logging\/setLevel|resources\/(un)?subscribe)$/.test(method)) throw new RpcError(-32601, 'Method not found', undefined, 404);
  }

  #serveStateless(request, res) {
    const { id, method, params } = request.body ?? {};
    if (request.method !== 'POST') return json(res, 405);
    if (id === undefined) return json(res, 202);
    return this.#respond(res, id, async () => {
      this.#checkStateless(request);
      if (method === 'subscriptions/listen') {
        event(res, { method: 'notifications/subscriptions/acknowledged', params: { _meta: { [`${META}subscriptionId`]: id }, notifications: params.notifications } });
        this.#listen({ res, id, filter: params.notifications });
        return new Promise(() => {});
      }
      const context = { stateless: true, params, capabilities: params._meta[`${META}clientCapabilities`], notify: (m, p) => event(res, { method: m, params: p }) };
      const result = method === 'server/discover'
        ? { supportedVersions: [STATELESS], capabilities: CAPABILITIES, instructions: this.instructions, _meta: { [`${META}serverInfo`]: { name: this.name, version: '1' } } }
        : await this.#dispatch(method, context);
      return { resultType: 'complete', ...(CACHED.test(method) && { ttlMs: 1000, cacheScope: 'private' }), ...result };
    });
  }

  #serveSession(request, res) {
    const { id, method, params = {} } = request.body ?? {}, key = request.headers['mcp-session-id'], session = this.sessions.get(key);
    if (method === 'initialize') {
      const opened = randomUUID(), protocolVersion = SESSIONS.includes(params.protocolVersion) ? params.protocolVersion : SESSIONS[0];
      this.sessions.set(opened, { capabilities: params.capabilities, asked: new Map(), kept: new Map() });
      return json(res, 200, { id, result: { protocolVersion, capabilities: CAPABILITIES, instructions: this.instructions, serverInfo: { name: this.name, version: '1' } } }, { 'mcp-session-id': opened });
    }
    if (!session) return json(res, key ? 404 : 400, { id: null, error: { code: -32000, message: key ? 'Session not found' : 'Initialize first' } });
    if (request.method === 'DELETE') return json(res, this.sessions.delete(key) && 200);
    if (request.method === 'GET') return this.#serveGet(request, res, session);
    if (!method) session.asked.get(id)?.(request.body.result);
    if (!method || id === undefined) return json(res, 202);
    const ask = (m, p) => new Promise((ok) => {
      session.asked.set(session.asked.size, ok);
      event(res, { id: session.asked.size - 1, method: m, params: p });
    });
    // Ends the stream early. The client fetches the result with a GET.
    const postpone = (result) => {
      session.kept.set(`event-${id}`, { id, result });
      event(res, null, `event-${id}`);
      res.end();
      return new Promise(() => {});
    };
    return this.#respond(res, id, () => this.#dispatch(method, { params, capabilities: session.capabilities, ask, postpone, notify: (m, p) => event(res, { method: m, params: p }) }));
  }

  #serveGet({ headers }, res, session) {
    const kept = session.kept.get(headers['last-event-id']);
    if (!this.get) return json(res, 405);
    if (kept) {
      event(res, kept, `${headers['last-event-id']}-result`);
      return res.end();
    }
    res.writeHead(200, { 'content-type': 'text/event-stream' }).flushHeaders();
    return this.#listen({ res });
  }

  async #respond(res, id, work) {
    const [status, body] = await work().then((result) => [200, { id, result }], (e) => [e.status ?? 200, { id, error: { code: e.code ?? -32603, message: e.message, data: e.data } }]);
    if (!res.headersSent) return json(res, status, body);
    event(res, body);
    return res.end();
  }

  #page(member, items, { cursor = '0' }) {
    const end = Number(cursor) + this.pageSize, plain = JSON.parse(JSON.stringify(items.slice(Number(cursor), end)));
    return { [member]: plain, ...(end < items.length && { nextCursor: String(end) }) };
  }

  async #dispatch(method, context) {
    const { params, stateless } = context;
    const run = (items, what) => {
      const item = items.find((x) => x.name === params.name);
      if (!item) throw new RpcError(-32602, `Unknown ${what}`);
      return item.run(params.arguments ?? {}, context, this);
    };
    switch (method) {
    case 'ping': case 'logging/setLevel': case 'resources/subscribe': case 'resources/unsubscribe': return {};
    case 'tools/list': return this.#page('tools', this.tools, params);
    case 'prompts/list': return this.#page('prompts', this.prompts, params);
    case 'resources/list': return this.#page('resources', this.resources, params);
    case 'resources/templates/list': return this.#page('resourceTemplates', this.templates, params);
    case 'tools/call': return run(this.tools, 'tool');
    case 'prompts/get': return run(this.prompts, 'prompt');
    case 'tasks/get': return this.task(params.taskId);
    case 'completion/complete': return { completion: { values: [`${params.argument.value}is`], total: 1, hasMore: false } };
    case 'resources/read': return this.read(params.uri, stateless);
    default: throw new RpcError(-32601, 'Method not found', undefined, stateless ? 404 : 200);
    }
  }
}

// Starts a server that ends with the test `t`.
export async function mcpServer(t, { host = '127.0.0.1', port = 0, ...options } = {}) {
  const server = new Server(options);
  await new Promise((ok, fail) => { server.http.once('error', fail).listen(port, host, ok); });
  server.port = server.http.address().port;
  server.url = `http://127.0.0.1:${server.port}/mcp`;
  t.after(() => server.stop());
  return server;
}

// A load balancer that sends each request to the next running node. With `key`, it also authenticates for the client.
// `before` gets each MCP message and its node first. If it kills that node, the message goes to another. `beforeModel` delays
// the requests to models.
export async function balancer(t, cluster, { key, before, beforeModel } = {}) {
  let turn = 0;
  const pick = () => cluster.nodes.filter((n) => n.process).find((_, i, live) => i === turn % live.length);
  const front = http.createServer(async (req, res) => {
    const body = Buffer.concat(await Array.fromAsync(req).catch(() => []));
    turn++;
    let node = pick();
    if (/^\/mcp(\/|$)/.test(req.url) && body.length > 0) await before?.(JSON.parse(body), node);
    if (req.url.startsWith('/v1/')) await beforeModel?.();
    if (!node.process) node = pick();
    const headers = { ...req.headers, ...(key && { authorization: `Bearer ${key}` }) };
    const out = http.request({ host: '127.0.0.1', port: node.gateway, path: req.url, method: req.method, headers, agent: false }, (answer) => {
      res.writeHead(answer.statusCode, answer.headers).flushHeaders();
      answer.on('error', () => res.destroy()).pipe(res);
    });
    out.on('error', () => res.destroy());
    res.on('close', () => out.destroy());
    out.end(body);
  });
  await new Promise((ok) => { front.listen(0, '127.0.0.1', ok); });
  t.after(() => { front.closeAllConnections(); front.close(); });
  return { url: `http://127.0.0.1:${front.address().port}` };
}
