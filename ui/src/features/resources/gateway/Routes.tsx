import icon from 'icons/signpost-2.svg';
import { useState } from 'react';
import { apiPath, messageOf, Paged, Resource, term, useApi, useGroups } from '../../../api';
import { Badge, Button, Card, Checkbox, Column, Empty, Field, Input, Loaded, Meter, Page, Table, TimePicker,
  useSettled } from '../../../design';
import { link, NONE, percent, plural, readAmount, usePeriod } from '../../../lib';
import { EditorButton } from '../editor/buttons';
import { ResourcePicker } from '../editor/pickers';
import { Diversions } from '../outage/Diversions';
import { Counted, narrow, queryOf, REFRESH, Selection } from '../outage/selection';
import { ResourcePage } from '../ResourcePage';
import { Definition, nameColumn, ResourceTable, summary } from '../ResourceTable';
import { HealthBadge, useHealth } from './health';
import { Configured, RouteQuality } from './RouteQuality';
import { ShareReasons, Weighted } from './ShareReasons';
import { isTarget, servedBy, SHARE_FIELDS, sumOf } from './shares';

interface Target { provider?: string; model?: string; route?: string; weight?: number; when?: object; set?: Record<string, unknown> }
interface RouteSpec { targets: Target[]; fallbacks?: Target[]; strategy?: string; cache?: { ttl?: string } }
type Route = Resource<RouteSpec>;

const STRATEGIES: Record<string, string> = {
  weighted: 'by weight',
  priority: 'first healthy target',
  latency: 'lowest latency',
  cost: 'lowest cost',
  least_busy: 'least busy',
  headroom: 'most rate limit headroom',
  quality: 'cheapest adequate',
};

const strategyOf = ({ strategy = 'weighted' }: RouteSpec): string => STRATEGIES[strategy] ?? strategy;
// A target that sets fields has its own circuit breaker, which is named after a lone service tier.
function variantOf({ set }: Target): string {
  if (set === undefined) return '';
  return Object.keys(set).length === 1 && typeof set.service_tier === 'string' ? `#${set.service_tier}` : ` with ${Object.keys(set).join(', ')}`;
}
const nameOf = (t: Target): string =>
  (t.route === undefined ? `${t.provider ?? ''}/${t.model ?? '*'}${variantOf(t)}` : `route ${t.route}`);

// With conditions, the split differs from one request to the next, so there is no share to state.
function shareOf({ targets, strategy = 'weighted' }: RouteSpec, { weight = 1 }: Target): number | undefined {
  if (strategy !== 'weighted' || targets.some((t) => t.when)) return undefined;
  return weight / (targets.reduce((sum, t) => sum + (t.weight ?? 1), 0) || 1);
}

const targetsOf = ({ spec }: Route): string => spec.targets.map((t) => {
  const share = spec.targets.length > 1 ? shareOf(spec, t) : undefined;
  return share === undefined ? nameOf(t) : `${nameOf(t)} (${percent(share)})`;
}).join(', ');

const COLUMNS: Column<Route>[] = [
  { ...nameColumn('Route'), width: 140 },
  { id: 'target', title: 'Targets', width: 380, value: targetsOf },
  { id: 'fallbacks', title: 'Fallbacks', width: 240, value: (r) => r.spec.fallbacks?.map(nameOf).join(', ') },
  { id: 'strategy', title: 'Strategy', width: 170, value: (r) => strategyOf(r.spec) },
  { id: 'cache', title: 'Cache', width: 80, value: (r) => r.spec.cache && (r.spec.cache.ttl ?? 'on') },
];

export function Routes(): JSX.Element {
  return (
    <Page title="Routes" description="Model names that you define, with load balancing, failover and caching."
      actions={<EditorButton kind="route" />}>
      <ResourceTable kind="route" icon={icon} columns={COLUMNS} href={(r) => link(['routes', r.name])}
        about="Without a route, clients request models as provider/model." />
    </Page>
  );
}

