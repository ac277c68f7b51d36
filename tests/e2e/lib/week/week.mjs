// Lives through a week, and checks what a user would. Each day has its morning at once, and lasts until its events are over.
import assert from 'node:assert/strict';
import { seeded } from '../respell.mjs';
import { Clients } from './clients.mjs';
import { Company } from './company.mjs';

const DAYS = 7;
const LOST_SHARE = 0.01; // Of all requests, beyond the losses that the manual predicts.
const NOTICE_MS = 150000; // The manual says 10 to 30 seconds.
const ESSAYS_MAX = 400;
const BATCH = 40; // Together, their worst cases exceed the team's day.

export const FULL = {
  incidents: [['openai', 'hangs'], ['openai', 'errors'], ['openai', 'resets'], ['openai', '504 pages'], ['openai', 'stalls'],
    ['openai', 'cuts'], ['anthropic', 'hangs']].map(([vendor, fault]) => ({ vendor, fault })),
  troubles: ['killLeader', 'killFollower', 'breakLeadersLink', 'breakFollowersLink'],
  chores: ['refund', 'raise', 'offboard', 'raiseInPortal', 'offboardInPortal'],
  agents: ['ada@example.com', 'ben@example.com'],
};
export const SHORT = {
  incidents: FULL.incidents.slice(0, 1),
  troubles: ['killLeader', 'breakLeadersLink'],
  chores: FULL.chores,
  agents: [],
  isBesideOthers: true, // On a shared machine, an election or a write can take any time. So clients outwait a 503.
};

// The lists are paired from their beginnings, so that even a short week has its events on the same days.
function planDays({ incidents, troubles, chores }, random) {
  const shuffle = (list) => list.map((item) => [random(), item]).sort(([a], [b]) => a - b).map(([, item]) => item);
  const [i, t, c] = [incidents, troubles, chores].map(shuffle);
  return shuffle(Array.from({ length: DAYS }, (_, n) => ({ incident: i[n], trouble: t[n], chore: c[n], isTroubleEarly: random() < 0.5 })));
}

const describe = ({ incident, trouble, chore }) => [incident && `${incident.vendor} ${incident.fault}`, trouble, chore].filter(Boolean).join(', ') || 'quiet';

class Week {
  kills = []; // {node, day, before: the number of requests by then}
  unnamedLinks = 0;

  constructor(company, clients) { Object.assign(this, { company, clients, cluster: company.cluster, vendors: company.vendors }); }

  // What does not happen in time is reported by the checks at the end, so that one fault does not hide the others.
  hope(what, fn, ms = NOTICE_MS) { return this.cluster.until(what, fn, ms).catch(() => false); }

  // Includes a node that is restarting or cut off.
  allKnow() { return this.hope('all nodes know of it', () => this.cluster.caughtUp(this.cluster.nodes).then(() => true)); }

  // Waits until so many more requests have been sent.
  work(n) {
    const end = this.clients.requests.length + n;
    return this.cluster.until('the work goes on', async () => this.clients.requests.length >= end, NOTICE_MS);
  }

  notices(ending) {
    return [...this.company.messages.values()].filter(({ type }) => new RegExp(`^(incident|breaker)\\.${ending}$`).test(type));
  }

  // --- troubles of the cluster ---

  async leaderFirst() {
    const leader = await this.cluster.leader();
    return [leader, ...this.cluster.nodes.filter((n) => n !== leader)];
  }

