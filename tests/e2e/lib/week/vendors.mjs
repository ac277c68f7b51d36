// The week's vendors: the simulator with rate limits and faults, and a record of each call.
import { reset } from '../reset.mjs';
import { listed, tierFactor } from '../vendors/bill.mjs';
import { publishedLists } from '../vendors/lists.mjs';
import { Simulator } from '../vendors/simulator.mjs';

export const ANSWER = 'The job is finished, and here is a sentence about it.';
export const BATCH_MODEL = 'gpt-5.4';
const BATCH_CALLS_PER_SECOND = 4;
const THROTTLED_SECONDS = 20;
const ESSAY_TOKENS = 8000;
const STALL_MS = 2000; // A call that takes longer can be late.
const MARK = /\[week (\S+) (\d+)( essay)?\]/;
// A prompt with this text is billed to @person.
export const mark = (person, id, isEssay) => `[week ${person} ${id}${isEssay ? ' essay' : ''}]`;

// The simulator writes a whole response at once. These replace it, or let only its first part through.
function replace(res, then) {
  res.writeHead = () => res;
  res.end = () => { delete res.writeHead; delete res.end; then(); };
}
function sendPart(res, then) { res.end = (data) => res.write(data.slice(0, Math.floor(data.length * 0.4)), then); }

// All but `errors` lose a call that has run. The further fault `throttles` gives one model long 429s.
const FAULTS = {
  'hangs': (res) => replace(res, () => {}),
  'errors': (res) => replace(res, () => res.writeHead(500, { 'content-type': 'application/json' })
    .end('{"error": {"type": "api_error", "message": "Internal server error"}}')),
  'resets': (res) => replace(res, () => reset(res.socket)),
  '504 pages': (res) => replace(res, () => res.writeHead(504, { 'content-type': 'text/html' }).end('<h1>504 Gateway Time-out</h1>')),
  'stalls': (res) => sendPart(res),
  'cuts': (res) => sendPart(res, () => res.destroy()),
};

// Returns the most that a gateway can expect a call to cost. A prompt has at most a token for each byte, and some that the
// vendor adds. None of them costs more than half an output token.
function worstCase({ vendor, model: name, body, limit }, bytes) {
  const model = publishedLists().model(vendor, name);
  const tier = body.service_tier === 'default' ? 1 : tierFactor(model, 'priority') ?? 1;
  return ((limit ?? model.output) + bytes / 2 + 1000) * listed(model, 'output') * tier * (model.facts.provider_specific_entry?.us ?? 1);
}

// When something was out of order.
export class Outages {
  #all = [];

  // Returns the function that ends it.
  begin(what) {
    const outage = { ...what, from: performance.now(), until: Infinity };
    this.#all.push(outage);
    return () => { outage.until = performance.now(); };
  }

  between(from, until) { return this.#all.filter((outage) => outage.from <= until && outage.until >= from); }
  now() { return this.#all.filter((outage) => outage.until === Infinity); }
}

// Whether an outage {vendor, fault} concerns @target, which is VENDOR/MODEL.
export const hits = ({ vendor, fault }, target) => (fault === 'throttles' ? target === `${vendor}/${BATCH_MODEL}` : target.startsWith(`${vendor}/`));

export class Vendors {
  day = 0;
  outages = new Outages();
  begun = new Set(); // The ids of requests whose stream a vendor has begun and then lost.
  slow = new Set(); // The ids of requests whose stream takes some seconds.
  refused = new Set(); // The ids of requests that have got a 429.
  limited = new Set(); // Has "VENDOR on day DAY" if it has sent a 429 then.
  stalledDays = new Set(); // On a busy machine, this process may stand still. Both vendors then really hang.
  #responses = new WeakMap();
  #facts = new WeakMap();
  #admitted = {};
  #held = new Set();
  #calls = [];

  // With @billsLostCalls, a lost call runs on to its output limit, and is billed. Otherwise it is free.
  // @callsPerSecond is the rate limit of each model but that of batches.
  static async start(t, { billsLostCalls, callsPerSecond }) {
    const v = Object.assign(new Vendors(), { billsLostCalls, callsPerSecond }), simulator = v.simulator = await Simulator.start();
    t.after(() => simulator.stop());
    let tick = performance.now();
    const timer = setInterval(() => {
      if (performance.now() - tick > STALL_MS) v.stalledDays.add(v.day);
      tick = performance.now();
    }, 500);
    t.after(() => clearInterval(timer));
    simulator.respond = (call) => v.#respond(call);
    simulator.server.requestTimeout = 0;
    simulator.server.prependListener('request', (req, res) => {
      v.#responses.set(req.headers, res);
      if (/tokens(\?|$)/.test(req.url)) v.#spoil(res, v.faultOf(`${req.url.split('/')[1]}/counter`));
    });
    return v;
  }

  faultOf(target) { return this.outages.now().find((outage) => hits(outage, target))?.fault; }

  #spoil(res, fault) {
    if (!fault) return;
    this.#held.add(res.on('close', () => this.#held.delete(res)));
    FAULTS[fault](res);
  }

  // Returns the seconds for which a call must wait, or 0.
  #admit(model, fault) {
    if (fault === 'throttles') return THROTTLED_SECONDS;
    const times = this.#admitted[model] = (this.#admitted[model] ?? []).filter((at) => at > performance.now() - 1000);
    if (times.length >= (model === BATCH_MODEL ? BATCH_CALLS_PER_SECOND : this.callsPerSecond)) return 1;
    times.push(performance.now());
    return 0;
  }

  #respond(call) {
    const { vendor, model, body, headers } = call, res = this.#responses.get(headers), text = JSON.stringify(body);
    const fault = this.faultOf(`${vendor}/${model}`), seconds = this.#admit(model, fault);
    const [, person, number, isEssay] = MARK.exec(text) ?? [], id = Number(number), script = { text: ANSWER, searches: 0 };
    if (seconds > 0) {
      this.refused.add(id);
      this.limited.add(`${vendor} on day ${this.day}`);
      res.setHeader('retry-after', seconds);
      return { status: 429 };
    }
    if (person && fault !== 'errors') this.#facts.set(body, { person, id, day: this.day, isLost: Boolean(fault), most: worstCase(call, text.length) });
    this.#spoil(res, fault);
    if (body.stream && ['stalls', 'cuts'].includes(fault)) this.begun.add(id);
    if (fault) return { ...script, ...this.billsLostCalls && { outputTokens: 1e6 } };
    return { ...script, ...isEssay && { outputTokens: ESSAY_TOKENS }, ...this.slow.has(id) && { pauseMs: 500 } };
  }

  // Closes the connections that an incident has left open.
  dropHeld() { for (const res of this.#held) res.destroy(); }

  // Returns {person, id, day, isLost, most, usd} for each call of a person that has run.
  calls() {
    for (const entry of this.simulator.log.splice(0)) {
      const facts = this.#facts.get(entry.body);
      if (facts && !entry.refusal) this.#calls.push({ ...facts, usd: facts.isLost && !this.billsLostCalls ? 0 : entry.usd });
    }
    return this.#calls;
  }
}
