// Lives through a week, and checks what a user would. Each day has its morning at once, and lasts until its events are over.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { seeded } from '../respell.mjs';
import { billed, Books } from './books.mjs';
import { Clients } from './clients.mjs';
import { Company } from './company.mjs';
import { EXCUSES, outcomeOf } from './outcomes.mjs';
import { Outages } from './vendors.mjs';

const NOTICE_MS = 150000; // The manual says 10 to 30 seconds.
const ESSAYS_MAX = 400;
const BATCH = 16; // Together, the script's worst cases are most of the team's day, and the nightly job exceeds its model's rate limit.
const ROUNDING_USD = 2e-6;

export const HANG = { vendor: 'openai', fault: 'hangs' };
const INCIDENTS = [HANG, ...['errors', 'resets', '504 pages', 'stalls', 'cuts'].map((fault) => ({ ...HANG, fault })), { ...HANG, vendor: 'anthropic' }];
// Each of these is a method of Week.
const OVERLAPS = ['throttleModel', 'throttleModel', 'failOtherVendor', 'failAuthorizer'];
const TROUBLES = ['killLeader', 'killFollower', 'breakLeadersLink', 'breakFollowersLink'];
const CHORES = ['refund', 'raise', 'raiseInPortal', 'sprint', 'runBatch', 'offboard', 'revoke'];

// Each day has an incident and a chore, and most have a second fault and a trouble of the cluster.
function planWeek(random) {
  const shuffle = (list) => INCIDENTS.map((_, n) => [random(), list[n]]).sort(([a], [b]) => a - b).map(([, item]) => item);
  const [i, o, t, c] = [INCIDENTS, OVERLAPS, TROUBLES, CHORES].map(shuffle);
  const days = i.map((incident, n) => ({ incident, overlap: o[n], trouble: t[n], chores: [c[n]], isTroubleEarly: random() < 0.5 }));
  return c[0] === 'sprint' ? days.reverse() : days; // On the first day, nothing has rolled over.
}

// settleMs is the time until the accounts must be right on a calm evening.
export const FULL = { plan: planWeek, agents: ['ada', 'ben'], callsPerSecond: 25, settleMs: 20000 };
// On a shared machine, an election, a write or a recall of money can take any time. So clients outwait a 5xx, and the amount
// at which a runaway is first refused is not checked. A stall makes bursts, so only the model of batches has a rate limit.
export const SHORT = {
  plan: () => [{ chores: ['runBatch', 'offboard'], trouble: 'killLeader' }, { chores: ['sprint', 'raiseInPortal'] },
    { incident: HANG, overlap: 'throttleModel', trouble: 'breakLeadersLink', chores: ['revoke'] }],
  agents: [], callsPerSecond: Infinity, settleMs: NOTICE_MS, isBesideOthers: true,
};

const describe = ({ incident, overlap, trouble, chores }) => [incident && `${incident.vendor} ${incident.fault}`, overlap, trouble, ...chores]
  .filter(Boolean).join(', ');

class Week {
  crashes = new Outages(); // {node}
  troubles = new Outages();
  unnamedLinks = 0;
  // What the evenings have found.
  unusable = [];
  invented = [];
  uncounted = [];
  #runaways = new Map(); // Today's, with their budgets.

  constructor(company, clients, contents) {
    const { cluster, vendors, authorizer } = company;
    Object.assign(this, { company, clients, cluster, vendors, authorizer, books: new Books(company, clients.requests), contents,
      isBesideOthers: contents.isBesideOthers });
  }

  // What does not happen in time is reported by the checks at the end, so that one fault does not hide the others.
  hope(what, fn, ms = NOTICE_MS) {
    return this.cluster.until(what, fn, ms).catch(({ message }) => console.log(`# day ${this.vendors.day}: ${message.split('\n')[0]}`));
  }

  // Includes a node that is restarting or cut off.
  allKnow() { return this.hope('all nodes know of it', () => this.cluster.caughtUp(this.cluster.nodes).then(() => true)); }

  // Waits until so many more requests have been sent.
  work(n) {
    const end = this.clients.requests.length + n;
    return this.cluster.until('the work goes on', async () => this.clients.requests.length >= end, NOTICE_MS);
  }

  notices(ending) {
    return [...this.company.messages.values()].filter(({ type }) => new RegExp(`^(incident|breaker)\\.${ending}$`).test(type))
      .map(({ text, day }) => ({ vendor: /openai|anthropic/.exec(text)?.[0], day }));
  }