  async kill(node) {
    const { company, clients, cluster } = this, id = clients.requests.length;
    const person = company.people.find((p) => !p.vendor && !p.team && !p.isLeaving && !p.isBroke);
    let hasEnded = false;
    clients.ask(person, { node, stream: true, isSlow: true }).then(() => { hasEnded = true; });
    await this.hope('a stream has begun', async () => hasEnded || this.vendors.begun.has(id) || this.vendors.calls().some((call) => call.id === id));
    company.serving = cluster.nodes.filter((n) => n !== node);
    this.kills.push({ node, day: this.vendors.day, before: clients.requests.length });
    company.crashDay = this.vendors.day;
    await cluster.kill(node);
    await cluster.leader();
    await this.work(15);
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

  // --- the admin's chores ---

  // Three loops of @person ask for the longest responses, until something stops each.
  async runAway(person) {
    await Promise.all([1, 2, 3].map(async () => {
      for (let n = 0; n < ESSAYS_MAX; n++) {
        const { outcome } = await this.clients.ask(person, { stream: false, isEssay: true });
        if (outcome !== 'served') return;
      }
    }));
  }

  // @person exhausts the budget @name, and @grant gives it @usd more.
  async exhaust(person, name, usd, grant) {
    const budget = this.company.budget(name), covered = this.company.people.filter(budget.covers);
    budget.runawayDay = this.vendors.day;
    await this.runAway(person);
    for (const p of covered) p.isBroke = true;
    await grant(budget);
    budget.more[this.vendors.day] = usd;
    await this.allKnow(); // A short request may be served from what was left before.
    await this.everyNode(`serves ${person.name} again`, person, 'served');
    for (const p of covered) p.isBroke = false;
  }

  // Waits until a change has reached the nodes.
  everyNode(what, person, outcome) {
    return Promise.all(this.company.serving.map((node) => this.hope(`${node.name} ${what}`,
      async () => !this.company.serving.includes(node) || (await this.clients.ask(person, { node })).outcome === outcome)));
  }

  async refund() {
    const person = this.company.person(this.vendors.incident?.vendor === 'anthropic' ? 'fay@example.com' : 'eve@example.com');
    const name = `developer-day/${person.name}`;
    await this.exhaust(person, name, 20, () => this.company.admin.insist('budgets', 'quoratectl budget adjust',
      { 'research-month -20usd': `${name} +20usd --key refund` }));
    await this.runAway(person);
  }

  raise() {
    return this.exhaust(this.company.person('alice'), 'research-day', 5, ({ name }) => this.company.admin.insist('budgets',
      'quoratectl budget override', { 'per-user/alice +50usd': `${name} +5usd`, '48h': '8h' }));
  }

  async raiseInPortal() {
    const person = this.company.person('quinn');
    await this.exhaust(person, 'the key of quinn', 2, ({ limit }) => this.company.portal('/key/update', { key: person.key, max_budget: limit + 2 }));
    await this.runAway(person);
    for (let day = this.vendors.day; day < DAYS; day++) this.company.budget('the key of quinn').more[day] = 2;
  }

  async leave(person, command) {
    person.isLeaving = true;
    await command();
    await this.everyNode(`refuses ${person.name}`, person, 'gone');
    await this.allKnow();
    person.hasLeft = true;
  }

  offboard() {
    const person = this.company.person('leo@example.com');
    return this.leave(person, () => this.company.admin.insist('access', 'quoratectl token delete alice', { 'alice@corp.example': person.name }));
  }

  offboardInPortal() {
    const person = this.company.person('rae');
    return this.leave(person, () => this.company.portal('/key/block', { key: person.key }));
  }

  // --- a day ---

  // The user of an agent whose vendor is down stops it at @signal.
  async job(name, signal) {
    const request = this.clients.note(this.company.person(name)), isDown = request.person.vendor === this.vendors.incident?.vendor;
    request.nodes = this.cluster.nodes;
    request.isJob = true;
    request.text = await this.company.runAgent(request.person, request.id, isDown ? signal : undefined);
    request.outcome = request.text === null ? 'served' : isDown ? 'excused' : 'lost';
  }

  async live(day, { incident, trouble, chore, isTroubleEarly }, agents) {
    const { clients, vendors } = this, evening = new AbortController();
    const hasFallback = (request) => !request.person.vendor && !vendors.begun.has(request.id);
    await clients.rollCall();
    clients.startWork();
    vendors.incident = incident;
    const jobs = agents.map((name) => this.job(name, evening.signal));
    const notice = incident && this.hope('Slack hears of the incident', async () => this.notices('opened').some((m) => m.day === day));
    await Promise.all([notice, chore && this[chore](), trouble && Promise.resolve(isTroubleEarly || notice).then(() => this[trouble]())]);
    if (incident) {
      // Those with a fallback must be served while the incident lasts, although the script begins a batch.
      clients.isAnnounced = true;
      for (let n = 0; n < BATCH; n++) clients.ask(this.company.person('script'));
      await this.work(30);
      await clients.ended(hasFallback);
      vendors.incident = null;
      clients.isAnnounced = false;
    }
    evening.abort();
    await Promise.all(jobs);
    // The calls that hang are still open.
    await Promise.all([clients.rollCall(), ...agents.map((name) => this.job(name))]);
    vendors.dropHeld();
    if (incident) { // The dropped calls are its last symptom, which must be reported before it can count as over.
      await clients.ended();
      await this.work(25);
    }
    await this.hope('the provider has recovered', async () => {
      const { items } = await this.cluster.admin('GET', 'health');
      return items.every((target) => target.state === 'ok') && !await this.hasSymptoms();
    });
    clients.stopWork();
    await clients.ended();
    await vendors.simulator.idle();
  }

  async hasSymptoms() {
    const { items } = await this.cluster.admin('GET', 'incidents');
    return items.some((incident) => !incident.until);
  }

  async night(day) {
    await this.company.sleepUntil(day + 1);
    await this.hope('Slack hears that it is over', async () => this.notices('closed').length >= this.notices('opened').length);
  }

  // --- the checks ---

  // Returns how the confirmed usage differs from the bill. A killed node lacks the usage of its calls in flight, which may be
  // of the day before, as that was only seconds ago. A call is not completed if its client has given up, or it has lost a race.
  async usageFaults() {
    const { company, clients, vendors } = this, calls = vendors.calls(), faults = [];
    const { rows } = await this.cluster.admin('GET', `usage?group_by=user,day&since=${company.dateOf(0)}`);
    const mayBeUnreported = ({ id, day }) => clients.requests[id].hasGivenUp
      || calls.filter((call) => call.id === id && (call.usd > 0 || vendors.stalledDays.has(day))).length > 1
      || this.kills.some((kill) => day >= kill.day - 1 && id < kill.before && clients.requests[id].nodes.includes(kill.node));
    this.unreported = 0;
    for (const { name } of company.people) {
      for (let day = 0; day < DAYS; day++) {
        const own = calls.filter((call) => call.person === name && call.day === day), sum = (list) => list.reduce((usd, call) => usd + call.usd, 0);
        const row = rows.find((r) => r.user === name && r.day.startsWith(company.dateOf(day)));
        const confirmed = row ? row.cost_usd - row.unconfirmed_usd : 0, missing = sum(own) - confirmed;
        this.unreported += missing;
        if (missing < -2e-6 || missing > sum(own.filter(mayBeUnreported)) + 2e-6) {
          faults.push(`${name} on day ${day}: ${confirmed.toFixed(6)} USD confirmed, ${sum(own).toFixed(6)} billed`);
        }
      }
    }
    return faults;
  }
}

export async function liveWeek(t, seed, contents) {
  const random = seeded(seed), days = planDays(contents, random);
  const company = await Company.start(t), clients = new Clients(company, random, contents.isBesideOthers), week = new Week(company, clients);
  t.after(() => clients.stopWork());
  for (const [day, plan] of days.entries()) {
    const began = performance.now();
    await week.live(day, plan, contents.agents);
    await week.night(day);
    const served = clients.requests.filter((r) => r.day === day && r.outcome === 'served' && !r.person.vendor);
    t.diagnostic(`seed ${seed}, day ${day} (${Math.round((performance.now() - began) / 1000)} s): ${describe(plan)}; `
      + `the longest wait with a fallback was ${Math.max(...served.map((r) => r.seconds))} s`);
  }
  const { requests } = clients, having = (outcome) => requests.filter((r) => r.outcome === outcome);
  const list = (some) => `${some.length} of ${requests.length} requests:\n${some.slice(0, 12)
    .map((r) => `${r.person.name} at ${r.nodes.map((n) => n.name)} on day ${r.day} (${describe(days[r.day])}): ${r.text}`).join('\n')}`;

  await t.test('few requests were lost', () => {
    assert.ok(having('lost').length <= LOST_SHARE * requests.length, list(having('lost')));
    assert.ok(!having('lost').some((r) => r.isJob), list(having('lost').filter((r) => r.isJob)));
  });

  await t.test('no hard budget was exceeded', () => {
    assert.deepEqual(company.budgets.flatMap((budget) => days.map((_, day) => ({ budget: budget.name, day, ...company.account(budget, day) })))
      .filter(({ allowed, billed }) => billed > allowed + 1e-9), []);
    assert.ok(having('exhausted').length > 0);
  });

  await t.test('nobody with money was locked out, and nobody who had left was served', () => {
    assert.ok(having('locked out').length === 0, list(having('locked out')));
    assert.ok(having('intruded').length === 0, list(having('intruded')));
  });

  await t.test("each user's confirmed usage equals the bill of their completed calls", async () => {
    await week.cluster.until('usage is complete', async () => (await week.usageFaults()).length === 0).catch(() => {});
    assert.deepEqual(await week.usageFaults(), []);
  });

  await t.test('each incident was announced once, and so was its end', () => {
    const expected = days.flatMap(({ incident }, day) => (incident ? [`${incident.vendor} on day ${day}`] : []));
    const vendorOf = ({ text }) => /openai|anthropic/.exec(text)?.[0], all = JSON.stringify([...company.messages.values()], null, 1);
    const isExplained = (m) => [m.day - 1, m.day].some((day) => company.vendors.stalledDays.has(day)) && vendorOf(m) !== days[m.day]?.incident?.vendor;
    assert.deepEqual(week.notices('opened').filter((m) => !isExplained(m)).map((m) => `${vendorOf(m)} on day ${m.day}`), expected, all);
    assert.deepEqual(week.notices('closed').map(vendorOf).sort(), week.notices('opened').map(vendorOf).sort(), all);
    assert.equal(week.unnamedLinks, 0, 'cluster status has not named a failed link');
  });

  const counts = ['served', 'exhausted', 'gone', 'excused', 'lost', 'locked out'].map((outcome) => `${having(outcome).length} ${outcome}`);
  t.diagnostic(`seed ${seed}: ${counts.join(', ')}; ${having('served').filter((r) => r.tries > 1).length} served after a retry; `
    + `${company.vendors.bill(() => true).toFixed(2)} USD billed, of which killed nodes did not confirm ${week.unreported.toFixed(4)}`);
  if (having('lost').length > 0) t.diagnostic(`lost ${list(having('lost'))}`);
}
