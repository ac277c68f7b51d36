// The time zone in which the dashboard shows times, and calendar arithmetic in it.
import { place, setParams } from './location';
import { readPreference, writePreference } from './preferences';

export const BROWSER_ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;

const clocks = new Map<string, Intl.DateTimeFormat | null>();

// Returns null for an unknown zone.
function clockOf(timeZone: string): Intl.DateTimeFormat | null {
  if (!clocks.has(timeZone)) {
    const n = 'numeric';
    const parts = { year: n, month: n, day: n, hour: n, minute: n, second: n, hourCycle: 'h23' } as const;
    try {
      clocks.set(timeZone, new Intl.DateTimeFormat('en-US', { timeZone, ...parts }));
    } catch {
      clocks.set(timeZone, null);
    }
  }
  return clocks.get(timeZone) ?? null;
}

export const isZone = (name: string): boolean => clockOf(name) !== null;

let preferred = readPreference('zone');
let reporting: string | undefined;

// The cluster's zone for dates and new budgets, if it has one other than UTC.
export const reportingZone = (): string | undefined => reporting;

export function setReportingZone(zone: string | undefined): void {
  reporting = zone;
}

// A link's zone wins over this browser's, so that both people see the same days.
export function currentZone(): string {
  return [place().query.get('tz'), preferred, reporting].find((zone) => zone && isZone(zone)) ?? BROWSER_ZONE;
}

export function chooseZone(zone: string): void {
  preferred = zone === (reporting ?? BROWSER_ZONE) ? null : zone;
  writePreference('zone', preferred);
  setParams({ tz: preferred ?? '' });
}

// Returns a Date whose UTC fields show the zone's wall clock at that instant.
export function toWallClock(ms: number, zone: string): Date {
  const [month = 1, day = 1, year = 1970, ...time] = clockOf(zone)?.format(ms).match(/\d+/g)?.map(Number) ?? [];
  return new Date(Date.UTC(year, month - 1, day, ...time));
}

// Returns the first instant at which the zone's clock shows that time. A skipped time moves forward by the gap.
export function fromWallClock(wall: number, zone: string): number {
  const day = 86_400_000;
  const [before = wall, after = wall] = [wall - day, wall + day].map((at) => wall - (+toWallClock(at, zone) - at));
  return [Math.min(before, after), Math.max(before, after)].find((at) => +toWallClock(at, zone) === wall) ?? before;
}

export type CalendarUnit = 'day' | 'week' | 'month' | 'quarter' | 'year';

// Returns the start of the unit that contains `ms`, or of the one `shift` units later. Weeks start on Monday.
export function startOf(unit: CalendarUnit, ms: number, zone: string, shift = 0): number {
  const wall = toWallClock(ms, zone);
  const [year, month, day] = [wall.getUTCFullYear(), wall.getUTCMonth(), wall.getUTCDate()];
  const starts = {
    day: Date.UTC(year, month, day + shift),
    week: Date.UTC(year, month, day - ((wall.getUTCDay() + 6) % 7) + 7 * shift),
    month: Date.UTC(year, month + shift),
    quarter: Date.UTC(year, month - (month % 3) + 3 * shift),
    year: Date.UTC(year + shift, 0),
  };
  return fromWallClock(starts[unit], zone);
}

// Converts between instants and the values of <input type="datetime-local">.
export const toLocalInput = (ms: number, zone = currentZone()): string =>
  toWallClock(ms, zone).toISOString().slice(0, 16);

export function fromLocalInput(text: string, zone = currentZone()): number {
  const wall = Date.parse(text.includes('T') ? `${text}Z` : text);
  return Number.isNaN(wall) ? NaN : fromWallClock(wall, zone);
}
