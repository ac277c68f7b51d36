// What the admin API says about the person or key that is logged in. See docs/guides/self-service.md.
import { hasRole, Remote, term, useApi } from '../../api';
import { BudgetState } from '../budgets';

export interface OwnBudget {
  name: string;
  // Others spend from it too.
  shared: boolean;
  prepaid?: boolean;
  unit: string;
  mode: 'hard' | 'soft' | 'shadow';
  window: string;
  resets_at: string | null;
  state: BudgetState;
  refusing: boolean;
  // The amounts are missing if the caller may not see them.
  limit?: string;
  spent?: string;
  presumed?: string;
  left?: string;
  used_percent?: number;
  // Of prepaid credit, whose `limit` is all that was paid in.
  balance?: string;
  charges?: string;
  held?: string;
  low?: boolean;
  // It has either the next step, or the reason why there is none.
  self_approve?: { max_limit: string; step?: string; next_limit?: string; refusal?: string };
}

export interface OwnKey {
  id: string;
  type: 'personal' | 'issued' | 'group';
  team: string;
  status: 'active' | 'refusing' | 'expired' | 'revoked' | 'disabled' | 'blocked';
  label?: string;
  expires_at?: string;
}

export interface BudgetRequest {
  id: string;
  budget: string;
  status: 'pending' | 'approved' | 'declined' | 'withdrawn';
  requester: string;
  team: string;
  amount: string;
  unit: string;
  reason: string;
  created_at: string;
  decided_by?: string;
  comment?: string;
  granted?: string;
  until?: string;
  self_approved?: boolean;
  // Only in the admins' list of pending requests.
  may_decide?: boolean;
  limit?: string;
  spent?: string;
}

export interface Self {
  name: string;
  user: string;
  aliases: string[];
  budgets: OwnBudget[];
  keys: OwnKey[];
  // `refusal` says why no key can be created.
  personal_keys: { max: number; lifetime_seconds: number; may_delete: boolean; refusal?: string };
  budget_requests: BudgetRequest[];
}

export interface OwnModel {
  id: string;
  type: 'route' | 'model';
  input_usd_per_million?: string;
  output_usd_per_million?: string;
  max_input_tokens?: number;
}

export const useSelf = (): Remote<Self> => useApi<Self>('self');
export const useOwnModels = (): Remote<{ items: OwnModel[] }> => useApi('self/models', { every: 0 });

// The teams in which a member's single sign-on login can call models.
export const useGroupTeams = (): string[] =>
  (useApi<Self>(hasRole('self') ? 'self' : null, { every: 0 }).data?.keys ?? [])
    .filter(({ type, team }) => type === 'group' && team !== '').map(({ team }) => team);

// The server restricts the queries of the role `self`. A person who has a wider role needs a filter.
export const ownFilter = ({ user, aliases }: Self): string =>
  (hasRole('self') ? '' : [user, ...aliases].map((name) => term('user', name)).join(' or '));