  // --- troubles of the cluster ---

  async leaderFirst() {
    const leader = await this.cluster.leader();
    return [leader, ...this.cluster.nodes.filter((n) => n !== leader)];
  }

  async kill(node) {
    const { company, clients, cluster } = this, id = clients.requests.length;
    let hasEnded = false;
    clients.ask(company.person('sam') ?? company.person('bob'), { node, stream: true, isSlow: true }).then(() => { hasEnded = true; });
    await this.hope('a stream has begun', async () => hasEnded || this.vendors.calls().some((call) => call.id === id && !call.isLost));
    company.serving = cluster.nodes.filter((n) => n !== node);
    const end = this.crashes.begin({ node }), recently = performance.now() - (this.isBesideOthers ? 30000 : 2000);
    for (const r of clients.requests.filter(({ nodes }) => nodes.includes(node))) {
      r.wasNearCrash ||= !(r.ended < recently);
      r.wasUnansweredInCrash ||= !r.ended && !r.isSlow;
    }
    await cluster.kill(node);
    await cluster.leader();
    await this.work(15);
    end();
    cluster.run(node);
    await cluster.ready([node]);
    company.serving = [...cluster.nodes];
    await cluster.linked();
  }

  async killLeader() { await this.kill(await this.cluster.leader()); }
  async killFollower() { await this.kill((await this.leaderFirst())[1]); }

  async breakLink(one, other) {
    let isNamed = false;
    for (let n = 0; n < 3 && !isNamed; n++) { // sever() can miss a socket while others change.
      await this.company.links.sever(one, other);
      isNamed = await this.hope('the link is named',
        async () => (await this.cluster.statuses()).some(({ failed_links: links }) => links?.length > 0), NOTICE_MS / 3);
    }
    this.unnamedLinks += !isNamed;
    await this.work(15);
    this.company.links.mend();
    await this.cluster.linked();
  }

  async breakLeadersLink() { await this.breakLink(...await this.leaderFirst()); }
  async breakFollowersLink() { await this.breakLink(...(await this.leaderFirst()).slice(1)); }

  async suffer(trouble) {
    const end = this.troubles.begin();
    await this[trouble]();
    await this.allKnow();
    end();
  }

  // --- faults beside the day's incident ---

  // The 429 comes first, and must not keep the gateway from noticing the incident.
  async throttleModel(begin) {
    const end = this.vendors.outages.begin({ vendor: 'openai', fault: 'throttles' });
    this.clients.ask(this.company.person('nightly'));
    await this.hope('the model gets a 429', async () => this.vendors.limited.has(`openai on day ${this.vendors.day}`));
    await begin();
    end();
  }

  async failOtherVendor(begin, { vendor }) {
    await begin();
    const end = this.vendors.outages.begin({ vendor: vendor === 'openai' ? 'anthropic' : 'openai', fault: 'errors' });
    await this.work(15);
    end();
  }

  async failAuthorizer(begin) {
    const end = this.authorizer.outages.begin();
    await Promise.all([begin(), this.work(75)]); // Its decisions are cached for ten seconds.
    end();
  }

  // --- the admin's chores, and the users' ---

  // Three loops of @name ask for long responses, until something stops each.
  async runAway(name, budgetName) {
    const budget = this.company.budget(budgetName);
    this.#runaways.set(name, budget);
    budget.runawaySince[this.vendors.day] ??= performance.now();
    await Promise.all([1, 2, 3].map(async () => {
      for (let n = 0; n < ESSAYS_MAX; n++) if (!(await this.clients.ask(this.company.person(name), { stream: false, isEssay: true })).isServed) return;
    }));
  }

  // @name exhausts a budget, and @give adds more.usd to it.
  async exhaust(name, budgetName, more, give) {
    const budget = this.company.budget(budgetName), { day } = this.vendors;
    await this.runAway(name, budgetName);
    await give(budget);
    await this.allKnow();
    budget.more.push({ day, lastDay: day, known: performance.now(), ...more });
    await this.everyNode(`serves ${name} again`, name, (request) => request.isServed);
  }

  // Waits until a change has reached the nodes, which takes ten seconds for an authorizer's.
  everyNode(what, name, isRight) {
    return Promise.all(this.company.serving.map((node) => this.hope(`${node.name} ${what}`,
      async () => !this.company.serving.includes(node) || isRight(await this.clients.ask(this.company.person(name), { node })) || sleep(1000))));
  }

