// The list of end users, and one user in a side panel or on their own page.
import userIcon from 'icons/person.svg';
import trash from 'icons/trash.svg';
import { useContext } from 'react';
import { allOf, condition, Group, identity, mayManage, Query, seesManagement, term, useGroups, useItems } from '../../api';
import { Button, Empty, Loaded, Menu, Money, Notice, Page, SavedViews, SidePanel, Table, TimePicker } from '../../design';
import { count, during, link, linkHere, Numeric, Period, plural, setParams, useParam, usePeriod } from '../../lib';
import { UserApplies } from '../resources';
import { SESSION_COLUMNS, USER_COLUMNS } from './columns';
import { rowKey } from './content';
import { eraseUser } from './erase';
import { List, Opened } from './List';
import { RequestList } from './requests';
import { Totals } from './types';
import { UnpricedRows, WithUnpriced } from './unpriced';

interface UserProps { user: string; team: string; period: Period }

const LATEST_SESSIONS = 20;
const LATEST_COLUMNS = SESSION_COLUMNS.filter(({ id }) => ['id', 'start', 'errors', 'traces', 'cost'].includes(id))
  .map((column) => ({ ...column, sort: false as const }));
const TEAM_COLUMNS = USER_COLUMNS.filter(({ id }) => ['team', 'traces', 'errors', 'tokens', 'cost'].includes(id));

const filterOf = (user: string, team: string): string => allOf(term('user', user), team && term('team', team));

function UserLinks({ user, team, period }: UserProps): JSX.Element {
  const params = { ...period.params, filter: filterOf(user, team) };
  return (
    <>
      <Button href={link(['sessions'], params)}>View sessions</Button>
      <Button href={link(['traces'], { ...params, show: 'all' })}>View traces</Button>
      <Button href={link(['usage'], { ...period.params, by: 'model', only: condition('user', user) })}>View usage</Button>
    </>
  );
}

function UserMenu({ user, team }: { user: string; team: string }): JSX.Element {
  const within = team || (identity()?.role === 'admin' ? '' : identity()?.team ?? '');
  const erase = { label: 'Erase user', icon: trash, danger: true, run: () => eraseUser(user, within) };
  return <Menu label="User actions" items={[mayManage(within) && erase]} />;
}

function UserTeams({ user, period }: Omit<UserProps, 'team'>): JSX.Element {
  const query: Query = { ...during(period), from: 'users', filter: [term('user', user)] };
  const teams = useItems<Totals>({ ...query, sort: ['-cost'] });
  const measures = ['sum(traces)', 'sum(errors)', 'sum(tokens)', 'sum(cost)'];
  const sums = useGroups((teams.data?.items.length ?? 0) > 1 ? { ...query, measures } : null).data?.groups[0];
  const [traces, errors, tokens, cost] = measures.map((measure) => sums?.[measure] as Numeric);
  const unpriced = useContext(UnpricedRows);
  const totals = sums && {
    team: 'All teams', traces: count(traces), errors: count(errors), tokens: count(tokens),
    cost: <Money value={cost} isUnpriced={teams.data?.items.some((row) => unpriced.has(rowKey(row)))} />,
  };
  return (
    <Loaded of={teams}>
      {({ items }) => (
        <Table label="Teams of this user" columns={TEAM_COLUMNS} rows={items} rowKey={(row) => row.team} totals={totals}
          href={(row) => link(['users', user], { ...period.params, of: row.team })}
          empty={<Empty title="No activity in this period" />} />
      )}
    </Loaded>
  );
}

function UserPanel({ id, team, period, onClose }: Opened & { period: Period }): JSX.Element {
  const query = { ...during(period), filter: [filterOf(id, team)] };
  const sessions = useItems<Totals>({ ...query, from: 'sessions', limit: LATEST_SESSIONS });
  return (
    <SidePanel title={id} actions={<UserMenu user={id} team={team} />} onClose={onClose}>
      <UserTeams user={id} period={period} />
      <div className="row">
        <Button href={link(['users', id], { ...period.params, of: team })}>View requests</Button>
        <UserLinks user={id} team={team} period={period} />
      </div>
      {seesManagement() && <UserApplies user={id} team={team} />}
      <h3>Latest sessions</h3>
      <Loaded of={sessions}>
        {({ items }) => (
          <WithUnpriced source="sessions" period={period}>
            <Table label="Latest sessions" columns={LATEST_COLUMNS} rows={items} rowKey={rowKey}
              href={(row) => link(['sessions', row.id], { team: row.team })}
              empty={<Empty title="No sessions in this period" />} />
          </WithUnpriced>
        )}
      </Loaded>
    </SidePanel>
  );
}

