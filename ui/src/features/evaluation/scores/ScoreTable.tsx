import icon from 'icons/star.svg';
import { Query, term } from '../../../api';
import { Column, Empty, FilterBar, QueryTable, Time } from '../../../design';
import { asText, link, Period } from '../../../lib';
import { ScoreMenu } from './ScoreButton';

/** A score is a record with its value in `output`, its type in `model_asked` and its comment in `why`. */
export interface Score {
  id: string;
  at: string;
  team: string;
  name?: string;
  output?: unknown;
  model_asked: string;
  why: string;
  source?: string;
  author?: string;
  config?: string;
  user?: string;
  trace?: string;
  parent?: string;
  session?: string;
}

const ORIGINS = new Map([['HUMAN', 'Human'], ['LLM', 'LLM judge'], ['CODE', 'Rule']]);

function valueOf({ output, model_asked: type }: Score): string {
  const text = asText(output ?? '');
  if (type !== 'BOOLEAN' || text === '') return text;
  return /^(1(\.0*)?|true)$/i.test(text) ? 'Yes' : 'No';
}

function subjectOf({ trace, parent, session = '', team }: Score): { kind: string; href: string } {
  if (!trace) return { kind: 'Session', href: link(['sessions', session], { team }) };
  if (parent === trace) return { kind: 'Request', href: link(['requests', trace]) };
  return { kind: parent ? 'Span' : 'Trace', href: link(['traces', trace], { team, span: parent }) };
}

const COLUMNS: Column<Score>[] = [
  { id: 'start', title: 'Time', width: 150, value: (s) => s.at, cell: (s) => <Time at={s.at} style="second" /> },
  {
    id: 'name', title: 'Score', width: 160, phone: 'half', value: (s) => s.name,
    filter: (s) => term('name', s.name ?? ''),
  },
  { id: 'value', title: 'Value', width: 120, value: valueOf, filter: (s) => term('value', asText(s.output)) },
  { id: 'comment', title: 'Comment', value: (s) => s.why },
  { id: 'origin', title: 'Source', width: 110, value: (s) => ORIGINS.get(s.source ?? '') ?? s.source ?? 'API' },
  {
    id: 'author', title: 'Author', width: 160, phone: 'half', value: (s) => s.author,
    filter: (s) => term('author', s.author ?? ''),
  },
  { id: 'team', title: 'Team', width: 124, value: (s) => s.team, filter: (s) => term('team', s.team) },
  { id: 'user', title: 'User', hidden: true, value: (s) => s.user, filter: (s) => term('user', s.user ?? '') },
  {
    id: 'trace', title: 'Subject', width: 100, phone: 'none', sort: false,
    value: (s) => s.parent ?? s.trace ?? s.session,
    cell: (s) => <a href={subjectOf(s).href}>{subjectOf(s).kind}</a>,
  },
  { id: 'actions', title: 'Actions', width: 56, cell: (s) => <ScoreMenu score={s} /> },
];

export function ScoreTable({ query, period }: { query: Query; period: Period }): JSX.Element {
  const empty = query.filter?.some(Boolean) ? undefined : (
    <Empty icon={icon} title="No scores in this period">
      Scores come from evaluators, from reviewers, and from applications that send feedback with the Langfuse,
      Phoenix, Traceloop or Helicone SDK.
    </Empty>
  );
  return (
    <QueryTable label="Scores" columns={COLUMNS} query={{ ...query, with: ['content'] }} empty={empty}
      rowKey={(s) => `${s.team} ${s.trace} ${s.id}`} href={(s) => subjectOf(s).href}
      toolbar={<FilterBar source="scores" period={period} placeholder="Filter, such as name=helpful value<0.5" />} />
  );
}
