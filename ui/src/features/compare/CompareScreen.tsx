// One measure by model, or by another field: as a table beside the usual measures, and over time.
import { ReactNode } from 'react';
import { allOf, ANSWERED, Group, Query, term, useGroups, useTimeline } from '../../api';
import {
  Card, Caveats, Column, Empty, Field, FilterBar, InvalidPeriod, Loaded, Loading, Meter, Money, Page, SavedViews, Select,
  Series, seriesOf, Table, TimeChart, TimePicker,
} from '../../design';
import { count, during, link, navigate, Numeric, Params, Period, setParams, useParam, usePeriod } from '../../lib';
import { OwnCalls, RetentionNotice } from '../usage';
import { fieldTitle, Measure, measureId, measureOf, statisticsOf, useFields, usualMeasure } from './measures';
import './compare.css';

const DIMENSIONS = new Map(Object.entries({
  model: 'Model', model_asked: 'Route or model asked for', provider: 'Provider', prompt: 'Prompt', team: 'Team',
  key: 'Key', user: 'User', environment: 'Environment', release: 'Release',
}));
const SOURCES = [{ value: 'requests', label: 'Requests' }, { value: 'records', label: 'Requests and spans' }];
const ONLY_COUNT = [{ value: '', label: 'Count' }];
const ALWAYS = ['count', 'avg(error)', 'p50(latency)', 'p95(latency)', 'avg(cost)', 'sum(cost)'];
const UNPRICED = 'sum(unpriced)';
const ERROR_RATE = 'avg(error)';
const MOST_ROWS = 200;
const MOST_LINES = 8;

const optionsOf = (titles: Map<string, string>) => [...titles].map(([value, label]) => ({ value, label }));

interface ComparisonProps { query: Query; period: Period; by: string; measure: Measure; others: Measure[] }

const filterFor = ({ filter = [] }: Query, { isSpeed }: Measure): (string | undefined)[] =>
  (isSpeed ? [...filter, ANSWERED] : filter);

// In a filter, `model` also matches the name that was asked for.
const exactly = (by: string): string => (by === 'model' ? 'model_served' : by);

function listLink({ query, by }: ComparisonProps, value: string | undefined, range: Params, from = query.from): string {
  const filter = allOf(...query.filter?.slice(1) ?? [], value === undefined ? undefined : term(exactly(by), value));
  return link(['requests'], { ...range, filter, from: from === 'requests' ? '' : from });
}

const isUnknown = (row: Group, { id, isAmount }: Measure): boolean =>
  isAmount && Number(row[UNPRICED]) > 0 && !Number(row[id]);

const cellOf = (row: Group, { id, isAmount, format }: Measure): ReactNode => (isAmount
  ? <Money value={row[id] as Numeric} isUnpriced={Number(row[UNPRICED]) > 0} /> : format(row[id] as Numeric));

function Trend(props: ComparisonProps & { values: string[]; attempts?: Query }): JSX.Element {
  const { period, by, measure, values } = props;
  const query = (measure.id === ERROR_RATE && props.attempts) || props.query;
  const oneOf = `${exactly(by)}=(${[...values].sort().map((value) => term('', value, '')).join(',')})`;
  const { data, error, period: charted } = useTimeline(period, {
    ...query, filter: [...filterFor(query, measure), oneOf], group: [by],
    measures: [measure.id, ...measure.isAmount ? [UNPRICED] : []], limit: 100_000,
  }, { every: 30_000 });
  const groupsOf = (key: string): Group[] =>
    data?.groups.filter((group) => String(group[by]) === key && !isUnknown(group, measure)) ?? [];
  const series = values.filter((key) => !measure.isAmount || groupsOf(key).length > 0)
    .map((key): Series => ({ ...seriesOf(groupsOf(key), measure.id, key), key, kind: 'line' }));
  return (
    <Card title={`${measure.title} over time`}
      description={values.length === MOST_LINES && `Of the ${MOST_LINES} with the most requests.`}>
      <TimeChart label={measure.title} period={charted} series={series} format={measure.format} height={240}
        loading={!data && !error} empty={error?.message}
        onSelect={(range) => navigate(listLink(props, undefined, range))} />
    </Card>
  );
}

function columnsOf({ by, measure, others }: ComparisonProps, rows: Group[]): Column<Group>[] {
  const number = (row: Group, id: string): number | undefined =>
    (row[id] === null || row[id] === undefined ? undefined : Number(row[id]));
  const most = Math.max(...rows.map((row) => number(row, measure.id) ?? 0));
  const column = (of: Measure): Column<Group> => ({
    id: of.id, title: of.title, exportTitle: of.isSpeed ? `${of.title} in µs` : of.title, numeric: true,
    width: Math.max(104, 40 + 7 * of.title.length),
    value: (row) => (isUnknown(row, of) ? undefined : number(row, of.id)), cell: (row) => cellOf(row, of),
  });
  const bar = (row: Group): JSX.Element => (
    <span className="compare-bar">
      <Meter label="Share of the largest value" value={(number(row, measure.id) ?? 0) / most} />
      <strong>{cellOf(row, measure)}</strong>
    </span>
  );
  return [
    { id: 'name', title: DIMENSIONS.get(by) ?? by, value: (row) => String(row[by]) },
    { ...column(measure), width: 260, phone: 'line', cell: bar },
    ...others.map(column),
  ];
}