interface Line { key: string; target: Target; role: string }

function linesOf(spec: RouteSpec): Line[] {
  const role = (t: Target): string => {
    const share = shareOf(spec, t);
    return share === undefined ? 'chosen by the strategy' : `${percent(share)} of requests`;
  };
  return [
    ...spec.targets.map((target, i) => ({ key: `target ${i}`, target, role: role(target) })),
    ...(spec.fallbacks ?? []).map((target, i) => ({ key: `fallback ${i}`, target, role: `fallback ${i + 1}` })),
  ];
}

// A route's name has no character that needs quotes, and its * has to stay a wildcard.
const askedFor = (name: string): string => (name.includes('*') ? `model_asked=${name}` : term('model_asked', name));

const modelOf = ({ model = '*' }: Target): string => (model.includes('*') ? '*' : model);
const patternOf = (t: Target): string => `${t.provider ?? ''}/${modelOf(t)}`;
const termsOf = (t: Target): string[] =>
  [term('provider', t.provider ?? ''), modelOf(t) === '*' ? '' : term('model_served', modelOf(t))];

// Records do not tell the variants of one model apart, so their weights are added.
function weightsOf(spec: RouteSpec): Weighted[] {
  const all = new Map<string, Weighted>();
  for (const t of spec.targets) {
    const [pattern, share] = [patternOf(t), shareOf(spec, t)];
    if (share === undefined || t.route !== undefined) continue;
    all.set(pattern, { pattern, terms: termsOf(t), share: share + (all.get(pattern)?.share ?? 0) });
  }
  return [...all.values()];
}

function Targets({ route }: { route: Route }): JSX.Element {
  const period = usePeriod();
  const health = useHealth().data;
  const requests: Selection = { from: 'requests', period, filter: [askedFor(route.name)] };
  const answered = narrow(requests, 'error=false', 'attempts>0', 'cache_hit=false');
  const traffic = useGroups({ ...queryOf(answered), group: SHARE_FIELDS, limit: 10_000 }, REFRESH);
  const groups = traffic.data?.groups ?? [];
  const total = sumOf(groups);
  const served = ({ target: t }: Line): number | undefined =>
    (t.route !== undefined ? undefined : sumOf(groups.filter((group) => isTarget(patternOf(t), servedBy(group)))));
  const state = ({ target }: Line): string | undefined => health?.find((h) => h.name === nameOf(target))?.state;
  const columns: Column<Line>[] = [
    { id: 'target', title: 'Target', width: 220, value: (line) => nameOf(line.target) },
    { id: 'role', title: 'Configured', width: 180, value: (line) => line.role },
    { id: 'when', title: 'Conditions', value: (line) => summary(line.target.when) },
    {
      id: 'state', title: 'Status', width: 170, value: state,
      cell: (line) => state(line) && <HealthBadge state={state(line)} />,
    },
    {
      id: 'served', title: 'Served', numeric: true, value: served,
      cell: (line) => (served(line) === undefined ? NONE
        : <Counted n={served(line)} of={narrow(answered, ...termsOf(line.target))} />),
    },
    {
      id: 'share', title: 'Share', width: 160, value: served,
      cell: (line) => <Meter value={(served(line) ?? 0) / total} label={`Share of ${nameOf(line.target)}`} />,
    },
  ];
  return (
    <>
      <Card flush title="Targets"
        description={traffic.data && `Providers served ${plural(total, 'request')} for this route.`}>
        <Loaded of={traffic}>{() => (
          <Table label="Targets" columns={columns} rows={linesOf(route.spec)} rowKey={(line) => line.key}
            href={({ target: t }) => (t.route === undefined ? undefined : link(['routes', t.route]))} />
        )}</Loaded>
      </Card>
      <ShareReasons targets={weightsOf(route.spec)} groups={groups} served={answered} />
      {traffic.data && (
        <Diversions of={narrow(requests, 'diverted_from=*')} description="Requests that did not end at the route’s first choice." />
      )}
    </>
  );
}

