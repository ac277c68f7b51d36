// The admin tokens screen: who may use the dashboard and quoratectl.
import m, { Closure } from 'mithril';
import { call, mayChange } from '../api';
import { Live } from '../live';
import { openDialog, Secret } from '../parts/dialog';
import { button } from '../parts/small';
import { Column, Table } from '../parts/table';
import { Paged, Token } from '../types';
import { when } from '../words';

const ROLES: Record<string, string> = { read: 'read', team: 'manage one team', operator: 'read and operate', admin: 'read and change' };

const COLUMNS: Column<Token>[] = [
  { name: 'name', label: 'Name', value: (t) => t.name },
  { name: 'role', label: 'May', value: (t) => t.role, view: (t) => (t.team ? `manage ${t.team}` : ROLES[t.role]) },
  { name: 'created', label: 'Made', value: (t) => t.created, view: (t) => when(t.created) },
  { name: 'expires', label: 'Ends', value: (t) => t.expires ?? '~', view: (t) => (t.expires ? when(t.expires) : 'never') },
];

function make(): void {
  openDialog({
    title: 'Make an admin token', button: 'Make it',
    fields: [
      { name: 'name', label: 'Name', hint: 'Of the person or program: the audit log has it.' },
      { name: 'role', label: 'May', type: 'select', options: Object.entries(ROLES), hint: 'To operate: move members, correct budgets, revoke keys.' },
      { name: 'team', label: 'Team', hint: 'For who manages one: its keys, users and records.', optional: true },
      { name: 'expires', label: 'Ends after', value: '90d', hint: 'Such as 90d. Without it never.', optional: true },
    ],
    run: async (v) => {
      const { secret } = await call<{ secret: string }>('POST', 'tokens', { name: v.name, role: v.role, ...(v.team ? { team: v.team } : {}), ...(v.expires ? { expires: v.expires } : {}) });
      return [m('p', 'Copy it now: it is not shown again.'), m(Secret, { text: secret, label: 'The token' })];
    },
  });
}

function end(t: Token): void {
  openDialog({
    title: `End the token ${t.name}`, button: 'End it', danger: true, typed: t.name, text: 'Who uses it is logged out.',
    run: async () => { await call('DELETE', `tokens/${encodeURIComponent(t.name)}`); },
  });
}

function endLogins(): void {
  openDialog({
    title: 'Log somebody out', button: 'End their logins', danger: true,
    text: 'For people who log in by OpenID Connect. After a minute they can log in again, unless the issuer has taken them out of their groups.',
    fields: [{ name: 'person', label: 'Person', hint: 'As the audit log names them, usually an e-mail address.' }],
    run: async (v) => { await call('DELETE', `logins/${encodeURIComponent(v.person ?? '')}`); },
  });
}

export const Tokens: Closure = () => {
  const tokens = new Live<Paged<Token>>();
  return {
    view: () => [
      mayChange() ? m('div.line', button('Make a token', make), button('Log somebody out', endLogins)) : null,
      tokens.want('tokens').show(({ items }) => m(Table, {
        id: 'tokens', what: 'admin tokens', columns: COLUMNS, rows: items, filtered: true, sort: 'name',
        empty: 'Only the token of the nodes’ configuration exists. Make one for each person: the audit log then says who it was.',
        ...(mayChange() ? { actions: (t: Token) => button('End it', () => end(t), t.name) } : {}),
      })),
    ],
  };
};
