// A trace's totals, its span tree on the left, and the selected span on the right.
import { useMemo } from 'react';
import { Items, runQuery, term, useItems, useRemote } from '../../../api';
import { Button, Caveats, Identifier, Money, Notice, Time } from '../../../design';
import { count, duration, setParams, useParam } from '../../../lib';
import { isNote } from '../../evaluation';
import { KindIcon, linkTo, ScoreBadges, StatusBadge } from '../badges';
import { Figures } from '../details/Figures';
import { RecordActions } from '../details/RecordActions';
import { RecordDetails } from '../details/RecordDetails';
import { costOf, errorText, isError, nameOf, tokensOf } from '../record';
import { buildTree, errorOrigins, SpanNode } from '../tree';
import { Row, Trace } from '../types';
import { SpanTree } from './SpanTree';

const select = (span: string): void => setParams({ span });

// A span can end well although a step inside it failed, which its own status does not show.
function FailureInside({ span }: { span: Row }): JSX.Element {
  return (
    <Notice tone="warn" action={<Button small onClick={() => select(span.id)}>Go to span</Button>}>
      <strong><bdi>{nameOf(span).slice(0, 100)}</bdi> failed</strong>
      <p className="error-text">{errorText(span).slice(0, 300)}</p>
    </Notice>
  );
}

// The tree is loaded without content, which can be megabytes for each span.
function SpanPane({ trace, node, failed }: { trace: Trace; node: SpanNode; failed?: Row }): JSX.Element {
  const { span } = node;
  const filter = [term('id', span.id), term('trace', trace.id), term('team', trace.team)];
  const full = useRemote<Items<Row>>(`${filter.join(' ')} ${span.seen_us}`, async (signal) =>
    ({ data: await runQuery({ from: 'records', filter, with: ['content'], limit: 1 }, signal) }), { every: 0 });
  const row = full.data?.items[0] ?? span;
  const traceScores = node.parent ? [] : trace.scores?.filter((score) => !score.parent);
  return (
    <section className="span-pane stack" aria-label="Selected span" tabIndex={0}>
      <header className="row">
        <div className="row nowrap span-title">
          <KindIcon row={row} />
          <h2 className="truncate" title={nameOf(row).slice(0, 300)}>{nameOf(row).slice(0, 300)}</h2>
          <StatusBadge row={row} />
        </div>
        <div className="row"><RecordActions row={row} /></div>
      </header>
      <Caveats of={full} />
      {failed && !isError(row) && <FailureInside span={failed} />}
      <RecordDetails inTrace row={row} isLoading={!full.data && !full.error} moreScores={traceScores} />
    </section>
  );
}

// A span that describes a gateway request is merged into it, so a link may name an ID that the tree does not have.
function useSelected(trace: Trace, nodes: SpanNode[]): SpanNode | undefined {
  const wanted = useParam('span');
  const find = (id?: string): SpanNode | undefined => nodes.find((node) => node.span.id === id);
  const named = find(wanted);
  const filter = [term('trace', trace.id), term('team', trace.team), term('parent', wanted)];
  const merged = useItems<Row>(wanted && !named ? { from: 'requests', filter, limit: 1 } : null, { every: 0 });
  return named ?? find(merged.data?.items[0]?.id) ?? nodes[0];
}

export function TraceViewer({ trace }: { trace: Trace }): JSX.Element {
  const nodes = useMemo(() => buildTree(trace.spans), [trace]);
  const selected = useSelected(trace, nodes);
  const firstError = useMemo(() => errorOrigins(nodes)[0], [nodes]);
  const failed = selected === nodes[0] ? firstError?.span : undefined;
  const { team } = trace;
  return (
    <div className="trace-viewer fill">
      <div className="trace-totals">
        <Figures items={[
          ['Started', <Time key="start" at={trace.at_us / 1000} style="second" />],
          ['Duration', duration(trace.total_us)],
          ['Cost', <Money key="cost" value={costOf(trace)} isUnpriced={trace.spans.some((span) => span.unpriced)} />],
          ['Tokens', count(tokensOf(trace))],
          ['Spans', count(trace.span_count)],
          ['Team', linkTo('teams', team)],
          ['User', linkTo('users', trace.user)],
          ['Session', linkTo('sessions', trace.session, { team })],
          ['Scores', trace.scores?.some((score) => !isNote(score)) && <ScoreBadges scores={trace.scores} />],
          ['Trace ID', <span key="id" className="short-id"><Identifier text={trace.id} label="trace ID" /></span>],
        ]} />
      </div>
      {selected && <SpanTree trace={trace} nodes={nodes} selected={selected} onSelect={select} />}
      {selected && <SpanPane key={selected.span.id} trace={trace} node={selected} failed={failed} />}
    </div>
  );
}
