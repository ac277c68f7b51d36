// Small marks that say what a record is and how it ended.
import retriever from 'icons/book.svg';
import span from 'icons/braces.svg';
import evaluator from 'icons/check2-square.svg';
import embedding from 'icons/grid-3x3-gap.svg';
import event from 'icons/lightning.svg';
import agent from 'icons/robot.svg';
import guardrail from 'icons/shield-check.svg';
import generation from 'icons/stars.svg';
import tool from 'icons/wrench.svg';
import { ReactNode } from 'react';
import { hasRole, seesManagement, term } from '../../api';
import { Badge, FilterValue, Icon } from '../../design';
import { asText, decimal, link, Params, plural } from '../../lib';
import { isNote } from '../evaluation/notes';
import { isError, typeOf } from './record';
import { Row, Totals } from './types';

const ICONS = new Map(Object.entries({ agent, embedding, evaluator, event, generation, guardrail, retriever, tool }));

export function KindIcon({ row }: { row: Row }): JSX.Element {
  const type = typeOf(row);
  const icon = ICONS.get(type) ?? span;
  return <span className="kind-icon" data-kind={type} title={type} aria-hidden><Icon icon={icon} /></span>;
}

export function StatusBadge({ row }: { row: Row }): JSX.Element {
  if (isError(row)) return <Badge tone="bad">{row.status >= 400 ? row.status : 'Error'}</Badge>;
  if (row.code === 'warning') return <Badge tone="warn">Warning</Badge>;
  return <Badge tone="good">{row.status || 'OK'}</Badge>;
}

export function ErrorsBadge({ of }: { of: Totals }): JSX.Element {
  return of.errors > 0 ? <Badge tone="bad">{plural(of.errors, 'error')}</Badge> : <Badge tone="good">OK</Badge>;
}

// A score has its type in `model_asked`, and its value in `output`.
export function scoreValue(score: Row): string {
  if (score.model_asked === 'BOOLEAN') return String(Number(score.output) !== 0);
  return score.model_asked === 'NUMERIC' ? decimal(String(score.output)) : asText(score.output).slice(0, 500);
}

const MOST_BADGES = 4;

function ScoreBadge({ score, filters }: { score: Row; filters?: boolean }): JSX.Element {
  const { name = '', output } = score;
  const badge = <Badge tone="accent" title={score.why || undefined}>{name} {scoreValue(score).slice(0, 24)}</Badge>;
  if (!filters || !/^[^\s()"=<>!~]+$/.test(name)) return badge;
  return <FilterValue term={term(`score.${name}`, asText(output))}>{badge}</FilterValue>;
}

// With `filters`, a click on one filters the list by it.
export function ScoreBadges({ scores: all, filters }: { scores?: Row[]; filters?: boolean }): JSX.Element {
  const scores = all?.filter((score) => !isNote(score)) ?? [];
  return (
    <>
      {scores.slice(0, MOST_BADGES).map((score) => <ScoreBadge key={score.id} score={score} filters={filters} />)}
      {scores.length > MOST_BADGES && <Badge>+{scores.length - MOST_BADGES}</Badge>}
    </>
  );
}

// Links to the screen of a team, key, budget, user, session or trace, if the user's role can open it.
export function linkTo(screen: string, name: string | undefined, params?: Params): ReactNode {
  const mayOpen = ['teams', 'keys', 'budgets', 'runs'].includes(screen) ? seesManagement() : !hasRole('self');
  return name && (!mayOpen ? name : <a href={link([screen, name], params)}><bdi>{name}</bdi></a>);
}
