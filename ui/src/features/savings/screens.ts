import icon from 'icons/piggy-bank.svg';
import { Screen, TEAM_ROLES } from '../../app/screen';

export const screens: Screen[] = [
  { path: 'savings', title: 'Savings', icon, roles: TEAM_ROLES, List: 'SavingsScreen' },
];
