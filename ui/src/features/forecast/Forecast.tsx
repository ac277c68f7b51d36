// Shows what a change would have done to recent requests. It only informs: saving never waits for it.
import { useState } from 'react';
import { Button, Card, Meter, Segmented } from '../../design';
import { count } from '../../lib';
import { Findings } from './Findings';
import { useReplay } from './replay';
import './forecast.css';

const PERIODS = [{ value: '24h', label: '1 day' }, { value: '7d', label: '7 days' }, { value: '30d', label: '30 days' }];

// A provider, team or key has past requests only if it exists already.
export const hasForecast = (kind: string, isEdit = false): boolean =>
  ['budget', 'limit', 'route', 'model', 'pricelist', ...isEdit ? ['provider', 'team', 'key'] : []].includes(kind);

function Stopped({ why, onRestart }: { why: string; onRestart(): void }): JSX.Element {
  return <div className="row"><p className="grow muted">{why}</p><Button small onClick={onRestart}>Run again</Button></div>;
}

function Run(props: { change: string; since: string; onStop(): void; onRestart(): void }): JSX.Element {
  const { progress: { done, total } = { done: 0, total: 0 }, report, error } = useReplay(props.change, props.since);
  if (report) return <Findings report={report} />;
  if (error) return <Stopped why={`There is no forecast: ${error.message}`} onRestart={props.onRestart} />;
  return (
    <div className="row" aria-busy>
      <span className="muted">Replaying {total > 0 && `${count(done)} of ${count(total)} `}requests…</span>
      <span className="grow"><Meter value={done / total} label="Progress of the replay" /></span>
      <Button small onClick={props.onStop}>Stop</Button>
    </div>
  );
}

// `change` is the body of `POST apply`, as text so that its numbers stay exact.
export function Forecast({ change, idle }: { change?: string; idle?: string }): JSX.Element {
  const [since, setSince] = useState('7d');
  const [attempt, setAttempt] = useState(0);
  const [stopped, setStopped] = useState('');
  const key = `${attempt} ${since} ${change ?? ''}`;
  const restart = (): void => setAttempt(attempt + 1);
  return (
    <Card title="Forecast"
      actions={<Segmented label="Traffic to replay" options={PERIODS} value={since} onChange={setSince} />}>
      <div className="forecast-result" aria-live="polite" tabIndex={0}>
        {change === undefined && <p className="muted">{idle}</p>}
        {change !== undefined && (stopped === key
          ? <Stopped why="The replay was stopped." onRestart={restart} />
          : <Run key={key} change={change} since={since} onStop={() => setStopped(key)} onRestart={restart} />)}
      </div>
    </Card>
  );
}
