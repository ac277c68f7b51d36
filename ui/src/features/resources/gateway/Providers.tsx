import icon from 'icons/plug.svg';
import { useMemo } from 'react';
import { mayChange, mayOperate, Paged, refreshAll, Resource, useApi } from '../../../api';
import { Badge, Button, Card, Column, Facts, Loaded, Money, Notice, Page, Select, Series, Stat, Time, TimeChart,
  TimePicker } from '../../../design';
import { count, link, navigate, NONE, percent, Period, plural, setParams, useParam,
  usePeriod } from '../../../lib';
import { bucketFinder, spendNote, timeDimension, UsageRow, useChartPeriod, useReport } from '../../usage';
import { EditorButton } from '../editor/buttons';
import { useSchema } from '../editor/schema';
import { Incidents } from '../outage/Incidents';
import { ProviderActivity } from '../outage/ProviderActivity';
import { ResourcePage } from '../ResourcePage';
import { Definition, nameColumn, ResourceTable } from '../ResourceTable';
import { StatusBadge, statusColumn } from '../Status';
import { HealthCard, openDrill, openTest, setDrill, useHealth, WaitingStat } from './health';
import { ProviderShares, Share } from './ProviderShares';

interface ProviderSpec {
  dialect?: string;
  base_url?: string;
  region?: string;
  labels?: string[];
  shares?: Share[];
  drill?: { fault: string; percent?: number; until: string };
}
type Provider = Resource<ProviderSpec>;

const isDrilling = ({ spec }: Provider): boolean => Date.parse(spec.drill?.until ?? '') > Date.now();

const COUNTED = 'Counted by the hour. Failures include invalid requests, and calls that then failed over.';

function History({ period, provider }: { period: Period; provider: string }): JSX.Element {
  const only = [`provider=${provider}`];
  const buckets = useChartPeriod(period, only);
  const calls = useReport(buckets, { by: [timeDimension(buckets)], only, limit: 10_000 });
  const bucketOf = bucketFinder(buckets);
  return (
    <Loaded of={calls}>{({ rows, total }) => {
      const points = (read: (row: UsageRow) => number): Series['points'] => rows.map((row) => [bucketOf(row), read(row)]);
      return (
        <>
          <p className="muted">{provider}: {count(total.errors)} of {plural(total.requests, 'call')} failed</p>
          <TimeChart label="Calls" period={buckets} series={[
            { label: 'Succeeded', points: points((row) => row.requests - row.errors) },
            { label: 'Failed', color: 'bad', points: points((row) => row.errors) },
          ]} onSelect={(range) => navigate(link(['providers', provider], range))} />
        </>
      );
    }}</Loaded>
  );
}

export function Providers(): JSX.Element {
  const period = usePeriod();
  const health = useHealth();
  const usage = useReport(period, { by: ['provider'], limit: 10_000 }).data?.rows;
  const called = usage?.map((row) => String(row.provider)).filter(Boolean) ?? [];
  const charted = useParam('of') || called[0];
  const columns = useMemo((): Column<Provider>[] => {
    const of = (p: Provider): UsageRow | undefined => usage?.find((row) => row.provider === p.name);
    const requests = (p: Provider): number | undefined => usage && (of(p)?.requests ?? 0);
    const failed = (p: Provider): number | undefined =>
      (requests(p) ? (of(p)?.errors ?? 0) / (requests(p) ?? 1) : undefined);
    const spend = (p: Provider): string | undefined => usage && (of(p)?.cost_usd ?? '0');
    return [
      nameColumn('Provider'),
      statusColumn(170),
      { id: 'vendor', title: 'API', width: 100, value: (p) => p.spec.dialect },
      { id: 'url', title: 'Base URL', width: 250, value: (p) => p.spec.base_url },
      { id: 'region', title: 'Region', width: 100, value: (p) => p.spec.region },
      { id: 'labels', title: 'Labels', hidden: true, value: (p) => p.spec.labels?.join(', ') },
      { id: 'requests', title: 'Calls', numeric: true, value: requests, cell: (p) => count(requests(p)) },
      {
        id: 'failed', title: 'Failed', numeric: true, width: 88, value: failed,
        cell: (p) => <span className={failed(p) ? 'text-bad' : undefined}>{percent(failed(p))}</span>,
      },
      { id: 'spend', title: 'Cost', numeric: true, value: spend, cell: (p) => <Money value={spend(p)} isUnpriced={Boolean(of(p)?.unpriced_requests)} /> },
    ];
  }, [usage]);
  const about = (
    <>
      A provider is an account with a vendor, or a server of your own. Until you add one, only the simulated
      provider sim is available. {mayChange() && <a href={link(['setup'])}>Start the guided setup.</a>}
    </>
  );
  return (
    <Page title="Providers" actions={<><TimePicker period={period} /><EditorButton kind="provider" /></>}>
      <ResourceTable kind="provider" icon={icon} about={about} columns={columns}
        href={(p) => link(['providers', p.name], period.params)} />
      {charted !== undefined && (
        <Card title="History" description={COUNTED}
          actions={(
            <Select aria-label="Provider" options={called} value={charted} onChange={(of) => setParams({ of })} />
          )}>
          <History period={period} provider={charted} />
        </Card>
      )}
      <HealthCard health={health} />
    </Page>
  );
}

