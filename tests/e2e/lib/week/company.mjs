// A company whose whole set-up is one file: its cluster, its people, and its budgets as the people understand them.
// No resource has a field that it could do without, so the week tests the defaults.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import path from 'node:path';
import { json } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { run, unconfigured } from '../agents/programs.mjs';
import { listen } from '../chat.mjs';
import { allFeatures } from '../children.mjs';
import { Cluster } from '../cluster.mjs';
import { SteppingClocks } from '../fake-clock.mjs';
import { Links } from '../link.mjs';
import { post } from '../vendors/client.mjs';
import { ANSWER, BATCH_MODEL, mark, Outages, Vendors } from './vendors.mjs';

const DAY_MS = 86400000;
const [ASTRA, OPUS, SOL, SONNET] = ['openai/gpt-6.3-astra', 'anthropic/claude-opus-5-5', 'openai/gpt-6-sol', 'anthropic/claude-sonnet-5'];
// Each has a target and a fallback.
const ROUTES = { chat: ['openai/gpt-6-luna', SONNET], smart: [SOL, SONNET], writer: [SONNET, SOL], code: [ASTRA, OPUS] };
const secretIn = (text) => /q[kt]-[\w-]+/.exec(text)[0];

// A month ends in the middle of the week. It lies ahead, because nodes reject certificates from their future.
function firstMorning(days) {
  const soon = new Date(Date.now() + 5 * DAY_MS);
  return Date.UTC(soon.getUTCFullYear(), soon.getUTCMonth() + 1, 1, 9) - Math.ceil(days / 2) * DAY_MS;
}

export class Company {
  people = []; // {name, team, key, api, model, targets, headers}
  // {name, covers, limit, every, rollover, borrow: {max, pool}, more: [{usd, day, lastDay, known}], runawaySince: a time by day}
  budgets = [];
  messages = new Map(); // What Slack got, by the event's id: {type, text, day}
  authorizer = { outages: new Outages(), users: new Map() };
  #file = [];
  #first;
  #turn = 0;

  // @amend has further fields for each kind of resource. With @isPlain, there is no pool, rollover, queue or authorizer.
  static async start(t, { days, amend = {}, isPlain = false, ...terms }) {
    const company = new Company();
    company.#first = firstMorning(days);
    company.vendors = await Vendors.start(t, terms);
    await company.#deploy(t);
    await company.#addModels(t, isPlain);
    company.#addResearch();
    company.#addDevelopers();
    if (!isPlain) company.#addLabs();
    if (!isPlain) await company.#addCustomers(t);
    await company.#apply(amend);
    await company.#addPortal();
    await company.cluster.caughtUp();
    return company;
  }

