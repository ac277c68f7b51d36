import { Remote } from '../../api';
import { Money, Stat, Stats } from '../../design';
import { compact, count, money, NONE, percent } from '../../lib';
import { Report, spendNote, Sums } from './report';

function marginNote(total: Sums): string | undefined {
  const margin = Number(total.charged_usd) - Number(total.cost_usd);
  if (margin === 0) return undefined;
  if (total.corrections_usd !== undefined) return `Margin ${money(margin)}, before corrections`;
  return `Margin ${money(margin)}${total.unpriced_requests > 0 ? ', before unknown costs' : ''}`;
}

// The headline figures of a usage report. `href` leads from the spend to its breakdown.
export function UsageTotals({ of, href }: { of: Remote<Report>; href?: string }): JSX.Element {
  const total = of.data?.total;
  const isUnpriced = Boolean(total?.unpriced_requests);
  const missing = of.error && NONE;
  const cached =
    total && total.input_tokens > 0 && `${percent(total.cached_tokens / total.input_tokens)} from prompt caches`;
  return (
    <Stats>
      <Stat label="Cost" note={total && spendNote(total)}
        value={total ? <Money value={total.cost_usd} isUnpriced={isUnpriced} /> : missing}
        href={href} />
      {total?.corrected_cost_usd !== undefined && (
        <Stat label="Corrected cost" value={<Money value={total.corrected_cost_usd} isUnpriced={isUnpriced} />}
          note={`${money(total.corrections_usd)} in corrections`}
          hint="As on statements: with the corrections and late charges of the whole months in this period." />
      )}
      {total && of.data?.amounts_differ && (
        <>
          <Stat label="List price" value={<Money value={total.list_cost_usd} isUnpriced={isUnpriced} />} />
          <Stat label="Charged" value={<Money value={total.charged_usd} isUnpriced={isUnpriced} />} note={marginNote(total)} />
        </>
      )}
      {Number(total?.traced_cost_usd) > 0 && (
        <Stat label="Traced cost" value={<Money value={total?.traced_cost_usd} />} note="Not part of the cost"
          hint="Calls that bypassed the gateway, and that traces report. The list of users includes them." />
      )}
      <Stat label="Calls to providers" value={total ? count(total.requests) : missing}
        note={total && `${count(total.errors)} failed, with retries and probes`} />
      <Stat label="Input tokens" value={total ? compact(total.input_tokens) : missing} note={cached} />
      <Stat label="Output tokens" value={total ? compact(total.output_tokens) : missing} />
    </Stats>
  );
}