interface Step { target: string; why: string }

function Explanation({ steps }: { steps: Step[] }): JSX.Element {
  if (steps.length === 0) return <Empty title="No target would be tried" />;
  return (
    <ol className="route-plan" aria-label="Plan">
      {steps.map(({ target, why }, i) => {
        const [, order, reason = why] = /^(\d+): (.*)/.exec(why) ?? [];
        return (
          <li key={i} className="row">
            <Badge tone={order ? 'accent' : 'neutral'}>{order ?? 'skipped'}</Badge>
            <strong>{target}</strong> <span className="muted">{reason}</span>
          </li>
        );
      })}
    </ol>
  );
}

function readTokens(typed = ''): { prompt?: string; error?: string } {
  try {
    return { prompt: typed.trim() && readAmount(typed, { kind: 'count' }) };
  } catch (error) {
    return { error: messageOf(error) };
  }
}

function Explain({ name }: { name: string }): JSX.Element {
  const [request, setRequest] = useState<Record<string, string>>({});
  const { prompt, error } = readTokens(request.prompt);
  const plan = useApi<Paged<Step>>(useSettled(apiPath(['routes', name, 'explain'], { ...request, prompt })), { every: 0 });
  const bind = (param: string): { value: string; onChange(value: string): void } => (
    { value: request[param] ?? '', onChange: (value) => setRequest({ ...request, [param]: value }) });
  const flag = (param: string, label: string): JSX.Element => (
    <Checkbox checked={request[param] === 'true'} onChange={(on) => bind(param).onChange(on ? 'true' : '')}>
      {label}
    </Checkbox>
  );
  return (
    <Card title="Explain" description="The targets that such a request would try now, in order. Nothing is sent.">
      <div className="field-grid">
        <Field label="Team"><ResourcePicker kind="team" placeholder="Any" {...bind('team')} /></Field>
        <Field label="User"><Input {...bind('user')} /></Field>
        <Field label="Tags"><Input placeholder="app=chat,tier=gold" {...bind('tag')} /></Field>
        <Field label="Prompt tokens" error={error}><Input inputMode="numeric" {...bind('prompt')} /></Field>
        {name.includes('*') && <Field label="Requested model"><Input {...bind('model')} /></Field>}
      </div>
      <div>{flag('tools', 'With tools')}{flag('media', 'With images, audio or documents')}</div>
      {!error && <Loaded of={plan}>{({ items }) => <Explanation steps={items} />}</Loaded>}
    </Card>
  );
}

const configuredOf = ({ targets, fallbacks = [] }: RouteSpec): Configured[] => [...targets, ...fallbacks]
  .map((t, i) => ({ target: nameOf(t), conditions: summary(t.when), isFallback: i >= targets.length }));

export function RouteDetail({ name }: { name: string }): JSX.Element {
  const period = usePeriod();
  const actions = (): JSX.Element => (
    <>
      <TimePicker period={period} />
      <Button href={link(['requests'], { filter: askedFor(name), ...period.params })}>View requests</Button>
      {!name.includes('*') && <Button href={link(['playground'], { model: name })}>Open in playground</Button>}
    </>
  );
  return (
    <ResourcePage<RouteSpec> kind="route" name={name} parent={{ title: 'Routes', path: 'routes' }} actions={actions}
      status={({ spec }) => <><Badge>{strategyOf(spec)}</Badge>{spec.cache && <Badge tone="accent">cached</Badge>}</>}>
      {(route) => (
        <>
          {route.spec.strategy === 'quality'
            ? <RouteQuality name={name} configured={configuredOf(route.spec)} /> : <Targets route={route} />}
          <div className="grid">
            <Explain key={route.revision} name={name} />
            <Card title="Definition"><Definition resource={route} /></Card>
          </div>
        </>
      )}
    </ResourcePage>
  );
}
