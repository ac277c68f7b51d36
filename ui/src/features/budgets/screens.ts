import speedometer from 'icons/speedometer2.svg';
import wallet from 'icons/wallet2.svg';
import { MANAGEMENT_ROLES, Screen } from '../../app/screen';

const common = { group: 'Spend', roles: MANAGEMENT_ROLES } as const;

export const screens: Screen[] = [
  {
    ...common,
    path: 'budgets',
    title: 'Budgets',
    icon: wallet,
    List: 'BudgetsScreen',
    Detail: 'BudgetScreen',
    searchable: 'budgets',
  },
  { ...common, path: 'limits', title: 'Rate limits', icon: speedometer, List: 'LimitsScreen', searchable: 'limits' },
];
