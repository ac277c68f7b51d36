// The people's requests, and what each of them saw. A client retries twice, as the official SDKs do.
import { setTimeout as sleep } from 'node:timers/promises';
import { post } from '../vendors/client.mjs';
import { mark } from './vendors.mjs';

const PATIENCE_MS = 90000; // The manual asks for a minute or more.
const PAUSE_MS = 200; // Between two requests of the whole company.
const RETRIES = 2;
const VAIN_MAX = 3; // Somebody who has no model left stops after so many requests, until one is back.
const HELD_UP_MS = 30000; // A quicker refusal has only lost a race.

// Chat applications set no output limit, and coding agents a large one.
const APIS = {
  chat: { path: '/v1/chat/completions', end: /"finish_reason": ?"/, body: (content) => ({ messages: [{ role: 'user', content }] }) },
  messages: { path: '/v1/messages', end: /"stop_reason": ?"/, body: (content) => ({ max_tokens: 128000, messages: [{ role: 'user', content }] }) },
  responses: { path: '/v1/responses', end: /"status": ?"(in)?complete/, body: (input) => ({ input, store: false }) },
};

const mayRetry = ({ status, headers }) => headers['x-should-retry'] !== 'false' && (status === 0 || status === 429 || status >= 500);

export class Clients {
  // {id, person, day, began, ended, nodes, isServed}, and of the last try {sent, status, recordId, text}.
  requests = [];
  #open = new Map();

  // Clients that @outwait retry a 5xx or a failed connection for as long as their patience lasts.
  constructor(company, random, outwait) { Object.assign(this, { company, random, outwait }); }

  // Adds a request to the list. Real agents send theirs themselves.
  note(person) {
    const request = { id: this.requests.length, person, day: this.company.vendors.day, began: performance.now(), nodes: [], hadLeft: person.hasLeft };
    this.requests.push(request);
    return request;
  }

  // Resolves to the request. Only its first try goes to @node.
  ask(person, { node, stream = this.random() < 0.5, isEssay = false, isSlow = false, retries = RETRIES } = {}) {
    const request = Object.assign(this.note(person), { isEssay, isSlow });
    if (isSlow) this.company.vendors.slow.add(request.id);
    const body = { model: person.model, stream, ...APIS[person.api].body(`Hello ${mark(person.name, request.id, isEssay)}`) };
    const done = this.#send(request, body, node, retries).finally(() => this.#open.delete(request));
    this.#open.set(request, done);
    return done;
  }

  async #send(request, body, first, retries) {
    const { person, nodes } = request, api = APIS[person.api], signal = AbortSignal.timeout(PATIENCE_MS);
    let response;
    do {
      if (response) await sleep(1000 * Math.min(10, Number(response.headers['retry-after'] ?? nodes.length / 2)));
      if (signal.aborted) break;
      nodes.push(nodes.length === 0 && first ? first : this.company.nextNode());
      request.sent = performance.now();
      response = await post(nodes.at(-1).gateway, api.path, { authorization: `Bearer ${person.key}`, ...person.headers }, body, { signal });
      if (/budget_reserved/.test(response.text) && performance.now() - request.sent > HELD_UP_MS) request.heldUpBy ??= response.text;
      if (this.outwait && (response.status === 0 || response.status >= 500)) retries++;
    } while (nodes.length <= retries && mayRetry(response) && !(request.isEssay && /budget_reserved/.test(response.text)));
    const isServed = response.status === 200 && api.end.test(response.text);
    return Object.assign(request, { ended: performance.now(), isServed, hasGivenUp: signal.aborted && !isServed, wasLeaving: person.isLeaving,
      status: response.status, recordId: response.headers['x-request-id'], text: response.text.replaceAll(/^:.*|\n/gm, '').slice(-600) });
  }

  // Everybody sends a request to every node.
  rollCall() {
    return Promise.all(this.company.people.filter((p) => !p.hasLeft).map(async (person) => {
      for (const node of [...this.company.serving]) await this.ask(person, { node });
    }));
  }

  // Requests arrive whether or not earlier ones have ended.
  startWork() {
    const { people, vendors } = this.company, vain = new Map();
    let order = [];
    this.timer = setInterval(() => {
      if (order.length === 0) order = people.map((p) => [this.random(), p]).sort(([a], [b]) => a - b);
      const [, person] = order.pop();
      vain.set(person, person.targets.every((target) => vendors.faultOf(target)) ? (vain.get(person) ?? 0) + 1 : 0);
      if (vain.get(person) <= VAIN_MAX) this.ask(person);
    }, PAUSE_MS);
  }

  stopWork() { clearInterval(this.timer); }

  // Resolves when those requests have ended that are open now and pass @filter.
  ended(filter = () => true) { return Promise.all([...this.#open].filter(([request]) => filter(request)).map(([, done]) => done)); }
}
