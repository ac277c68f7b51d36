import icon from 'icons/terminal.svg';
import { Screen, TEAM_ROLES } from '../../app/screen';

export const screens: Screen[] = [
  { path: 'runs', title: 'Runs', icon, group: 'Observe', roles: TEAM_ROLES, List: 'Runs', Detail: 'RunPage' },
];