const ofTraces = (user: string, team: string): string => allOf(term('trace.user', user), team && term('team', team));

// A user's figures are those of their traces, as in the list of users. This says where usage counts otherwise.
function UsageNotes({ user, team, period }: UserProps): JSX.Element {
  const sumsOf = (filter: string, measure: string): Query =>
    ({ from: 'records', ...during(period), filter: [filter], measures: ['count', measure] });
  const filters = {
    lent: allOf(filterOf(user, team), 'kind=request', term('trace.user', user, '!=')),
    taken: allOf(ofTraces(user, team), 'kind=request', term('user', user, '!=')),
  };
  const traced = useGroups(sumsOf(ofTraces(user, team), 'sum(traced_cost)')).data?.groups[0]?.['sum(traced_cost)'] as Numeric;
  const lent = useGroups(sumsOf(filters.lent, 'sum(cost)')).data?.groups[0];
  const taken = useGroups(sumsOf(filters.taken, 'sum(cost)')).data?.groups[0];
  const requests = (sums: Group, filter: string): JSX.Element => (
    <>
      <a href={link(['requests'], { ...period.params, from: 'records', filter })}>{plural(Number(sums.count), 'request')}</a> for{' '}
      <Money value={sums['sum(cost)'] as Numeric} />
    </>
  );
  return (
    <>
      {Number(traced) > 0 && (
        <Notice tone="neutral">Cost includes <Money value={traced} /> for calls that bypassed the gateway. Usage leaves those out.</Notice>
      )}
      {taken?.count ? (
        <Notice tone="neutral">Usage counts {requests(taken, filters.taken)} of these under the other user that they name.</Notice>
      ) : null}
      {lent?.count ? (
        <Notice tone="neutral">Usage also counts {requests(lent, filters.lent)} for this user, in the traces of others.</Notice>
      ) : null}
    </>
  );
}

export function UserPage({ name }: { name: string }): JSX.Element {
  const [period, team, showsRules] = [usePeriod(), useParam('of'), useParam('rules')];
  const actions = (
    <>
      {seesManagement() && <Button href={linkHere({ rules: 'true' })}>What applies</Button>}
      <UserLinks user={name} team={team} period={period} />
      <TimePicker period={period} />
      <UserMenu user={name} team={team} />
    </>
  );
  return (
    <Page fill title={name} parent={{ title: 'Users', href: link(['users']) }} actions={actions}
      description={team && <>Only in the team {team}. <a href={linkHere({ of: '' })}>Show all teams</a></>}>
      <UsageNotes user={name} team={team} period={period} />
      <RequestList ofTraces filter={ofTraces(name, team)} period={period} />
      {showsRules && (
        <SidePanel title={`What applies to ${name}`} onClose={() => setParams({ rules: '' })}>
          <UserApplies user={name} team={team} />
        </SidePanel>
      )}
    </Page>
  );
}

export function Users(): JSX.Element {
  const period = usePeriod();
  const empty = (
    <Empty icon={userIcon} title="No users in this period">
      Send the header <code>x-quorate-user</code> with requests, bind a key to a user, or
      set <code>user.id</code> on spans.
    </Empty>
  );
  return (
    <Page fill title="Users" actions={<><SavedViews table="Users" /><TimePicker period={period} /></>}
      description="End users, with one row per user and team. Cost includes the calls that only traces report.">
      <List label="Users" source="users" period={period} columns={USER_COLUMNS} defaultSort="-cost" empty={empty}
        placeholder="Filter, such as user=ada* team=search cost>1"
        panel={(opened) => <UserPanel {...opened} period={period} />} />
    </Page>
  );
}
