// Where to save: what to change, what the money bought, and why prompt caches missed.
import icon from 'icons/piggy-bank.svg';
import { useRef } from 'react';
import { allOf, Remote } from '../../api';
import { Card, Caveats, Empty, FilterBar, Loaded, Loading, Page, Segmented, TimePicker } from '../../design';
import { count, during, link, linkHere, plural, setParams, useParam, usePeriod } from '../../lib';
import { MissDetails, MissStats, termOf, useCauses } from '../misses';
import { RetentionNotice } from '../usage';
import { ABOUT_CHANGES, Change, changeOf, Changes } from './Changes';
import { Advice, DividedGroup, Report, useParts } from './parts';
import { ABOUT_PARTS, GroupsTable, PartsTable } from './tables';

const MOST_GROUPS = 20;
const BREAKDOWNS = [
  { value: 'team', label: 'Team' }, { value: 'user', label: 'User' }, { value: 'key', label: 'Key' },
  { value: 'agent', label: 'Agent' }, { value: 'session', label: 'Session' }, { value: 'model', label: 'Model' },
] as const;

const NothingToChange = ({ unpriced = 0 }: { unpriced?: number }): JSX.Element => (
  <Empty icon={icon} title="No savings found in this period">
    Tools that are never called, large results that are sent many times, and avoidable cache misses appear here.
    {unpriced > 0 && ` The savings are unknown for ${plural(unpriced, 'request')} without a price.`}
  </Empty>
);

function withExample(advice: Advice): Change {
  const { team, session } = advice.largest ?? {};
  const example = session && <a href={link(['sessions', session], { team })}>View the session with the largest saving</a>;
  return { ...changeOf(advice), fix: <>{advice.fix} {example}</> };
}

// The totals do not depend on the breakdown, so they stay on the screen while another one loads.
function useKept(report: Remote<Report>, scope: string): Remote<Report> {
  const kept = useRef({ scope, report });
  if (report.data ?? report.error ?? kept.current.scope !== scope) kept.current = { scope, report };
  return kept.current.report;
}

export function SavingsScreen(): JSX.Element {
  const period = usePeriod();
  const filter = useParam('filter');
  const chosen = useParam('by');
  const by = BREAKDOWNS.find(({ value }) => value === chosen) ?? BREAKDOWNS[0];
  const scope = { ...during(period), filter };
  // Two teams can have sessions of the same name.
  const grouped = useParts({ ...scope, group: by.value === 'session' ? 'team,session' : by.value, limit: MOST_GROUPS });
  const report = useKept(grouped, JSON.stringify(scope));
  const [misses, causes] = useCauses(period, filter);
  const changes = report.data?.advice.map(withExample) ?? [];
  const { groups, total = 0 } = grouped.data ?? {};
  const hrefOf = (group: DividedGroup): string => (group.session
    ? link(['sessions', String(group.session)], { team: String(group.team) })
    : linkHere({ filter: allOf(filter, termOf(group, by.value)) }));
  return (
    <Page title="Savings" actions={<TimePicker period={period} />} description="What the money bought, and where to save.">
      <FilterBar source="requests" period={period} />
      <RetentionNotice period={period} />
      <MissStats period={period} filter={filter} />
      {!report.error && <Caveats of={misses} />}
      {(changes.length > 0 || (report.data && misses.data)) && (
        <Card title="What to change" description={changes.length > 0 && ABOUT_CHANGES}>
          {changes.length > 0 ? <Changes changes={changes} /> : <NothingToChange unpriced={report.data?.unpriced_requests} />}
        </Card>
      )}
      <Loaded of={report}>{(all) => all.parts.length > 0 && (
        <>
          <Card flush title="Cost by part" description={ABOUT_PARTS}><PartsTable of={all} /></Card>
          <Card flush title={`Shares by ${by.value}`}
            description={total > MOST_GROUPS && `The ${MOST_GROUPS} of ${count(total)} with the highest cost.`}
            actions={<Segmented label="Break down by" options={BREAKDOWNS} value={by.value} onChange={(to) => setParams({ by: to })} />}>
            {groups ? <GroupsTable groups={groups} by={by} href={hrefOf} /> : <Loading />}
          </Card>
        </>
      )}</Loaded>
      {causes.length > 0 && (
        <Card title="Why caches missed" description="What each cause has cost. A fix may save less, because it can have a cost too.">
          <Changes label="Causes" changes={causes} />
        </Card>
      )}
      {causes.length > 0 && <MissDetails period={period} filter={filter} by={by} />}
    </Page>
  );
}