  refund() {
    return this.exhaust('fay', 'developer-day/fay', { usd: 3, isRefund: true },
      ({ name }) => this.company.insist(`budget adjust ${name} +3usd --key refund --reason loop`));
  }

  raise() {
    return this.exhaust('alice', 'research-day', { usd: 3 },
      ({ name }) => this.company.insist(`budget override ${name} +3usd --key raise --reason demo`));
  }

  raiseInPortal() {
    return this.exhaust('quinn', 'the key of quinn', { usd: 1, lastDay: Infinity },
      ({ limit }) => this.company.portal('/key/update', { key: this.company.person('quinn').key, max_budget: limit + 1 }));
  }

  // One team stops at the most that it may borrow, and the other at the end of the pool.
  async sprint() {
    for (const team of ['red', 'blue']) await this.runAway(team, `labs/${team}`);
  }

  // The job does not retry, so only the queue can get it past the vendor's rate limit.
  runBatch() {
    const retries = this.isBesideOthers || this.plan.trouble ? undefined : 0;
    return Promise.all(Array.from({ length: BATCH }, () => this.clients.ask(this.company.person('nightly'), { retries })));
  }

  async leave(name, command) {
    const person = this.company.person(name);
    person.isLeaving = true;
    await command(person);
    await this.everyNode(`refuses ${name}`, name, ({ status }) => [401, 403].includes(status));
    await this.allKnow();
    person.hasLeft = true;
  }

  async offboard() {
    await this.leave('leo', () => this.company.insist('token delete leo'));
    await this.leave('rae', ({ key }) => this.company.portal('/key/block', { key }));
  }

  revoke() { return this.leave('tia', ({ key }) => this.authorizer.users.delete(key)); }

  // --- a day ---

  // The user of an agent whose vendor is down stops it at @signal.
  async job(name, signal) {
    const person = this.company.person(name), request = this.clients.note(person);
    Object.assign(request, { sent: request.began, nodes: this.cluster.nodes, isJob: true });
    const text = await this.company.runAgent(person, request.id, this.vendors.faultOf(person.model) && signal);
    Object.assign(request, { ended: performance.now(), isServed: text === null, hasGivenUp: text !== null, text });
  }

  // Resolves to the function that ends the incident, once Slack has heard of it.
  async beginIncident(incident) {
    const end = this.vendors.outages.begin(incident), { day } = this.vendors;
    this.onIncident();
    await this.hope('Slack hears of the incident', async () => this.notices('opened').some((m) => m.day === day && m.vendor === incident.vendor));
    return end;
  }

  async live(plan) {
    const { clients, vendors, contents: { agents } } = this, { incident, overlap, trouble, chores, isTroubleEarly } = this.plan = plan;
    const evening = new AbortController(), begun = Promise.withResolvers(), noticed = Promise.withResolvers();
    const begin = () => this.beginIncident(incident).then(noticed.resolve);
    this.onIncident = begun.resolve;
    await clients.rollCall();
    clients.startWork();
    const faults = incident && (overlap ? this[overlap](begin, incident) : begin());
    if (incident) await begun.promise;
    const jobs = agents.map((name) => this.job(name, evening.signal));
    await Promise.all([faults, ...chores.map((chore) => this[chore]()),
      trouble && Promise.resolve(incident && !isTroubleEarly && noticed.promise).then(() => this.suffer(trouble))]);
    if (incident) {
      // Those with a fallback must be served while the incident lasts, although the script begins a batch.
      for (let n = 0; n < BATCH; n++) clients.ask(this.company.person('script'));
      await this.work(BATCH + 30);
      await clients.ended((request) => request.person.targets.length > 1 && !vendors.begun.has(request.id));
      (await noticed.promise)();
    }
    evening.abort();
    await Promise.all(jobs);
    if (incident) {
      await Promise.all([clients.rollCall(), ...agents.map((name) => this.job(name))]); // The calls that hang are still open.
      vendors.dropHeld();
      await clients.ended(); // The dropped calls are its last symptom, which must be reported before it can count as over.
      await this.work(25);
    }
    await this.hope('the providers have recovered', async () => {
      const [health, incidents] = await Promise.all(['health', 'incidents'].map((what) => this.cluster.admin('GET', what)));
      return health.items.every((target) => target.state === 'ok') && incidents.items.every(({ until }) => until);
    });
    clients.stopWork();
    await clients.ended();
    await vendors.simulator.idle();
  }

