// A node with the mutator's configuration and more, its providers and MCP server, and the ways to send it a request.
import http from 'node:http';
import { listen } from '../chat.mjs';
import { Cluster } from '../cluster.mjs';
import { converse, everyApi } from '../every-api.mjs';
import { mcpServer } from '../mcp-server.mjs';
import { budget, configuration } from '../mutator/inputs.mjs';
import { Random } from '../mutator/mutations.mjs';
import { responseTo } from '../mutator/provider.mjs';
import { teamsWithKeys } from '../records.mjs';
import { protobuf } from './protobuf.mjs';
import { json, Members } from './repeat.mjs';

export const TEAMS = ['redacting', 'blocking', 'unguarded'];

const agent = new http.Agent({ keepAlive: true });
const textOf = (v) => (typeof v === 'string' ? v : json(v));
const pairsOf = (v = {}) => (v instanceof Members ? v.pairs : Object.entries(v)).flatMap(([name, value]) => [value].flat().map((one) => [name, textOf(one)]));
const formOf = (fields) => `${pairsOf(fields).map(([name, value]) =>
  `--b\r\ncontent-disposition: form-data; name="${name}"${/^(file|image)/.test(name) ? '; filename="a"' : ''}\r\n\r\n${value}\r\n`).join('')}--b--\r\n`;

// The content type and the bytes of each kind of request.
const PAYLOADS = {
  body: (body) => ['application/json', json(body)],
  form: (form) => ['multipart/form-data; boundary=b', formOf(form)],
  message: (message) => ['application/x-protobuf', protobuf(message)],
  lines: (lines) => PAYLOADS.form({ purpose: 'batch', file: lines.map((line) => `${json(line)}\n`).join('') }),
};

export class World {
  response = null; // {status, type, body}, if the provider is not to send a usual one.

  async start(t, program) {
    const provider = http.createServer(async (req, res) => {
      const body = Buffer.concat(await req.toArray()).toString('latin1'), response = this.response ?? responseTo(req.url, body, new Random(1), 0);
      res.writeHead(response.status ?? 200, { 'content-type': response.type }).end(response.body);
    });
    const url = `http://127.0.0.1:${await listen(t, provider)}`;
    [this.other, this.tools] = [await everyApi(t, 'So.'), await mcpServer(t)];
    this.cluster = await Cluster.start({ nodes: 1, preset: 'lan', program });
    await this.cluster.endWatch();
    t.after(() => { agent.destroy(); return this.cluster.stop(); });
    await teamsWithKeys(this.cluster, {});
    await this.cluster.apply(...configuration(url).filter(({ kind }) => kind !== 'limit')
      .map((r) => (r.kind === 'team' ? { ...r, spec: { ...r.spec, tools: ['work'] } } : r)),
    { ...budget('all'), spec: { ...budget('all').spec, match: { team: 'redacting' } } },
    { kind: 'budget', name: 'each', spec: { match: { team: 'blocking' }, each: 'user', mode: 'soft', unit: 'requests', limit: 1e9, window: { every: 'once' } } },
    ...Object.entries({ o: 'openai', a: 'anthropic' }).map(([name, dialect]) => ({ kind: 'provider', name,
      spec: { dialect, base_url: this.other.url + (name === 'o' ? '/v1' : ''), prices: dialect, allow_private: true, api_key: { value: 'a-provider-key' } } })),
    { kind: 'mcp_server', name: 'work', spec: { url: this.tools.url, allow_private: true } },
    { kind: 'prompt', name: 'letter', spec: { model: 'chat', messages: [{ role: 'user', content: 'Dear {{text}}' }] } });
    this.keys = {};
    for (const team of TEAMS) this.keys[team] = (await this.cluster.key({ team, name: team, can: ['read', 'prompts'] })).secret;
    return this;
  }

  // Resolves to {status, text}. A request has an `event` or one of the payloads, or is a GET.
  async send(team, path, { headers, query, event, ...payloads }) {
    const [node] = this.cluster.nodes, authorization = `Bearer ${this.keys[team]}`;
    this.other.received.length = this.tools.log.length = 0;
    if (event) {
      const result = await converse(this.cluster.gatewayUrl(node) + path, { authorization }, json(event));
      return { status: result.status, text: result.body };
    }
    const kind = Object.keys(PAYLOADS).find((name) => payloads[name]), [type, payload] = kind ? PAYLOADS[kind](payloads[kind]) : ['application/json'];
    const all = [['host', `127.0.0.1:${node.gateway}`], ['authorization', authorization], ['x-quorate-cache', 'refresh'],
      ...path.includes('messages') ? [['anthropic-version', '2023-06-01']] : [],
      ['content-type', type], ['content-length', `${Buffer.byteLength(payload ?? '')}`], ...pairsOf(headers)];
    const target = path + (query ? `?${new URLSearchParams(pairsOf(query))}` : '');
    return new Promise((ok, fail) => {
      http.request({ host: '127.0.0.1', port: node.gateway, path: target, agent, method: payload ? 'POST' : 'GET', headers: all.flat(), maxHeaderSize: 1 << 20 }, (r) => {
        const parts = [];
        r.on('data', (part) => parts.push(part)).on('error', () => {}).on('close', () => ok({ status: r.statusCode, text: Buffer.concat(parts).toString() }));
      }).on('error', (e) => (/ECONNRESET|EPIPE/.test(e.code) && node.process ? ok({ status: 499, text: e.code }) : fail(e))).end(payload);
    });
  }
}
