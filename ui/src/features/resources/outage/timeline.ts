// Finds outages in counts by the minute, and pairs the events of circuit breakers.
export const MINUTE = 60_000;
export const FAILING_SHARE = 0.1;
const LEAST_FAILURES = 3;
// An open circuit breaker lets few attempts through, so an outage has minutes without any.
const LONGEST_GAP = 5 * MINUTE;

export interface Minute { model: string; at: number; attempts: number; failures: number }
export interface Outage { model: string; from: number; to: number; failures: number }

// Returns the longest first. Each model has its own, so that one that always fails hides no other.
export function findOutages(minutes: Minute[]): Outage[] {
  const outages: Outage[] = [];
  const failing = minutes.filter(({ attempts, failures }) => failures / attempts >= FAILING_SHARE);
  for (const { model, at, failures } of failing.sort((a, b) => a.model.localeCompare(b.model) || a.at - b.at)) {
    const last = outages[outages.length - 1];
    if (last?.model === model && at - last.to <= LONGEST_GAP) Object.assign(last, { to: at + MINUTE, failures: last.failures + failures });
    else outages.push({ model, from: at, to: at + MINUTE, failures });
  }
  return outages.filter(({ failures }) => failures >= LEAST_FAILURES)
    .sort((a, b) => (b.to - b.from) - (a.to - a.from) || b.failures - a.failures);
}

export interface BreakerEvent {
  id: string;
  type: string;
  at: string;
  provider?: string;
  model?: string;
  region?: string;
  reason?: string;
}
// It has no `from` if that event has expired, and no `to` while the breaker is open.
export interface Opening extends BreakerEvent { from?: number; to?: number }

export function findOpenings(events: BreakerEvent[], provider: string): Opening[] {
  const open = new Map<string, Opening>();
  const closed: Opening[] = [];
  for (const event of events.filter((each) => each.provider === provider)) {
    const key = JSON.stringify([event.model, event.region]);
    if (event.type === 'breaker.opened' && !open.has(key)) open.set(key, { ...event, from: Date.parse(event.at) });
    if (event.type === 'breaker.closed') {
      closed.push({ ...open.get(key), ...event, to: Date.parse(event.at) });
      open.delete(key);
    }
  }
  return [...closed, ...open.values()];
}
