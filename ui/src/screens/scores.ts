// The scores screen: feedback from people and evaluators. A score is a record with its value in `output` and its
// comment in `why`.
import m, { Children, Closure } from 'mithril';
import { Live } from '../live';
import { Feed } from '../parts/feed';
import { SearchLine } from '../parts/filter';
import { panel } from '../parts/small';
import { Column, Table } from '../parts/table';
import { link, param } from '../place';
import { Request, RequestPage } from '../types';
import { asText, here, second } from '../words';
import { toApiQuery } from './requests';

const SCORES = 'kind=score&content=1';

function subject(r: Request): Children {
  const [screen, id = '', text] = r.parent ? ['requests', r.parent, 'span'] : r.trace ? ['traces', r.trace, 'trace'] : ['sessions', r.session, 'session'];
  return m('a', { href: link([screen, id], screen === 'sessions' ? { team: r.team } : {}), title: id }, text);
}

const COLUMNS: Column<Request>[] = [
  { name: 'name', label: 'Score', value: (r) => r.name ?? '' },
  { name: 'value', label: 'Value', long: true, value: (r) => (typeof r.output === 'number' ? r.output : asText(r.output)) },
  { name: 'comment', label: 'Comment', long: true, value: (r) => r.why || '–' },
  { name: 'of', label: 'Subject', value: (r) => r.parent ?? r.trace ?? '', view: subject },
  { name: 'team', label: 'Team', value: (r) => r.team },
  { name: 'at', label: `Time (${here})`, value: (r) => r.at_us ?? 0, view: (r) => second((r.at_us ?? 0) / 1000) },
];

export const Scores: Closure = () => ({
  view: () => [
    SearchLine('scores-filter', 'scores', 'Press Enter. Examples: name=helpful, team=search, since=7d, or any text.'),
    m(Feed, { what: 'scores', query: `${toApiQuery(param('q'))}&${SCORES}`, columns: COLUMNS,
      empty: param('q') === '' ? 'No scores yet. Send scores or feedback to the gateway with the Langfuse, Phoenix, Traceloop or Helicone SDK.' : 'No matching scores.' }),
  ],
});

// Shows the scores of one span, trace or session, or nothing if there are none.
export const ScoresOf: Closure<{ field: string; value: string; more?: string }> = () => {
  const scores = new Live<RequestPage>(10000);
  return {
    view: ({ attrs: a }) => {
      const rows = scores.want(`requests?${SCORES}&${a.field}=${encodeURIComponent(a.value)}${a.more ?? ''}`).value?.items ?? [];
      return m('div', rows.length === 0 ? null : panel('Scores', m(Table, { id: 'scores', what: 'scores', columns: COLUMNS, rows, empty: null })));
    },
  };
};
