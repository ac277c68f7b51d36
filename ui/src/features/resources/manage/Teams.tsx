import icon from 'icons/people.svg';
import { useMemo, useState } from 'react';
import { apiPath, identity, mayChange, Resource, Status, seesAll, useApi, useList } from '../../../api';
import { Button, Card, Column, Facts, Loaded, Meter, openDialog, Table,
  TimePicker } from '../../../design';
import { bytes, count, link, navigate, usePeriod } from '../../../lib';
import { EditorButton } from '../editor/buttons';
import { saveEdits } from '../editor/requests';
import { labelOf } from '../editor/schema';
import { ResourcePage, TabbedPage } from '../ResourcePage';
import { nameColumn, ResourceTable } from '../ResourceTable';
import { StatusBadge } from '../Status';
import { useActivityColumns } from './activity';
import { AppliedBudget, AppliedRules, termsOf, useApplies, UserApplies } from './Applies';
import { Key, KeyTable, NewKeyButton } from './Keys';
import { TeamSpend } from './TeamSpend';

interface TeamSpec {
  org?: string;
  blocked?: boolean;
  record_content?: boolean;
  protect_records?: boolean;
  record_content_keep?: string;
  record_keep?: string;
  responses_keep?: string;
  require_targets?: string[];
  tools?: string[];
}
type Team = Resource<TeamSpec>;

const TITLE = 'Teams and keys';

interface TeamStatus { name: string; status: Status; budget?: AppliedBudget }

function budgetOf(status?: TeamStatus): string | undefined {
  if (!status?.budget) return status && 'None';
  const { budget, budget: { used_percent: used, mode, prepaid, limit } } = status;
  const share = used === undefined || prepaid || Number(limit) === 0 ? '' : `, ${used}% used`;
  return `${termsOf(budget)}${share}${mode === 'hard' ? '' : ', not enforced'}`;
}

function recorded({ record_content: hasContent, protect_records: isProtected = true }: TeamSpec): string {
  if (hasContent) return 'metadata and content';
  return isProtected ? 'metadata only' : 'metadata, and content of spans';
}

function TeamTable(): JSX.Element {
  const keys = useList<Key>('keys?status=true', { every: 15_000 }).data;
  const statuses = useList<TeamStatus>('status/teams?limit=1000', { every: 10_000 }).data;
  const activity = useActivityColumns('team');
  const columns = useMemo((): Column<Team>[] => {
    const counts = new Map<string | undefined, number>();
    for (const key of keys ?? []) {
      if (['active', 'refusing'].includes(key.status?.state ?? '')) counts.set(key.spec.team, (counts.get(key.spec.team) ?? 0) + 1);
    }
    const byName = new Map(statuses?.map((status) => [status.name, status]));
    const state = ({ name }: Team): Status | undefined => byName.get(name)?.status;
    const valid = (team: Team): number | undefined => keys && (counts.get(team.name) ?? 0);
    return [
      nameColumn('Team'),
      { id: 'state', title: 'Status', width: 100, value: (t) => state(t)?.state, cell: (t) => <StatusBadge of={state(t)} /> },
      { id: 'budget', title: 'Budget', width: 220, isWhole: true, value: (t) => budgetOf(byName.get(t.name)) },
      { id: 'org', title: 'Organization', phone: 'none', width: 110, value: (t) => t.spec.org, hidden: (rows) => !rows.some((t) => t.spec.org) },
      { id: 'records', title: 'Logging', phone: 'none', minWidth: 110, value: (t) => recorded(t.spec) },
      { id: 'keys', title: 'Active keys', numeric: true, width: 100, value: valid, cell: (t) => count(valid(t)) },
      ...activity,
    ];
  }, [keys, statuses, activity]);
  return <ResourceTable kind="team" icon={icon} columns={columns} href={(t) => link(['teams', t.name])} />;
}

function UserTable(): JSX.Element {
  const activity = useActivityColumns('user');
  const columns = useMemo((): Column<Resource<{ team?: string }>>[] => [
    nameColumn('User'), { id: 'team', title: 'Team', phone: 'half', value: (u) => u.spec.team }, ...activity,
  ], [activity]);
  return <ResourceTable kind="user" columns={columns} details={({ name }) => <UserApplies user={name} />} />;
}

function OrgTable(): JSX.Element {
  const teams = useList<Team>('teams', { every: 15_000 }).data;
  const columns = useMemo((): Column<Resource<unknown>>[] => [
    { ...nameColumn('Organization'), width: 260 },
    {
      id: 'teams', title: 'Teams',
      value: (org) => teams?.filter(({ spec }) => spec.org === org.name).map(({ name }) => name).join(', '),
    },
  ], [teams]);
  return <ResourceTable kind="org" columns={columns} />;
}

