import downloadIcon from 'icons/download.svg';
import { download } from '../../api';
import {
  Button, Card, Caveats, InvalidPeriod, Notice, Page, SavedViews, Series, TimeChart, TimePicker, toast,
} from '../../design';
import { linkHere, money, navigate, Params, Period, time, toLocalInput, useParam, usePeriod } from '../../lib';
import { Grouping, isTime, narrowed, titleOf, useGrouping } from './grouping';
import { GroupingBar } from './GroupingBar';
import { reportPath, reportStart, useChartPeriod, useReport } from './report';
import { PAGE_SIZE, UsageTable } from './UsageTable';
import { UsageTotals } from './UsageTotals';
import { useSpendSeries } from './useSpendSeries';
import './usage.css';

function SpendCard({
  period,
  grouping,
  isSearching,
}: {
  period: Period;
  grouping: Grouping;
  isSearching: boolean;
}): JSX.Element {
  const dimension = grouping.by.find((name) => !isTime(name));
  const buckets = useChartPeriod(period, grouping.only);
  const { data, error } = useSpendSeries(buckets, isSearching ? null : dimension, grouping.only);
  const empty = isSearching
    ? 'A search has no chart. Click a value in the table to chart it.'
    : 'No known cost in this period';
  const select = (range: Params, series?: Series): void => {
    if (dimension && series?.key) navigate(narrowed(grouping, dimension, series.key) ?? location.hash);
    navigate(linkHere({ ...range, page: '' }), { replace: Boolean(dimension && series?.key) });
  };
  return (
    <Card
      title={dimension ? `Cost by ${titleOf(dimension).replace(/^\w/, (c) => c.toLowerCase())}` : 'Cost over time'}>
      <TimeChart
        label="Cost"
        period={buckets}
        series={data ?? []}
        format={money}
        height={180}
        onSelect={select}
        loading={!isSearching && !data && !error}
        empty={error?.message ?? empty}
      />
    </Card>
  );
}

function UsageReport({ period }: { period: Period }): JSX.Element {
  const grouping = useGrouping();
  const search = useParam('q');
  const sort = useParam('sort') || '-cost_usd';
  const page = Math.max(1, Math.floor(Number(useParam('page'))) || 1);
  const question = { ...grouping, search, sort };
  const report = useReport(period, { ...question, offset: (page - 1) * PAGE_SIZE, limit: PAGE_SIZE });
  const { warning, partial, reporting_time_zone: tz } = report.data ?? {};

  const start = reportStart(period);
  const days = [start, period.to - 1].map((at) => toLocalInput(at).slice(0, 10)).join('-to-');
  const save = (path: string, name: string): Promise<void> => download(path, `${name}-${days}.csv`, (text) => toast(text, 'warn'));
  const exportCsv = (): Promise<void> => save(reportPath(period, question, 'csv'), 'usage');
  const exportFocus = (): Promise<void> => save(reportPath(period, { by: [], only: grouping.only }, 'focus_csv'), 'focus');
  const actions = (
    <>
      <SavedViews table="Usage" />
      <TimePicker period={period} />
      <Button icon={downloadIcon} onClick={exportCsv}>
        Export CSV
      </Button>
      <Button icon={downloadIcon} onClick={exportFocus} disabled={search !== ''}>
        Export FOCUS
      </Button>
    </>
  );
  const description = `From ${time(start)} to ${period.until ? time(period.to) : 'now'}, ${period.zone}`;
  return (
    <Page title="Usage" description={description} actions={actions}>
      <GroupingBar {...grouping} />
      <Caveats of={{ ...report, data: report.data && { ...report.data, merged: undefined } }} />
      {warning && (!partial || tz) && (
        <Notice tone="warn" action={tz && <Button small href={linkHere({ tz })}>Show in {tz}</Button>}>{warning}</Notice>
      )}
      <UsageTotals of={report} />
      <SpendCard period={period} grouping={grouping} isSearching={search !== ''} />
      <UsageTable report={report} grouping={grouping} search={search} sort={sort} page={page} />
    </Page>
  );
}

export function UsageScreen(): JSX.Element {
  const period = usePeriod();
  if (!period.isInvalid) return <UsageReport period={period} />;
  return <Page title="Usage" actions={<TimePicker period={period} />}><InvalidPeriod /></Page>;
}
