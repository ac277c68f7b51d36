// The user screens: usage and requests per end user.
import m, { Closure } from 'mithril';
import { Live } from '../live';
import { quoted } from '../parts/filter';
import { command } from '../parts/small';
import { chooseSpan, span } from '../parts/span';
import { Column, Table } from '../parts/table';
import { link, place } from '../place';
import { Usage, UsageRows } from '../types';
import { amount, count } from '../words';
import { linkTo, requestFeed } from './requests';

const MOST = 10000;
const sum = (name: string, label: string, value: (r: Usage) => number): Column<Usage> => ({ name, label, number: true, value, view: (r) => count(value(r)) });
const COLUMNS: Column<Usage>[] = [
  { name: 'user', label: 'User', value: (r) => String(r.user), view: (r) => linkTo('users', String(r.user)) },
  { name: 'team', label: 'Team', value: (r) => String(r.team) },
  sum('requests', 'Requests', (r) => r.requests),
  sum('errors', 'Errors', (r) => r.errors),
  sum('tokens', 'Tokens', (r) => r.input_tokens + r.output_tokens),
  { name: 'cost', label: 'Cost', number: true, value: (r) => Number(r.cost_usd), view: (r) => amount(r.cost_usd, 'usd') },
];

export const Users: Closure = () => {
  const usage = new Live<UsageRows>(15000);
  return {
    view: () => [
      m('div.line', chooseSpan()),
      usage.want(`usage?by=user,team&since=${span().name}&limit=${MOST}`).show(({ rows, next }) => [
        next === undefined ? null : m('p.note.warn', `These are the first ${count(MOST)} by name. `, command('quoratectl usage --by user'), ' lists all users.'),
        m(Table, { id: 'users', what: 'users', columns: COLUMNS, rows: rows.filter((r) => r.user !== ''), filtered: true, sort: '-cost',
          empty: ['No request in this period names a user. Send ', command('x-quorate-user'), ', or bind a key to a user.'] }),
      ]),
    ],
  };
};

export const UserOne: Closure = () => ({
  view: () => {
    const name = place().path[1] ?? '';
    const q = quoted(`user=${name}`);
    return [
      m('p.line', m('a', { href: link(['sessions'], { q }) }, 'View sessions'), m('a', { href: link(['traces'], { q }) }, 'View traces'),
        /[,=]/.test(name) ? null : m('a', { href: link(['usage'], { by: 'model', only: `user=${name}` }) }, 'View usage by model')),
      requestFeed(`kind=request&user=${encodeURIComponent(name)}`, 'No requests from this user within the retention period.'),
    ];
  },
});