export function Teams({ tab }: { tab?: string }): JSX.Element {
  const newTeam = <EditorButton kind="team" onSaved={(name) => navigate(link(['teams', name]))} />;
  const own = seesAll() ? {} : { team: identity()?.team };
  const orgs = {
    value: 'orgs', label: 'Organizations', actions: <EditorButton kind="org" />, content: <OrgTable />,
  };
  return (
    <TabbedPage title={TITLE} path="teams" initial={tab} tabs={[
      { value: 'teams', label: 'Teams', actions: newTeam, content: <TeamTable /> },
      { value: 'keys', label: 'Keys', actions: <NewKeyButton />, content: <KeyTable /> },
      { value: 'users', label: 'Users', actions: <EditorButton kind="user" initial={own} />, content: <UserTable /> },
      ...seesAll() ? [orgs] : [],
    ]} />
  );
}

interface Quota { quota: string; unit: string; used: number; limit: number; state: string }

const sized = ({ unit }: Quota, n: number): string => (unit === 'bytes' ? bytes(n) : count(n));

const shareOf = ({ used, limit }: Quota): number => used / (limit || 1);

const QUOTAS: Column<Quota>[] = [
  { id: 'quota', title: 'Quota', value: (q) => labelOf(q.quota) },
  { id: 'used', title: 'Used', numeric: true, value: (q) => q.used, cell: (q) => sized(q, q.used) },
  { id: 'limit', title: 'Limit', numeric: true, value: (q) => q.limit, cell: (q) => sized(q, q.limit) },
  {
    id: 'share', title: 'Share', width: 120, value: shareOf,
    cell: (q) => <Meter value={q.used / q.limit} label={labelOf(q.quota)} tone={q.state === 'ok' ? 'accent' : 'bad'} />,
  },
];

const FULLEST = 3;

// Quotas rarely matter, so only the fullest ones, and all that need attention, are shown at first.
const notable = (quotas: Quota[]): Quota[] =>
  [...quotas].sort((a, b) => shareOf(b) - shareOf(a)).filter((quota, i) => i < FULLEST || quota.state !== 'ok');

function Quotas({ team }: { team: string }): JSX.Element {
  const status = useApi<{ quotas: { items: Quota[] } }>(apiPath(['teams', team], { quotas: 'true' }));
  const [showsAll, setShowsAll] = useState(false);
  const toggle = <Button small onClick={() => setShowsAll(!showsAll)}>{showsAll ? 'Show fewer' : 'Show all'}</Button>;
  return (
    <Card flush title="Quotas" description="What the team may store and send." actions={toggle}>
      <Loaded of={status}>{({ quotas: { items } }) => (
        <Table label="Quotas" columns={QUOTAS} rows={showsAll ? items : notable(items)} rowKey={(q) => q.quota}
          defaultSort="-share" />
      )}</Loaded>
    </Card>
  );
}

function openBlocking({ name, spec }: Team): void {
  const { blocked } = spec;
  const verb = blocked ? 'Unblock' : 'Block';
  openDialog({
    title: `${verb} ${name}`,
    text: blocked ? 'The team’s keys will work again.' : 'The team’s keys are rejected until you unblock it.',
    button: `${verb} team`,
    danger: !blocked,
    confirmWith: blocked ? undefined : name,
    run: () => saveEdits([{ kind: 'team', name, base: spec, spec: { ...spec, blocked: blocked ? undefined : true } }]),
  });
}

function About({ team: { spec } }: { team: Team }): JSX.Element {
  const keep = spec.responses_keep ?? (spec.record_content_keep || spec.record_keep ? 'at most 24h' : '24h');
  return (
    <Card title="Settings">
      <Facts items={[
        ['Organization', spec.org],
        ['Logging', recorded(spec)],
        ['Translated Responses calls', /^0\D*$/.test(keep) ? 'not stored' : `stored for ${keep}, with content`],
        ['Allowed targets', spec.require_targets?.join(', ') || 'all'],
        ['MCP tools', spec.tools?.join(', ') || 'none'],
      ]} />
    </Card>
  );
}

export const KeysTab = (): JSX.Element => <Teams tab="keys" />;

export function TeamDetail({ name }: { name: string }): JSX.Element {
  const period = usePeriod();
  const applies = useApplies({ team: name });
  const actions = (team: Team): JSX.Element => (
    <>
      <TimePicker period={period} />
      <NewKeyButton team={name} />
      {mayChange() && <Button onClick={() => openBlocking(team)}>{team.spec.blocked ? 'Unblock' : 'Block'}</Button>}
    </>
  );
  return (
    <ResourcePage<TeamSpec> kind="team" name={name} parent={{ title: TITLE, path: 'teams' }} actions={actions}
      status={() => <StatusBadge of={applies.data?.status} />}>
      {(team) => (
        <>
          <TeamSpend team={name} period={period} applies={applies} />
          <AppliedRules of={applies} />
          <KeyTable team={name} />
          <div className="grid top"><About team={team} /><Quotas team={name} /></div>
        </>
      )}
    </ResourcePage>
  );
}
