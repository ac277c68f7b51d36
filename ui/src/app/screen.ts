// How a feature describes its screens to the shell.
import { ComponentType } from 'react';
import { Role } from '../api/session';

export const GROUPS = ['', 'Observe', 'Spend', 'Develop', 'Gateway', 'Manage'] as const;

export interface Screen {
  // The first part of the URL's path.
  path: string;
  title: string;
  icon: string;
  // Without a group, it is reached only by links and by the search.
  group?: typeof GROUPS[number];
  roles: readonly Role[];
  // Hides it from those roles too, unless this returns true.
  when?(): boolean;
  List: ComponentType;
  // Shown at `#/PATH/NAME`.
  Detail?: ComponentType<{ name: string }>;
  // The admin API's list whose names the search offers. They link to the detail screen, or else to a search of the list.
  searchable?: string;
}

export const CLUSTER_ROLES: readonly Role[] = ['admin', 'operator', 'read', 'analyst'];
export const TEAM_ROLES: readonly Role[] = [...CLUSTER_ROLES, 'team'];
export const ALL_ROLES: readonly Role[] = [...TEAM_ROLES, 'self'];
