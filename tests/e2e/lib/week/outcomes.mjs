// Judges a request once its day is over. Only one that no gateway could have served is excused, and only if it got the error
// that belongs to that cause.
import { hits } from './vendors.mjs';

const BUDGET_REFUSAL = /budget_(exceeded|reserved)/;
// What a client may get for each fault, unless it gives up first. A call that hangs or stalls is dropped in the end.
const BROKEN = /upstream_(error|bad_response|timeout|unreachable)|no_healthy_upstream/;
const ERRORS = { 'errors': /Internal server error/, 'throttles': /upstream_rate_limited/, '504 pages': /504|no_healthy_upstream/ };

function isVendorsFault(request, { vendors }) {
  const outages = vendors.outages.between(request.hasGivenUp ? request.began : request.sent, request.ended), { targets } = request.person;
  const own = outages.filter((outage) => targets.some((target) => hits(outage, target)));
  // Of several errors, a client gets the most useful.
  const gotOwn429 = vendors.refused.has(request.id) && ERRORS.throttles.test(request.text);
  return targets.every((target) => own.some((outage) => hits(outage, target)))
    && (request.hasGivenUp || request.isJob || gotOwn429 || own.some(({ fault }) => (ERRORS[fault] ?? BROKEN).test(request.text)));
}

// `most` is for one day. Without a model, people send two batches and a few requests each, and then give up.
export const EXCUSES = {
  'every model was down': { most: 60, applies: isVendorsFault },
  // A stream can fail over only until its first token.
  'the vendor broke the stream': { most: 30,
    applies: (r, { vendors }) => r.status === 200 && vendors.begun.has(r.id) && (r.hasGivenUp || BROKEN.test(r.text)) },
  'the node was killed in the stream': { most: 15,
    applies: (r, { crashes }) => r.status === 200 && !r.hasGivenUp && crashes.between(r.sent, r.ended).some(({ node }) => node === r.nodes.at(-1)) },
  'the authorizer was down': { most: 15,
    applies: (r, { authorizer }) => r.status === 503 && /authorizer_unavailable/.test(r.text) && authorizer.outages.between(r.sent, r.ended).length > 0 },
};

// Only a runaway may use up a budget: what an incident alone loses must leave enough. The amount is exact, unless a node that
// is gone or slow may have held a part of it.
function hadNoMoney(request, { company, books, troubles, isBesideOthers }) {
  const isExact = !isBesideOthers && troubles.between(request.sent, request.ended).length === 0;
  return company.budgets.some((budget) => budget.covers(request.person) && budget.runawaySince[request.day] < request.ended
    && (!isExact || books.wasEmptyFor(budget, request)));
}

// Returns served, exhausted, gone or one of EXCUSES; or what breaks a promise: lost, locked out or intruded.
export function outcomeOf(request, week) {
  const { isServed, status, text, heldUpBy } = request;
  // A retry does not make up for a minute's wait behind other people's calls that hang.
  if (heldUpBy && request.person.targets.length > 1 && !hadNoMoney({ ...request, sent: request.began }, week)) return 'locked out';
  if (isServed) return request.hadLeft ? 'intruded' : 'served';
  if (request.hadLeft || (request.wasLeaving && [401, 403].includes(status))) return 'gone';
  if (BUDGET_REFUSAL.test(text)) return hadNoMoney(request, week) ? 'exhausted' : 'locked out';
  if ([401, 403].includes(status)) return 'locked out';
  const excuse = Object.keys(EXCUSES).find((cause) => EXCUSES[cause].applies(request, week));
  // A call that hangs cannot be raced without money.
  return excuse ?? (request.hasGivenUp && hadNoMoney(request, week) ? 'exhausted' : 'lost');
}
