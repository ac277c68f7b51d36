// The usage screen: spend grouped by any dimensions. Clicking a value filters by it.
import m, { Children, Closure } from 'mithril';
import { Live } from '../live';
import { Chart } from '../parts/chart';
import { bar, badge } from '../parts/small';
import { chooseSpan, HOUR, span } from '../parts/span';
import { Column, Table } from '../parts/table';
import { setParams, link, param } from '../place';
import { Usage as Row, UsageRows } from '../types';
import { amount, amountText, count, plural, when } from '../words';

const DIMENSIONS = ['org', 'team', 'key', 'user', 'model', 'provider', 'node', 'day', 'hour'];
const MOST = 8;
const PAGE = 1000;

const list = (name: string): string[] => param(name).split(',').filter((x) => x !== '');

function toggle(by: string[], name: string): void {
  const next = by.includes(name) ? by.filter((x) => x !== name) : [...by, name];
  setParams({ by: next.join(','), sort: '' });
}

function choices(by: string[], only: string[]): Children {
  const tags = by.filter((x) => x.startsWith('tag.'));
  return [
    m('div.line', [
      chooseSpan(),
      m('div.choice', { role: 'group', 'aria-label': 'Group by' }, m('span', 'Group by'), [...DIMENSIONS, ...tags].map((name) => m('button.toggle', {
        type: 'button', 'aria-pressed': String(by.includes(name)), disabled: !by.includes(name) && by.length >= MOST, onclick: () => toggle(by, name),
      }, name))),
      m('form.choice', {
        onsubmit: (e: Event) => {
          e.preventDefault();
          const input = (e.target as HTMLFormElement).elements.namedItem('tag') as HTMLInputElement;
          const name = input.value.trim();
          if (name !== '' && !by.includes(`tag.${name}`)) toggle(by, `tag.${name}`);
          input.value = '';
        },
      }, m('label', { for: 'tag' }, 'or tag'), m('input', { id: 'tag', name: 'tag', size: 10, autocomplete: 'off' }), m('button', { type: 'submit' }, 'Add')),
    ]),
    only.length === 0 ? null : m('div.line', 'Only', only.map((f) => m('button', { type: 'button', 'aria-label': `Remove the filter ${f}`, onclick: () => setParams({ only: only.filter((x) => x !== f).join(',') }) }, f, ' ×'))),
  ];
}

function columns(by: string[], only: string[], most: number): Column<Row>[] {
  const narrow = (name: string, value: string): string => link(['usage'], {
    since: param('since'), by: (by.length > 1 ? by.filter((x) => x !== name) : ['model', 'user', 'key'].filter((x) => x !== name).slice(0, 1)).join(','),
    only: [...only, `${name}=${value}`].join(','),
  });
  const sum = (name: 'requests' | 'errors' | 'input_tokens' | 'cached_tokens' | 'output_tokens', label: string): Column<Row> => ({ name, label, number: true, value: (r) => r[name], view: (r) => count(r[name]) });
  return [
    ...by.map((name): Column<Row> => ({
      name, label: name, value: (r) => String(r[name]),
      view: (r) => {
        const value = String(r[name]);
        if (name === 'hour') return when(value);
        if (value === '') return m('span.quiet', 'none');
        return /[,=]/.test(value) ? value : m('a', { href: narrow(name, value) }, value);
      },
    })),
    { name: 'cost', label: 'Cost', number: true, value: (r) => Number(r.cost_usd), view: (r) => [bar(most > 0 ? Number(r.cost_usd) / most : 0), amount(r.cost_usd, 'usd')] },
    sum('requests', 'Requests'), sum('errors', 'Errors'), sum('input_tokens', 'Tokens in'), sum('cached_tokens', 'Cached tokens'), sum('output_tokens', 'Tokens out'),
    { name: 'unpriced', label: 'Unpriced', number: true, value: (r) => r.unpriced_requests, view: (r) => count(r.unpriced_requests) },
  ];
}

function chart(rows: Row[], by: 'hour' | 'day'): Children {
  const to = Math.ceil(Date.now() / HOUR) * HOUR;
  const step = by === 'day' ? 24 * HOUR : HOUR;
  const sums = new Map<number, number>();
  for (const r of rows) sums.set(Date.parse(String(r[by])), (sums.get(Date.parse(String(r[by]))) ?? 0) + Number(r.cost_usd));
  const total = [...sums.values()].reduce((a, b) => a + b, 0);
  return m(Chart, {
    label: `${amountText(total, 'usd')} by ${by}`, unit: `USD per ${by}`, step, from: to - span().ms, to,
    series: [{ label: 'Cost', kind: 'bar', points: [...sums].map(([x, y]) => ({ x: x + step / 2, y })) }],
  });
}

export const Usage: Closure = () => {
  const usage = new Live<UsageRows>(15000);
  return {
    view: () => {
      const by = param('by') === '' ? ['team', 'model'] : list('by');
      const only = list('only');
      usage.want(`usage?by=${encodeURIComponent(by.join(','))}&since=${span().name}&limit=${PAGE}&filter=${encodeURIComponent(only.join(','))}`);
      return [
        choices(by, only),
        usage.show(({ rows, next }) => {
          const cost = rows.reduce((n, r) => n + Number(r.cost_usd), 0);
          const time = by.includes('hour') ? 'hour' : by.includes('day') ? 'day' : null;
          return [
            m('p', m('strong', amountText(cost, 'usd')), ` for ${plural(rows.reduce((n, r) => n + r.requests, 0), 'request')}`,
              next === undefined ? '.' : [' in the first ', count(PAGE), ' rows. ', badge('Truncated', 'warn'), ' Group by fewer dimensions, or filter by a value.']),
            time && rows.length > 0 ? chart(rows, time) : null,
            m(Table, {
              id: 'usage', what: 'usage', rows, filtered: true, sort: '-cost', columns: columns(by, only, Math.max(...rows.map((r) => Number(r.cost_usd)), 0)),
              empty: ['No usage ', only.length > 0 ? 'with these values ' : '', 'in this period. Choose a longer one, or send a request with a key from ', m('a', { href: link(['teams']) }, 'Teams and keys'), '.'],
            }),
          ];
        }),
      ];
    },
  };
};