  dateOf(day) { return new Date(this.#first + day * DAY_MS).toISOString().slice(0, 10); }
  person(name) { return this.people.find((p) => p.name === name); }
  budget(name) { return this.budgets.find((b) => b.name === name); }
  // The load balancer's choice.
  nextNode() { return this.serving[this.#turn++ % this.serving.length]; }

  // Resolves to the standard output of quoratectl.
  async ctl(args, env = {}) {
    const { cluster } = this;
    return (await promisify(execFile)(process.env.QUORATECTL, args, { env: { PATH: process.env.PATH, HOME: cluster.dir,
      QUORATE_ENDPOINT: cluster.nodes.map((n) => `http://127.0.0.1:${n.admin}`).join(' '),
      QUORATE_TOKEN_FILE: path.join(cluster.dir, 'admin.token'), ...this.clocks.env({ name: 'admin' }), ...env } })).stdout;
  }

  // Repeats a command that fails, as it can during an election.
  insist(line) { return this.cluster.until(line, () => this.ctl(line.split(' ')).then(() => true)); }

  // --- the set-up ---

  async #deploy(t) {
    this.links = new Links();
    this.clocks = new SteppingClocks(t);
    this.#setClocks(0);
    // The links pass through this process, so they are as slow as those between regions.
    this.cluster = await Cluster.start({ preset: 'wan', limits: '', env: this.clocks.env,
      advertise: async (n) => (n.peer = await this.links.before(n.name, n.peer)) });
    t.after(async () => { await this.cluster.stop(); this.links.close(); });
    await allFeatures(this.cluster);
    this.serving = [...this.cluster.nodes];
    this.url = `http://127.0.0.1:${await listen(t, net.createServer((client) => {
      const node = net.connect(this.nextNode().gateway, '127.0.0.1');
      for (const [from, to] of [[client, node], [node, client]]) from.on('error', () => {}).on('close', () => to.destroy()).pipe(to);
    }))}`;
  }

  #declare(kind, name, spec = {}) { this.#file.push({ kind, name, spec }); }

  // @keyName is the key in the file, for those who have no secret yet.
  #hire(name, team, model, more = {}) {
    this.people.push({ name, team, model, targets: ROUTES[model] ?? [model], api: 'chat', keyName: team, ...more });
  }

  #expect(name, covers, terms) { this.budgets.push({ name, covers, ...terms, more: [], runawaySince: {} }); }

  // Declares a budget for the people of @team, who have been hired.
  #limit(name, team, limit, every, each) {
    this.#declare('budget', name, { match: { team }, each, unit: 'usd', limit, window: every });
    if (!each) return this.#expect(name, (p) => p.team === team, { limit, every });
    for (const person of this.people.filter((p) => p.team === team)) this.#expect(`${name}/${person.name}`, (p) => p === person, { limit, every });
  }

  async #addModels(t, isPlain) {
    for (const name of ['openai', 'anthropic']) this.#declare('provider', name, { ...this.vendors.simulator.provider(name), ...!isPlain && { queue: '2m' } });
    for (const [name, models] of Object.entries(ROUTES)) {
      const [target, fallback] = models.map((text) => text.split('/')).map(([provider, model]) => ({ provider, model }));
      this.#declare('route', name, { targets: [target], fallbacks: [fallback] });
    }
    const slack = await listen(t, http.createServer(async (req, res) => {
      const { text } = await json(req), id = req.headers['x-quorate-event-id'];
      if (!this.messages.has(id)) this.messages.set(id, { type: req.headers['x-quorate-event'], text, day: this.vendors.day });
      res.end();
    }));
    this.#declare('webhook', 'slack', { format: 'slack', url: `http://127.0.0.1:${slack}/slack` });
  }

