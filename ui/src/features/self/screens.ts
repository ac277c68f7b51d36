import cpu from 'icons/cpu.svg';
import key from 'icons/key.svg';
import list from 'icons/list-ul.svg';
import person from 'icons/person-circle.svg';
import { identity } from '../../api';
import { ALL_ROLES, Screen, TEAM_ROLES } from '../../app/screen';
import { place } from '../../lib';

const when = (): boolean => identity()?.self_service === true;

const PARTS: Omit<Screen, 'roles'>[] = [
  { path: 'my-requests', title: 'My requests', icon: list, List: 'OwnRequests' },
  { path: 'my-keys', title: 'My keys', icon: key, List: 'OwnKeys' },
  { path: 'my-models', title: 'My models', icon: cpu, List: 'OwnModels' },
];

// Only members have the parts in their navigation. Admins reach them by tabs.
export const screens: Screen[] = [
  { path: 'me', title: 'My usage', icon: person, roles: ALL_ROLES, when, List: 'OwnHome' },
  ...PARTS.flatMap((part): Screen[] => [{ ...part, roles: ['self'] }, { ...part, roles: TEAM_ROLES, when }]),
  // Refusals link to it. The search does not offer it, because it needs a budget's name.
  {
    path: 'approve', title: 'Approve more budget', icon: person, roles: ALL_ROLES, when: () => place().path[0] === 'approve',
    List: 'OwnHome', Detail: 'OwnApproval',
  },
];