interface Credential { provider: string; credential: string; state: string; why?: string }

function Credentials({ provider }: { provider: string }): JSX.Element {
  const status = useApi<Paged<Credential>>('status/providers');
  return (
    <Card title="Credentials" description="As this node sees them.">
      <Loaded of={status}>{({ items }) => {
        const own = items.filter((item) => item.provider === provider);
        if (own.length === 0) return <p className="muted">This provider has no credential.</p>;
        return (
          <Facts items={own.map(({ credential, state, why }) => (
            [credential, <><Badge state tone={state === 'ok' ? 'good' : 'bad'}>{state}</Badge> {why}</>]))} />
        );
      }}</Loaded>
    </Card>
  );
}

function DrillNotice({ provider }: { provider: Provider }): JSX.Element | null {
  const { drill } = provider.spec;
  if (!drill || !isDrilling(provider)) return null;
  const end = (): Promise<void> => setDrill(provider.name, { fault: 'none' }).then(refreshAll);
  return (
    <Notice tone="warn" action={mayOperate() && <Button small onClick={end}>End the drill</Button>}>
      A drill gives {drill.percent ?? 100}% of requests the fault “{drill.fault}”
      until <Time at={drill.until} style="second" />.
    </Notice>
  );
}

export function ProviderDetail({ name }: { name: string }): JSX.Element {
  const period = usePeriod();
  const health = useHealth();
  const faults = useSchema().data?.kinds.find((kind) => kind.name === 'provider')?.fields
    .find((field) => field.name === 'drill')?.fields?.find((field) => field.name === 'fault')?.values;
  const range = { since: period.since, ...period.params };
  const report = useReport(period, { by: ['provider'], only: [`provider=${name}`], limit: 1 });
  const total = report.data?.total;
  const usage = link(['usage'], { ...range, by: 'model', only: `provider=${name}` });
  const cost = (
    <Stat label="Cost" href={usage} note={total && spendNote(total)} hint="Counted by whole hours."
      value={total ? <Money value={total.cost_usd} isUnpriced={total.unpriced_requests > 0} /> : report.error && NONE} />
  );
  const byTheHour = <Card title="History" description={COUNTED}><History period={period} provider={name} /></Card>;
  const models = <Button small href={link(['models'], { q: `provider=${name}` })}>View models</Button>;
  const actions = (): JSX.Element => (
    <>
      <TimePicker period={period} />
      {mayOperate() && <Button onClick={() => openTest(name)}>Test</Button>}
      {mayOperate() && faults && <Button onClick={() => openDrill(name, faults)}>Failover drill</Button>}
    </>
  );
  return (
    <ResourcePage<ProviderSpec> kind="provider" name={name} parent={{ title: 'Providers', path: 'providers' }}
      status={(provider) => <StatusBadge of={provider.status} />} actions={actions}>
      {(provider) => (
        <>
          <DrillNotice provider={provider} />
          <Incidents provider={name} period={period} />
          <ProviderActivity provider={name} period={period} cost={cost} calls={total?.requests} withoutRecords={byTheHour}
            waiting={<WaitingStat health={health} provider={name} />} />
          {provider.spec.shares && <ProviderShares provider={name} shares={provider.spec.shares} />}
          <HealthCard health={health} provider={name} />
          <div className="grid top">
            <Credentials provider={name} />
            <Card title="Definition" actions={models}><Definition resource={provider} /></Card>
          </div>
        </>
      )}
    </ResourcePage>
  );
}