  // Runaways go on until nothing is left. After an incident the script is one, so that lost calls decide whether its budget holds.
  async useUp(day, { incident }) {
    if (incident) this.#runaways.set('script', this.company.budget('research-day'));
    for (const [name, budget] of this.#runaways) {
      const isEmpty = await this.hope(`${budget.name} is used up`,
        () => this.runAway(name, budget.name).then(() => this.books.isEmpty(budget, day)), this.contents.settleMs);
      if (!isEmpty) this.unusable.push(`${budget.name} on day ${day}: ${this.books.left(budget, day, this.books.worst).toFixed(4)} USD`);
    }
    this.#runaways.clear();
  }

  // A budget counts at least the bill, and at most what its calls may have cost.
  async audit(day) {
    let rows = [];
    await this.hope('the budgets agree with the bill', async () => {
      rows = await Promise.all(this.company.budgets.filter((b) => !b.isUnnamed).map(async (budget) => {
        const { spent } = await this.cluster.admin('GET', `budgets/${encodeURIComponent(budget.name)}/status`);
        const refunded = budget.more.reduce((usd, more) => usd + (more.isRefund && more.day === day ? more.usd : 0), 0);
        const counted = Number(spent) + refunded, [least, most] = [billed, this.books.worst].map((measure) => this.books.spent(budget, day, measure));
        return { isLow: !(counted >= least - ROUNDING_USD), isHigh: !(counted <= most + ROUNDING_USD),
          text: `${budget.name} on day ${day}: ${counted.toFixed(6)} USD counted, ${least.toFixed(6)} billed, at most ${most.toFixed(6)}` };
      }));
      return !rows.some((row) => row.isLow || row.isHigh);
    }, this.contents.settleMs);
    assert.ok(rows.length > 0, 'the status of a budget cannot be read');
    this.uncounted.push(...rows.filter((row) => row.isLow).map((row) => row.text));
    this.invented.push(...rows.filter((row) => row.isHigh).map((row) => row.text));
  }

  async night(day) {
    await this.company.sleepUntil(day + 1);
    await this.hope('Slack hears that it is over', async () => this.notices('closed').length >= this.notices('opened').length);
  }

  // --- the checks ---

  // Returns how the confirmed usage differs from the bill of the calls that were not lost.
  async usageFaults() {
    const { company, books } = this, calls = this.vendors.calls().filter((call) => !call.isLost), faults = [];
    const { rows } = await this.cluster.admin('GET', `usage?group_by=user,team,day&since=${company.dateOf(0)}`);
    for (const { name } of company.people) {
      for (let day = 0; day < this.vendors.day; day++) {
        const own = calls.filter((call) => call.person === name && call.day === day), sum = (list) => list.reduce((usd, call) => usd + call.usd, 0);
        const confirmed = rows.filter((r) => (r.user || r.team) === name && r.day.startsWith(company.dateOf(day)))
          .reduce((usd, r) => usd + (r.cost_usd - r.unconfirmed_usd), 0);
        const missing = sum(own) - confirmed;
        if (missing < -ROUNDING_USD || missing > sum(own.filter((call) => books.mayBeLost(call))) + ROUNDING_USD) {
          faults.push(`${name} on day ${day}: ${confirmed.toFixed(6)} USD confirmed, ${sum(own).toFixed(6)} billed`);
        }
      }
    }
    return faults;
  }

  // Returns the days on which a vendor had the wrong number of incidents. A 429, a second fault or a stall may cause one too.
  noticeFaults(days) {
    const { limited, stalledDays } = this.vendors;
    return days.flatMap(({ incident, overlap }, day) => ['openai', 'anthropic'].flatMap((vendor) => {
      const n = this.notices('opened').filter((m) => m.vendor === vendor && m.day === day).length, what = `${vendor} on day ${day}`;
      const least = Number(incident?.vendor === vendor), most = least || overlap === 'failOtherVendor' || limited.has(what) ? 1 : 0;
      return n < least || (n > most && !stalledDays.has(day) && !stalledDays.has(day - 1)) ? [`${what}: ${n}`] : [];
    }));
  }
}

export const CHECKS = {
  served: 'every request that could be served was served',
  excused: 'few requests could not be served',
  exceeded: 'no hard budget was exceeded, and none counted less than the bill',
  invented: 'no budget counted more than its calls could have cost',
  lockedOut: 'nobody with money was locked out, and runaways could use all of theirs',
  intruded: 'nobody who had left was served',
  usage: "each user's confirmed usage equals the bill of their completed calls",
  notices: 'each incident was announced once, and so was its end',
};