function Comparison(props: ComparisonProps): JSX.Element {
  const { query, period, by, measure } = props;
  const measures = [measure, ...props.others];
  const ask = (speeds: boolean): Query => ({
    ...query, filter: filterFor(query, { ...measure, isSpeed: speeds }), group: [by], sort: ['-count'],
    limit: speeds ? 100 * MOST_ROWS : MOST_ROWS,
    measures: [...new Set(['count', UNPRICED, ...measures.filter(({ isSpeed }) => isSpeed === speeds).map(({ id }) => id)])],
  });
  const [all, speeds] = [useGroups(ask(false), { every: 30_000 }), useGroups(ask(true), { every: 30_000 })];
  const speedOf = new Map(speeds.data?.groups.map((group) => [group[by], group]));
  // A request that fails over names only the target that served it, so the errors of targets come from their attempts.
  // If the filter has a field that attempts lack, that query is refused.
  const isOfTargets = query.from === 'requests' && ['model', 'provider'].includes(by);
  const attempts: Query = { ...query, from: 'attempts', filter: [`${by}=* name!=internal`, ...query.filter?.slice(1) ?? []] };
  const tried = useGroups(isOfTargets ? { ...attempts, group: [by], measures: [ERROR_RATE], limit: 100 * MOST_ROWS } : null,
    { every: 30_000 });
  const errorsOf = new Map(tried.data?.groups.map((group) => [group[by], group]));
  const served = all.data?.groups ?? [];
  const unserved = served.length < MOST_ROWS ? tried.data?.groups.filter((one) => !served.some((group) => group[by] === one[by])) : [];
  const rows: Group[] = [...served, ...unserved?.map((group): Group => ({ ...group, 'count': 0, 'sum(cost)': '0' })) ?? []]
    .map((group) => ({ ...speedOf.get(group[by]), ...group, ...errorsOf.get(group[by]) }));
  if (isOfTargets && !tried.data && !tried.error) return <Loading />;
  if (all.data && rows.length === 0) {
    return <><Caveats of={all} /><Card><Empty title="No model calls match in this period" /></Card></>;
  }
  return (
    <Loaded of={all.data && !speeds.data ? speeds : all}>
      {({ total = 0 }) => (
        <>
          <Table label="Comparison" main columns={columnsOf(props, rows)} rows={rows} defaultSort={`-${measure.id}`}
            rowKey={(row) => String(row[by])}
            href={(row) => listLink(props, String(row[by]), period.params, row.count === 0 && tried.data ? 'attempts' : undefined)} />
          <p className="muted small">
            Times cover successful calls, without cache hits.
            {['model', 'provider'].includes(by) && (tried.data ? ' The error rate is that of attempts, including those that failed over.'
              : ' The error rate leaves out the attempts that failed over.')}
            {total > MOST_ROWS && ` These are the ${MOST_ROWS} of ${count(total)} with the most requests.`}
          </p>
          <OwnCalls query={query} period={period} />
          <Trend {...props} attempts={tried.data && attempts} values={rows.slice(0, MOST_LINES).map((row) => String(row[by]))} />
        </>
      )}
    </Loaded>
  );
}

export function CompareScreen(): JSX.Element {
  const period = usePeriod();
  const source = useParam('from') === 'records' ? 'records' : 'requests';
  const [by, filter] = [useParam('by') || 'model', useParam('filter')];
  const fields = useFields(source, period);
  const measure = measureOf(useParam('measure') || 'p50(latency)', fields);
  const others = ALWAYS.filter((id) => id !== measure.id).map((id) => measureOf(id, fields));
  // The first filter leaves out the records that have nothing to be compared by.
  const query: Query = { from: source, ...during(period), filter: [`${by}=* type=(generation,embedding)`, filter] };
  const change = (params: Params): void => setParams({ ...params, sort: '' }, { push: true });
  return (
    <Page title="Compare" description="Any measure, by model or by another field."
      actions={<><SavedViews table="Comparison" /><TimePicker period={period} /></>}>
      <div className="compare-choices">
        <Field label="Measure">
          <Select options={fields.map(({ name }) => ({ value: name, label: fieldTitle(name) }))} value={measure.field}
            onChange={(field) => change({ measure: usualMeasure(field, fields) })} />
        </Field>
        <Field label="Statistic">
          <Select options={measure.field ? optionsOf(statisticsOf(measure.field, fields)) : ONLY_COUNT}
            disabled={!measure.field} value={measure.statistic}
            onChange={(statistic) => change({ measure: measureId(statistic, measure.field) })} />
        </Field>
        <Field label="By">
          <Select options={optionsOf(DIMENSIONS)} value={by} onChange={(to) => change({ by: to })} />
        </Field>
        <Field label="Of"><Select options={SOURCES} value={source} onChange={(from) => change({ from })} /></Field>
        <FilterBar source={source} period={period} placeholder="Filter, such as stream=true input_tokens>1000" />
      </div>
      <RetentionNotice period={period} />
      {period.isInvalid ? <InvalidPeriod />
        : <Comparison query={query} period={period} by={by} measure={measure} others={others} />}
    </Page>
  );
}
