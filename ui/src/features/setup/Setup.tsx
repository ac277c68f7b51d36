// The first run: from an empty cluster to a first request.
import doneIcon from 'icons/check-lg.svg';
import { Children, ReactNode, useId, useState } from 'react';
import { identity, term, useItems } from '../../api';
import { Button, Caveats, classes, Facts, Icon, Money, Notice, Page } from '../../design';
import { count, duration, link } from '../../lib';
import { NewSecret, TestResults } from '../resources';
import { ChosenProvider, ProviderStep } from './ProviderStep';
import { Snippets } from './Snippets';
import { Access, TeamStep } from './TeamStep';
import './setup.css';

interface Progress { provider?: ChosenProvider; access?: Access }

// Visiting another screen must not lose the key's secret, so progress stays in memory until the login ends.
const progressOf = new WeakMap<object, Progress>();

interface StepProps { number: number; title: string; isDone: boolean; action?: ReactNode; children?: ReactNode }

function Step({ number, title, isDone, action, children }: StepProps): JSX.Element {
  const id = useId();
  return (
    <li className={classes('setup-step', isDone && 'done', Children.toArray(children).length === 0 && 'later')}>
      <span className="setup-mark">{isDone ? <Icon icon={doneIcon} /> : number}</span>
      <section className="stack grow" aria-labelledby={id}>
        <div className="row spread"><h2 id={id}>{title}</h2>{action}</div>
        {children}
      </section>
    </li>
  );
}

interface Request {
  id: string;
  error: boolean;
  status: number;
  code: string;
  message?: string;
  provider: string;
  model: string;
  input_tokens: number;
  output_tokens: number;
  cost_usd: string;
  unpriced?: boolean;
  total_us: number;
}

function Arrival({ request }: { request?: Request }): JSX.Element {
  if (!request) {
    return <p className="row muted" role="status"><span className="spinner" />Waiting for a request with this key…</p>;
  }
  const view = <Button small href={link(['requests', request.id])}>View the request</Button>;
  if (request.error) {
    return (
      <Notice tone="bad" action={view}>
        A request arrived, but failed with status {request.status} ({request.code}). {request.message}
      </Notice>
    );
  }
  return (
    <>
      <Notice tone="good" action={view}>Your first request has arrived.</Notice>
      <Facts items={[
        ['Model', `${request.provider}/${request.model}`],
        ['Tokens', `${count(request.input_tokens)} in, ${count(request.output_tokens)} out`],
        ['Cost', <Money value={request.cost_usd} isUnpriced={request.unpriced} />],
        ['Latency', duration(request.total_us)],
      ]} />
      <div className="row">
        <Button variant="primary" href={link(['overview'])}>Go to the overview</Button>
        <Button href={link(['routes'])}>Add a route with failover</Button>
        <Button href={link(['guardrails'])}>Add a guardrail</Button>
      </div>
    </>
  );
}

export function Setup(): JSX.Element {
  const login = identity() ?? {};
  const [{ provider, access }, setProgress] = useState(progressOf.get(login) ?? {});
  const advance = (progress: Progress): void => {
    progressOf.set(login, progress);
    setProgress(progress);
  };
  // The first success if there is one, and else the latest failure. A request that lists models does not count.
  const filter = access ? [term('team', access.team), term('key', access.key), 'model_asked!=""'] : [];
  const query = { from: 'requests' as const, since: '24h', limit: 1 };
  const successes = useItems<Request>(access ? { ...query, filter: [...filter, 'error=false'], sort: ['start'] } : null,
    { every: 1000 });
  const success = successes.data?.items[0];
  const failure =
    useItems<Request>(access && !success ? { ...query, filter: [...filter, 'error=true'] } : null, { every: 1000 });
  const restart = <Button small variant="ghost" onClick={() => advance({})}>{access ? 'Start over' : 'Change'}</Button>;
  return (
    <Page title="Get started" description="Connect a provider, issue a key with a budget, and send a first request.">
      <ol className="card setup">
        <Step number={1} title="Add a provider" isDone={provider !== undefined}
          action={provider && (!access || success) && restart}>
          {provider
            ? (
              <>
                <p className="muted">Requests go to <strong>{provider.name}</strong>.</p>
                <TestResults results={provider.results} />
              </>
            )
            : <ProviderStep onDone={(chosen) => advance({ provider: chosen })} />}
        </Step>
        <Step number={2} title="Create a team with a budget and a key" isDone={access !== undefined}>
          {provider && !access && (
            <TeamStep provider={provider.name} onDone={(made) => advance({ provider, access: made })} />
          )}
          {access && (
            <>
              <p className="muted">
                The team <a href={link(['teams', access.team])}>{access.team}</a> has a budget of {access.limit} USD
                a {access.every}. This is its key {access.key}.
              </p>
              {access.warnings.map((warning) => <Notice key={warning} tone="warn">{warning}</Notice>)}
              <NewSecret secret={access.secret} label="Key secret" />
            </>
          )}
        </Step>
        <Step number={3} title="Send a request" isDone={success !== undefined}>
          {access && <Snippets secret={access.secret} model={access.model} />}
        </Step>
        <Step number={4} title="Watch it arrive" isDone={success !== undefined}>
          {access && <><Caveats of={successes} /><Arrival request={success ?? failure.data?.items[0]} /></>}
        </Step>
      </ol>
    </Page>
  );
}