// The vendors of odd seeds bill lost calls.
export async function liveWeek(t, seed, contents) {
  const random = seeded(seed), days = contents.plan(random);
  const company = await Company.start(t, { ...contents, days: days.length, billsLostCalls: seed % 2 === 1 });
  const clients = new Clients(company, random, contents.isBesideOthers), { requests } = clients, week = new Week(company, clients, contents);
  t.after(() => clients.stopWork());
  const having = (outcome) => requests.filter((r) => r.outcome === outcome);
  const seconds = ({ began, ended }) => Math.round((ended - began) / 1000);
  const list = (some) => `${some.length} of ${requests.length} requests:\n${some.slice(0, 12).map((r) => `${r.person.name} at ${r.nodes.map((n) => n.name)} `
    + `on day ${r.day} (${describe(days[r.day])}) after ${seconds(r)} s: ${r.status} ${r.heldUpBy ?? r.text}`).join('\n')}`;
  const none = (outcome) => assert.ok(having(outcome).length === 0, list(having(outcome)));
  const tally = (some) => Object.entries(Object.groupBy(some, (r) => r.outcome)).map(([outcome, { length }]) => `${length} ${outcome}`).join(', ');

  for (const [day, plan] of days.entries()) {
    const began = performance.now();
    await week.live(plan);
    await week.useUp(day, plan);
    await week.audit(day);
    await week.night(day);
    const today = requests.filter((r) => r.day === day);
    for (const request of today) request.outcome = outcomeOf(request, week);
    for (const { recordId } of today.filter((r) => ['lost', 'locked out'].includes(r.outcome) && r.recordId).slice(0, 3)) {
      console.log(await company.ctl(['explain', recordId]).catch(({ message }) => message));
    }
    const [slowest] = today.filter((r) => r.isServed && r.person.targets.length > 1).sort((a, b) => seconds(b) - seconds(a));
    // A diagnostic would appear only when the week is over.
    console.log(`# seed ${seed}, day ${day} (${seconds({ began, ended: performance.now() })} s): ${describe(plan)}; ${tally(today)}; `
      + `the longest wait with a fallback was ${slowest.person.name}'s, ${seconds(slowest)} s`);
  }

  await t.test(CHECKS.served, () => none('lost'));

  await t.test(CHECKS.excused, () => {
    for (const [cause, { most }] of Object.entries(EXCUSES)) {
      for (const some of Object.values(Object.groupBy(having(cause), (r) => r.day))) assert.ok(some.length <= most, `${cause} for ${list(some)}`);
    }
  });

  await t.test(CHECKS.exceeded, () => {
    assert.deepEqual(company.budgets.flatMap((budget) => days.map((_, day) => ({ budget: budget.name, day, left: week.books.left(budget, day, billed) })))
      .filter(({ left }) => left < -1e-9), []);
    assert.deepEqual(week.uncounted, []);
    assert.ok(having('exhausted').length > 0 && company.vendors.calls().some((call) => call.isLost));
  });

  await t.test(CHECKS.invented, () => assert.deepEqual(week.invented, []));

  await t.test(CHECKS.lockedOut, () => {
    none('locked out');
    assert.deepEqual(week.unusable, []);
  });

  await t.test(CHECKS.intruded, () => none('intruded'));

  await t.test(CHECKS.usage, async () => {
    await week.hope('usage is complete', async () => (await week.usageFaults()).length === 0, contents.settleMs);
    assert.deepEqual(await week.usageFaults(), []);
  });

  await t.test(CHECKS.notices, () => {
    const all = JSON.stringify([...company.messages.values()].filter(({ type }) => !type.startsWith('budget.')), null, 1);
    const vendorsOf = (ending) => week.notices(ending).map(({ vendor }) => vendor).sort();
    assert.deepEqual(week.noticeFaults(days), [], all);
    assert.deepEqual(vendorsOf('closed'), vendorsOf('opened'), all);
    assert.equal(week.unnamedLinks, 0, 'cluster status has not named a failed link');
  });

  const bill = (calls) => calls.reduce((usd, call) => usd + call.usd, 0).toFixed(2), lost = company.vendors.calls().filter((call) => call.isLost);
  t.diagnostic(`seed ${seed}: ${tally(requests)}; ${bill(company.vendors.calls())} USD billed, of which ${bill(lost)} for ${lost.length} lost calls`);
}
