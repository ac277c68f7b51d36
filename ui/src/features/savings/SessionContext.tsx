// How a session's prompt grew from request to request, and what its parts cost.
import { useState } from 'react';
import { allOf, term } from '../../api';
import { BarChart, Bars, Caveats, Select } from '../../design';
import { count, iso, link, navigate, time } from '../../lib';
import { changeOf, Changes } from './Changes';
import { isDivided, KINDS, Turn, useParts } from './parts';
import { PartsTable } from './tables';

function barsOf(turns: Turn[]): Bars[] {
  const all: Bars[] = [
    ...KINDS.map(({ kind, label, color }) => ({ key: kind, label, color, values: turns.map(({ tokens }) => tokens[kind] ?? 0) })),
    { label: 'Read from the cache', kind: 'line', dashed: true, color: 'ink', values: turns.map((turn) => turn.cached_tokens) },
  ];
  return all.filter(({ values }) => values.some(Boolean));
}

// Each subagent has a context of its own.
function Growth({ all, total = 0, hrefOf }: { all: Turn[]; total?: number; hrefOf(turn: Turn): string }): JSX.Element {
  const agents = [...new Set(all.map(({ subagent }) => subagent))].sort();
  const [agent = agents[0] ?? '', setAgent] = useState<string>();
  const turns = all.filter(({ subagent }) => subagent === agent);
  return (
    <>
      <div className="row">
        <div className="grow">
          <h2>Context</h2>
          <p className="muted small">
            The input tokens of {all.length >= total ? 'each request' : `the first ${count(all.length)} requests`}. Their
            division is an estimate.
          </p>
        </div>
        {agents.length > 1 && (
          <Select aria-label="Agent" value={agent} onChange={setAgent}
            options={agents.map((value) => ({ value, label: value ? `Subagent ${value}` : 'Main agent' }))} />
        )}
      </div>
      <BarChart label="Context" height={180} series={barsOf(turns)} labels={turns.map((_, i) => String(i + 1))}
        titleOf={(i) => `Request ${i + 1} · ${time(Number(turns[i]?.at_us) / 1000, 'clock')} · ${turns[i]?.model ?? ''}`}
        onSelect={(i) => {
          const turn = turns[i];
          if (turn) navigate(hrefOf(turn));
        }} />
    </>
  );
}

export function SessionContext({ session }: { session: { id: string; team: string; at_us: number } }): JSX.Element {
  const scope = { since: iso(Math.floor(session.at_us / 1000)), filter: allOf(term('session', session.id), term('team', session.team)) };
  const remote = useParts({ ...scope, turns: 'true' });
  const report = remote.data;
  if (!report || !isDivided(report)) return <Caveats of={remote} />;
  return (
    <section className="stack tight session-context" aria-label="Context">
      <Caveats of={remote} />
      <Growth all={report.turns ?? []} total={report.total_turns} hrefOf={({ id }) => link(['requests'], { ...scope, open: id })} />
      <details>
        <summary>Cost by part{report.advice.length > 0 && ', and what to change'}</summary>
        <PartsTable of={report} brief />
        {report.advice.length > 0 && <Changes changes={report.advice.map(changeOf)} />}
      </details>
    </section>
  );
}
