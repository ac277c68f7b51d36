import { ReactNode } from 'react';
import { Column, Meter, Money, Time } from '../../design';
import { count, percent } from '../../lib';
import { Grouping, narrowed, titleOf } from './grouping';
import { Report, Sums, UsageRow } from './report';

const SUMS: { id: keyof Sums; title: string; width?: number; hidden?: boolean }[] = [
  { id: 'cost_usd', title: 'Cost', width: 112 },
  { id: 'corrections_usd', title: 'Corrections', width: 116 },
  { id: 'corrected_cost_usd', title: 'Corrected cost', width: 136 },
  { id: 'list_cost_usd', title: 'List price', width: 112 },
  { id: 'charged_usd', title: 'Charged', width: 112 },
  { id: 'corrected_charged_usd', title: 'Corrected charge', width: 152 },
  { id: 'traced_cost_usd', title: 'Traced cost', width: 124 },
  { id: 'requests', title: 'Calls', width: 96 },
  { id: 'errors', title: 'Failed', width: 84 },
  { id: 'input_tokens', title: 'Input tokens', width: 124 },
  { id: 'cached_tokens', title: 'Cached tokens', width: 132 },
  { id: 'output_tokens', title: 'Output tokens', width: 132 },
  { id: 'cache_write_tokens', title: 'Cache write tokens', width: 156, hidden: true },
  { id: 'cache_write_usd', title: 'Cache writes', width: 124, hidden: true },
  { id: 'tool_fees_usd', title: 'Tool fees', hidden: true },
  { id: 'flat_cost_usd', title: 'Flat cost', hidden: true },
  { id: 'unconfirmed_usd', title: 'Unconfirmed', width: 124, hidden: true },
  { id: 'unpriced_requests', title: 'Unpriced', hidden: true },
];

const OTHER_AMOUNTS = ['list_cost_usd', 'charged_usd', 'corrected_charged_usd'];
// These make room for the other amounts.
const MINOR_SUMS = ['errors', 'cached_tokens'];

function sumCell(sums: Sums, id: keyof Sums): ReactNode {
  const isUnpriced = sums.unpriced_requests > 0 && ['cost_usd', 'corrected_cost_usd', ...OTHER_AMOUNTS].includes(id);
  return id.endsWith('_usd') ? <Money value={sums[id]} isUnpriced={isUnpriced} /> : count(sums[id]);
}

export const totalsOf = (total: Sums): Record<string, ReactNode> =>
  Object.fromEntries(SUMS.map(({ id }) => [id, sumCell(total, id)]));

function dimensionColumn(grouping: Grouping, id: string): Column<UsageRow> {
  const cell = (row: UsageRow): ReactNode => {
    const value = String(row[id] ?? '');
    if (value === '') return <span className="muted">(none)</span>;
    const text = id === 'hour' ? <Time at={value} /> : value;
    const href = narrowed(grouping, id, value);
    return href === undefined ? (
      text
    ) : (
      <a className="usage-value" href={href}>
        {text}
      </a>
    );
  };
  return { id, title: titleOf(id), value: (row) => row[id], cell };
}

function shareColumn(total: Sums | undefined): Column<UsageRow> {
  const share = (row: UsageRow): number => Number(row.cost_usd) / Number(total?.cost_usd) || 0;
  const cell = (row: UsageRow): ReactNode => (row.unpriced_requests > 0 && share(row) === 0 ? undefined :
    <span className="usage-share">
      <Meter label="Share of cost" value={share(row)} />
      <span>{percent(share(row))}</span>
    </span>
  );
  return { id: 'share', title: 'Share of cost', width: 168, phone: 'none', sort: false, value: share, cell };
}

export function usageColumns(grouping: Grouping, report: Report | undefined): Column<UsageRow>[] {
  const isCorrected = report?.total.corrections_usd !== undefined;
  const costs = isCorrected ? 3 : 1;
  const isMinor = (id: string): boolean | undefined =>
    (isCorrected && id.endsWith('_tokens')) || (MINOR_SUMS.includes(id) && report?.amounts_differ);
  const exists = (id: string): boolean =>
    (id === 'traced_cost_usd' ? Number(report?.total[id]) > 0 : isCorrected || !id.startsWith('correct'));
  const sums = SUMS.filter(({ id }) => exists(id)).map((sum): Column<UsageRow> => ({
    ...sum,
    hidden: OTHER_AMOUNTS.includes(sum.id) ? !report?.amounts_differ : sum.hidden ?? isMinor(sum.id),
    numeric: true,
    phone: 'half',
    value: (row) => row[sum.id],
    cell: (row) => sumCell(row, sum.id),
  }));
  return [
    ...grouping.by.map((id) => dimensionColumn(grouping, id)),
    ...sums.slice(0, costs),
    { ...shareColumn(report?.total), hidden: isCorrected },
    ...sums.slice(costs),
  ];
}
