import wallet from 'icons/wallet2.svg';
import { seesAll } from '../../api';
import { Empty, Loaded, Page } from '../../design';
import { EditorButton, partOfOwnTeam } from '../resources';
import { BudgetRequests, SelfServiceOffer } from '../self';
import { BudgetTable } from './BudgetTable';
import { useBudgets, useMatches } from './status';

export function BudgetsScreen(): JSX.Element {
  const budgets = useBudgets();
  const matches = useMatches().data;
  const defaults = { ...partOfOwnTeam(), unit: 'usd', window: { every: 'month' } };
  const empty = (
    <Empty icon={wallet} title={seesAll() ? 'No budgets yet' : 'This team has no budget of its own'}>
      {seesAll()
        ? 'Spending is unlimited. A budget caps what a team, key, user or model may spend, across all nodes.'
        : 'Any budgets of the organization still apply.'}
    </Empty>
  );
  return (
    <Page title="Budgets" actions={<EditorButton kind="budget" initial={defaults} />}>
      <BudgetRequests always />
      <Loaded of={budgets}>{(rows) => (
        <BudgetTable label="Budgets" rows={rows.map((row) => ({ ...row, match: matches?.get(row.name) }))}
          empty={empty} />
      )}</Loaded>
      <SelfServiceOffer />
    </Page>
  );
}
