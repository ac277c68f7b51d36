// Turns a duration as people type it, such as "90 days", into the API's form. Anything else is left to the API.
const UNITS: [names: RegExp, times: number, unit: string][] = [
  [/^s(ec(ond)?s?)?$/, 1, 's'], [/^min(ute)?s?$/, 1, 'm'], [/^h(ours?)?$/, 1, 'h'], [/^d(ays?)?$/, 1, 'd'],
  [/^w(eeks?)?$/, 7, 'd'], [/^months?$/, 30, 'd'], [/^y(ears?)?$/, 365, 'd'],
];

export function readDuration(typed: string): string {
  const [, n, name = ''] = /^(\d{1,6}) *([a-z]+)$/.exec(typed.trim().toLowerCase()) ?? [];
  const [, times, unit = ''] = UNITS.find(([names]) => names.test(name)) ?? [];
  return times ? `${Number(n) * times}${unit}` : typed.trim();
}