  // Chat users share a small budget with two scripts, whose models have no fallback.
  #addResearch() {
    this.#declare('team', 'research');
    this.#declare('key', 'research', { team: 'research' });
    for (const [name, model] of [['alice', 'code'], ['bob', 'chat'], ['carol', 'writer'], ['script', ASTRA], ['nightly', `openai/${BATCH_MODEL}`]]) {
      this.#hire(name, 'research', model, { headers: { 'x-quorate-user': name } });
    }
    this.#limit('research-day', 'research', 5, 'day');
    this.#limit('per-user', 'research', 200, 'month', 'user');
  }

  #addDevelopers() {
    this.#declare('team', 'developers');
    for (const [name, model, api, agent] of [['ada', OPUS, 'messages', 'claude-code'], ['ben', ASTRA, 'responses', 'codex'],
      ['fay', 'code', 'responses'], ['leo', 'writer', 'messages']]) {
      this.#declare('user', name);
      this.#declare('key', name, { team: 'developers', user: name });
      this.#hire(name, 'developers', model, { api, agent, keyName: name });
    }
    this.#limit('developers-month', 'developers', 5000, 'month');
    this.#limit('developer-day', 'developers', 20, 'day', 'user');
  }

  // The pool is too small for both teams to borrow all that they may.
  #addLabs() {
    const [limit, rollover, max, pool] = [1, 1.5, 1, 1.5], teams = ['red', 'blue'];
    this.#declare('budget', 'reserve', { pool: true, unit: 'usd', limit: pool, window: 'day' });
    this.#declare('budget', 'labs', { match: { team: teams }, each: 'team', unit: 'usd', limit, window: 'day',
      rollover: { max: rollover }, borrow: { from: 'reserve', max } });
    for (const team of teams) {
      this.#declare('team', team);
      this.#declare('key', team, { team });
      this.#hire(team, team, 'smart');
      this.#expect(`labs/${team}`, (p) => p.team === team, { limit, every: 'day', rollover, borrow: { max, pool } });
    }
  }

  // Customers have tokens of the company's own, which its service turns into users.
  async #addCustomers(t) {
    const { users, outages } = this.authorizer;
    const port = await listen(t, http.createServer(async (req, res) => {
      const user = users.get((await json(req).catch(() => ({}))).token);
      if (outages.now().length > 0) res.writeHead(500).end();
      else res.end(JSON.stringify(user ? { allow: true, user } : { allow: false, status: 401 }));
    }));
    this.#declare('team', 'customers');
    this.#declare('key', 'customers', { team: 'customers' });
    this.#declare('authorizer', 'acme', { url: `http://127.0.0.1:${port}/check`, prefix: 'acme_', keys: ['customers'] });
    for (const name of ['sam', 'tia']) {
      this.#hire(name, 'customers', 'smart', { key: `acme_the_token_of_${name}` });
      users.set(this.person(name).key, name);
    }
    this.#limit('customer-day', 'customers', 2, 'day', 'user');
  }

  async #apply(amend) {
    const file = path.join(this.cluster.dir, 'company.yaml');
    this.#declare('setting', 'management', { serve: true });
    fs.writeFileSync(file, JSON.stringify(this.#file.map((r) => ({ ...r, spec: { ...r.spec, ...!r.spec.pool && amend[r.kind] } }))));
    const lines = (await this.ctl(['apply', '-f', file])).split('\n');
    for (const person of this.people) person.key ??= secretIn(lines.find((line) => line.startsWith(`key ${person.keyName}: `)));
  }

  async #addPortal() {
    this.portalToken = secretIn(await this.ctl(['token', 'create', 'portal']));
    for (const name of ['quinn', 'rae']) {
      await this.portal('/user/new', { user_id: name, auto_create_key: false });
      const { key } = await this.portal('/key/generate', { user_id: name, max_budget: 2, budget_duration: '1d' });
      this.#hire(name, 'litellm', 'smart', { key });
      this.#expect(`the key of ${name}`, (p) => p.name === name, { limit: 2, every: 'day', isUnnamed: true });
    }
  }

  // A call of LiteLLM's management API.
  portal(route, body) {
    return this.cluster.until(`the portal calls ${route}`, async () => {
      const { status, text } = await post(this.nextNode().gateway, route, { authorization: `Bearer ${this.portalToken}` }, body);
      assert.equal(status, 200, text);
      return JSON.parse(text);
    });
  }

  // --- time ---

  #setClocks(day) {
    this.clocks.set(['n1', 'n2', 'n3', 'admin'].map((name) => ({ name })), Math.round((this.#first + day * DAY_MS - Date.now()) / 1000));
  }

  async sleepUntil(day) {
    const headers = { authorization: `Bearer ${this.person('script').key}` };
    this.#setClocks(day);
    for (const node of this.cluster.nodes) {
      await this.cluster.until(`it is ${this.dateOf(day)} on ${node.name}`, async () => {
        const { budgets } = await (await fetch(`${this.cluster.gatewayUrl(node)}/v1/quorate/quota`, { headers })).json();
        return budgets.find((b) => b.name === 'research-day').resets_at.startsWith(this.dateOf(day + 1));
      });
    }
    this.vendors.day = day;
  }

  // --- real coding agents ---

  // Resolves to the error's text, or to null if the job was finished.
  async runAgent(person, id, signal) {
    const home = path.join(this.cluster.dir, person.name), { agent } = person;
    if (!person.start) {
      fs.mkdirSync(home);
      const start = unconfigured(agent, { home, task: 'TASK' });
      await this.ctl(['connect', agent, '--model', person.model.split('/')[1], '--url', this.url, '--write'],
        { QUORATE_KEY: person.key, HOME: home, QUORATE_ENDPOINT: '', QUORATE_TOKEN_FILE: '' });
      person.start = start;
    }
    const argv = person.start.argv.map((word) => (word === 'TASK' ? `Do the job. ${mark(person.name, id)}` : word));
    const { printed } = await run({ start: () => ({ ...person.start, argv }) }, { home, cwd: home, signal });
    return printed.includes(ANSWER) ? null : printed.slice(-400);
  }
}
