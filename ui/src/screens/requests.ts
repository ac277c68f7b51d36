// The requests screen: recent requests of all nodes, newest first.
import m, { Children, Closure } from 'mithril';
import { Feed } from '../parts/feed';
import { SearchLine, wordsOf } from '../parts/filter';
import { badge, Severity } from '../parts/small';
import { Column } from '../parts/table';
import { link, param } from '../place';
import { Request } from '../types';
import { amount, count, duration, here, second } from '../words';

export const severityOfStatus = (status: number): Severity => (status < 400 ? 'good' : status < 500 ? 'warn' : 'bad');
export const answeredBy = (r: Request): string => (r.provider === '' ? r.model : `${r.provider}/${r.model}`);
export const nameOf = (r: Request): string => r.name || r.model_asked || answeredBy(r) || (r.kind === 'request' ? '–' : r.kind ?? r.id);
export const linkTo = (screen: string, name = ''): Children => (name === '' ? '–' : m('a', { href: link([screen, name]) }, name));
// Clients choose session names, so the link includes the team to make it unique.
export const linkToSession = ({ session, team }: Request): Children => (session ? m('a', { href: link(['sessions', session], { team }) }, session) : '–');

const NAMES = ['team', 'key', 'user', 'session', 'model', 'model_asked', 'provider', 'node', 'code', 'trace', 'name', 'prompt', 'environment', 'release', 'source', 'kind', 'status', 'errors', 'since', 'until'];
const LEAST: Record<string, string> = { ms: 'min_ms', cost: 'min_cost' };

// Converts a filter such as "team=search ms>2000 timeout" to an API query. Other words become a text search.
export function toApiQuery(line: string): string {
  const asked = new URLSearchParams();
  const words: string[] = [];
  for (const word of wordsOf(line)) {
    const [, name = '', op = '', value = ''] = /^(\w+)(=|>)(.*)$/.exec(word) ?? [];
    if (word === 'errors') asked.set('errors', '1');
    else if (op === '=' && NAMES.includes(name)) asked.set(name, value);
    else if (op === '>' && LEAST[name]) asked.set(LEAST[name] as string, value);
    else words.push(word);
  }
  if (words.length > 0) asked.set('text', words.join(' '));
  return asked.toString();
}

const COLUMNS: Column<Request>[] = [
  { name: 'at', label: `Time (${here})`, value: (r) => r.at_us ?? 0, view: (r) => m('a.amount', { href: link(['requests', r.id]), title: r.id }, second((r.at_us ?? 0) / 1000)) },
  { name: 'status', label: 'Status', value: (r) => r.status, view: (r) => [badge(String(r.status || r.kind), r.code === '' ? 'good' : severityOfStatus(r.status)), r.code === '' ? null : ` ${r.code.replace(/_/g, ' ')}`] },
  { name: 'team', label: 'Team', value: (r) => r.team || '–' },
  { name: 'user', label: 'User', long: true, value: (r) => r.user ?? '–' },
  { name: 'asked', label: 'Requested model', long: true, value: nameOf },
  { name: 'by', label: 'Served by', long: true, value: (r) => answeredBy(r) || '–' },
  { name: 'in', label: 'Tokens in', number: true, value: (r) => r.input_tokens, view: (r) => count(r.input_tokens) },
  { name: 'out', label: 'Tokens out', number: true, value: (r) => r.output_tokens, view: (r) => count(r.output_tokens) },
  { name: 'cost', label: 'Cost', number: true, value: (r) => Number(r.cost_usd), view: (r) => amount(r.cost_usd, 'usd') },
  { name: 'took', label: 'Duration', number: true, value: (r) => r.total_us, view: (r) => m('span.amount', duration(r.total_us / 1000)) },
];

export const requestFeed = (query: string, empty: Children): Children => m(Feed, { what: 'requests', query, columns: COLUMNS, empty });

export const Requests: Closure = () => ({
  view: () => {
    const asked = toApiQuery(param('q'));
    return [
      SearchLine('requests-filter', 'requests', 'Press Enter. Examples: errors, status=429, team=search, user=alice, model=gpt-5, ms>2000, cost>0.05, since=1h, or any text.'),
      requestFeed(asked.includes('kind=') ? asked : `kind=request&${asked}`, asked === '' && param('after') === '' // Steps of applications are under Traces.
        ? ['No requests yet. Create a key under ', m('a', { href: link(['teams']) }, 'Teams and keys'), ' and send one.'] : 'No matching requests within the retention period.'),
    ];
  },
});
