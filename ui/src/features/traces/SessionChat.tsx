// A session as a chat. Each trace is a turn, which shows only what is new.
import { useMemo } from 'react';
import { Query, term, useItems, usePages } from '../../api';
import { Button, Loaded, Money, Time } from '../../design';
import { count, duration, link, plural } from '../../lib';
import { Conversation, MediaTeam, Message, toMessages, withoutHistory, withStreamedCalls } from '../conversation';
import { asComment, Comments, commentsLabel, isNote, mayReadComments, useComments } from '../evaluation';
import { SessionContext } from '../savings';
import { ErrorsBadge, linkTo, ScoreBadges } from './badges';
import { Figures } from './details/Figures';
import { Scores } from './details/Scores';
import { costOf, HAS_UNPRICED, nameOf, tokensOf } from './record';
import { Row, Totals } from './types';

// A turn can have 8 MiB of content, and a response at most 64 MiB.
const TURNS_AT_ONCE = 7;

// A lost race adds to the cost, but is no turn.
const turnsIn = (traces: Totals[]): number => traces.filter((trace) => trace.traces > 0).length;

interface TurnProps { trace: Totals; number: number; messages: Message[]; isUnpriced: boolean }

function Turn({ trace, number, messages, isUnpriced }: TurnProps): JSX.Element {
  return (
    <li className="stack tight">
      <div className="row small">
        <strong>{trace.traces > 0 ? `Turn ${number}` : 'A call of Quorate’s own'}</strong>
        <a className="truncate" href={link(['traces', trace.id], { team: trace.team })}>{nameOf(trace)}</a>
        {trace.errors > 0 && <ErrorsBadge of={trace} />}
        <ScoreBadges scores={trace.scores} />
        <span className="grow" />
        <span className="muted">
          <Time at={trace.at_us / 1000} style="second" /> · {duration(trace.total_us)} ·{' '}
          <Money value={costOf(trace)} isUnpriced={isUnpriced} />
        </span>
      </div>
      {messages.length > 0 ? <Conversation messages={messages} /> : trace.traces > 0 && (
        <p className="exchange-value muted">
          {trace.content_hidden ? 'Your role cannot read recorded content.' : `No input or output was recorded. ${trace.content_dropped ?? ''}`.trim()}
        </p>
      )}
    </li>
  );
}

function SessionComments({ session: { id, team }, notes }: { session: Totals; notes: Row[] }): JSX.Element {
  const on = { type: 'SESSION', id } as const;
  const comments = useComments(team, [on]);
  const total = notes.length + (comments.data?.length ?? 0);
  return (
    <details className="session-comments" open={total > 0}>
      <summary>{commentsLabel(total)}</summary>
      <Comments comments={comments} notes={notes.map(asComment)} team={team} on={on} />
    </details>
  );
}

export function SessionChat({ session }: { session: Totals }): JSX.Element {
  const { id, team } = session;
  const query: Query = {
    from: 'traces', filter: [term('session', id), term('team', team)], sort: ['start'], with: ['content', 'scores'],
    limit: TURNS_AT_ONCE,
  };
  // Content is large, so it is loaded again only when the session has grown.
  const pages = usePages<Totals>(query, (): boolean => Boolean(pages.data?.next) || session.span_count === spansLoaded);
  const traces = pages.data?.items;
  const unpriced = useItems<Totals>(
    { from: 'traces', filter: [...query.filter ?? [], HAS_UNPRICED], sort: ['start'], limit: 1000 }).data?.items ?? [];
  const spansLoaded: number = traces?.reduce((sum, trace) => sum + trace.span_count, 0) ?? 0;
  const turns = useMemo(() => withoutHistory((traces ?? []).map(({ input, output, metadata }) => ({
    input: toMessages(input, 'input', metadata),
    output: toMessages(withStreamedCalls(output, input), 'output', metadata),
  }))), [traces]);
  const given = session.scores?.filter((score) => !score.trace) ?? [];
  const ownScores = given.filter((score) => !isNote(score));
  return (
    <MediaTeam.Provider value={team}>
      <Figures items={[
        ['Started', <Time key="start" at={session.at_us / 1000} />],
        ['Turns', count(session.traces)],
        ['Cost', <Money key="cost" value={costOf(session)} isUnpriced={unpriced.length > 0} />],
        ['Tokens', count(tokensOf(session))],
        ['Team', linkTo('teams', team)],
        ['User', linkTo('users', session.user)],
      ]} />
      <SessionContext session={session} />
      {ownScores.length > 0 && <Scores scores={ownScores} />}
      {mayReadComments() && <SessionComments session={session} notes={given.filter(isNote)} />}
      <Loaded of={pages}>
        {({ items, next }) => (
          <>
            <ol className="turns" aria-label="Turns">
              {items.map((trace, i) => (
                <Turn key={trace.id} trace={trace} messages={turns[i] ?? []} number={turnsIn(items.slice(0, i + 1))}
                  isUnpriced={unpriced.some((each) => each.id === trace.id)} />
              ))}
            </ol>
            {next && (
              <Button onClick={pages.loadMore}>
                Show later ({plural(Math.max(1, session.traces - turnsIn(items)), 'turn')})
              </Button>
            )}
          </>
        )}
      </Loaded>
    </MediaTeam.Provider>
  );
}
