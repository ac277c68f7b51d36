// The team screens: create and block teams, and create, rotate and revoke their keys.
import m, { Children, Closure } from 'mithril';
import { call, Failure, mayChange, mayManage, mayOperate } from '../api';
import { Live } from '../live';
import { openDialog, Secret } from '../parts/dialog';
import { Field, Values } from '../parts/form';
import { badge, button, facts, panel } from '../parts/small';
import { Column, Table } from '../parts/table';
import { go, link, place } from '../place';
import { KeySpec, Paged, Resource, TeamSpec } from '../types';
import { count, when } from '../words';

type Team = Resource<TeamSpec>;
type Key = Resource<KeySpec>;

const secret = (text: string): Children => [m('p', 'Copy it now: it is not shown again.'), m(Secret, { text, label: 'The secret of the key' })];

function makeTeam(): void {
  openDialog({
    title: 'Make a team', button: 'Make it',
    fields: [{ name: 'name', label: 'Name' }, { name: 'org', label: 'Organisation', hint: 'One that exists.', optional: true }],
    run: async (v) => {
      await call('PUT', `teams/${encodeURIComponent(v.name ?? '')}`, v.org ? { org: v.org } : {}, { 'if-match': '0' }).catch((e: Failure) => {
        throw e.status === 409 ? new Failure(e.status, e.code, `There is a team ${v.name} already.`) : e;
      });
      go(['teams', v.name ?? '']);
    },
  });
}

const CAN: [string, string][] = [['', 'ask'], ['read', 'ask, read records'], ['prompts', 'ask, read records, change prompts']];
const canOf = (k: KeySpec): string => ['prompts', 'read'].find((right) => k.can?.includes(right)) ?? '';

const rightsFields = (k: KeySpec): Field[] => [
  { name: 'models', label: 'Models', value: (k.models ?? []).join(', '), hint: 'With commas, such as openai/*, smart. Without them all.', optional: true },
  { name: 'can', label: 'May', type: 'select', value: canOf(k), options: mayChange() ? CAN : CAN.slice(0, 2) },
];

// Returns the permissions as a JSON merge patch, where null removes a field.
function rights(v: Values): { models: string[] | null; can: string[] | null } {
  const models = (v.models ?? '').split(',').map((x) => x.trim()).filter((x) => x !== '');
  return { models: models.length > 0 ? models : null, can: v.can ? [v.can] : null };
}

function changeRights(k: Key): void {
  openDialog({
    title: `Rights of ${k.name}`, button: 'Set them', fields: rightsFields(k.spec),
    run: async (v) => { await call('PATCH', `keys/${encodeURIComponent(k.name)}`, rights(v)); },
  });
}

function makeKey(team: string): void {
  openDialog({
    title: `Make a key for ${team}`, button: 'Make it',
    fields: [
      { name: 'name', label: 'Name', hint: 'It is public: logs and usage have it.', optional: true },
      { name: 'user', label: 'User', hint: 'Whose it is, if that person is known here.', optional: true },
      ...rightsFields({}),
      { name: 'expires', label: 'Ends after', hint: 'Such as 90d. Without it never.', optional: true },
    ],
    run: async (v) => {
      const given = Object.entries({ ...v, ...rights(v), team }).filter(([, value]) => value !== null && value !== '');
      const made = await call<{ id: string; secret: string }>('POST', 'keys', Object.fromEntries(given));
      return secret(made.secret);
    },
  });
}

function rotate(k: Key): void {
  openDialog({
    title: `A new secret for ${k.name}`, button: 'Make it', typed: k.name,
    fields: [{ name: 'overlap', label: 'The old one stays valid for', value: '24h', hint: 'Such as 24h; 0s ends it at once.' }],
    run: async (v) => secret((await call<{ secret: string }>('POST', `keys/${encodeURIComponent(k.name)}/rotate`, { overlap: v.overlap })).secret),
  });
}

function revoke(k: Key): void {
  openDialog({
    title: `Revoke ${k.name}`, button: 'Revoke it', danger: true, typed: k.name, text: 'Who uses it is refused from now on. It cannot be taken back.',
    run: async () => { await call('POST', `keys/${encodeURIComponent(k.name)}/revoke`, {}); },
  });
}

function block(t: Team): void {
  const blocked = t.spec.blocked === true;
  openDialog({
    title: blocked ? `Let ${t.name} in again` : `Block ${t.name}`, button: blocked ? 'Let it in' : 'Block it', danger: !blocked, ...(blocked ? {} : { typed: t.name }),
    text: blocked ? 'Its keys work again.' : 'Every request of its keys is refused until you let it in again.',
    run: async () => { await call('PATCH', `teams/${encodeURIComponent(t.name)}`, { blocked: blocked ? null : true }); },
  });
}

const ended = (k: Key): boolean => k.spec.expires !== undefined && Date.parse(k.spec.expires) <= Date.now();
const stateOf = (k: Key): string => (k.spec.revoked ? 'revoked' : ended(k) ? 'ended' : k.spec.disabled ? 'disabled' : 'valid');
// Only an admin may edit a key whose permissions go beyond what a team admin can grant.
const mayEdit = (k: KeySpec): boolean => (canOf(k) === 'prompts' || k.see_amounts || k.byok === 'allow' || k.oidc_group ? mayChange() : mayManage(k.team ?? ''));

const KEYS: Column<Key>[] = [
  { name: 'name', label: 'Key', value: (k) => k.name },
  { name: 'state', label: 'State', value: stateOf, view: (k) => badge(stateOf(k), stateOf(k) === 'valid' ? 'good' : 'plain') },
  { name: 'user', label: 'User', value: (k) => k.spec.user ?? (k.spec.oidc_group ? `group ${k.spec.oidc_group}` : '–') },
  { name: 'can', label: 'May', value: (k) => CAN.find(([right]) => right === canOf(k.spec))?.[1] ?? '' },
  { name: 'models', label: 'Models', value: (k) => (k.spec.models ?? ['all']).join(', ') },
  { name: 'expires', label: 'Ends', value: (k) => k.spec.expires ?? '~', view: (k) => (k.spec.expires ? when(k.spec.expires) : 'never') },
];

const actions = (k: Key): Children => (k.spec.revoked ? null : [
  mayEdit(k.spec) ? [button('Rights', () => changeRights(k), `of ${k.name}`), button('New secret', () => rotate(k), `for ${k.name}`)] : null,
  button('Revoke', () => revoke(k), k.name),
]);

export const Teams: Closure = () => {
  const teams = new Live<Paged<Team>>();
  const keys = new Live<Paged<Key>>();
  return {
    view: () => {
      teams.want('teams');
      keys.want('keys');
      return [
        mayChange() ? m('div.line', button('Make a team', makeTeam)) : null,
        teams.show(({ items }) => keys.show((all) => {
          const held = new Map<string, number>();
          for (const k of all.items) if (stateOf(k) === 'valid') held.set(k.spec.team ?? '', (held.get(k.spec.team ?? '') ?? 0) + 1);
          const columns: Column<Team>[] = [
            { name: 'name', label: 'Team', value: (t) => t.name, view: (t) => m('a', { href: link(['teams', t.name]) }, t.name) },
            { name: 'org', label: 'Organisation', value: (t) => t.spec.org ?? '–' },
            { name: 'keys', label: 'Valid keys', number: true, value: (t) => held.get(t.name) ?? 0, view: (t) => count(held.get(t.name) ?? 0) },
            { name: 'state', label: 'State', value: (t) => (t.spec.blocked ? 'blocked' : 'open'), view: (t) => badge(t.spec.blocked ? 'blocked' : 'open', t.spec.blocked ? 'bad' : 'good') },
          ];
          return m(Table, { id: 'teams', what: 'teams', columns, rows: items, filtered: true, sort: 'name', empty: 'No team yet. Make one: it has keys, and budgets hold for it.' });
        })),
      ];
    },
  };
};

export const TeamOne: Closure = () => {
  const team = new Live<Team>();
  const keys = new Live<Paged<Key>>();
  return {
    view: () => {
      const name = place().path[1] ?? '';
      team.want(`teams/${encodeURIComponent(name)}`);
      return team.show((t) => [
        panel('Team', facts([
          ['Organisation', t.spec.org ?? '–'],
          ['State', badge(t.spec.blocked ? 'blocked' : 'open', t.spec.blocked ? 'bad' : 'good')],
          ['Who may answer it', (t.spec.require_targets ?? []).join(', ') || 'all'],
          ['Usage', /[,=]/.test(name) ? '–' : m('a', { href: link(['usage'], { by: 'key,model', only: `team=${name}` }) }, 'by key and model')],
        ]), mayManage(name) ? m('div.buttons', button('Make a key', () => makeKey(name)), mayChange() ? button(t.spec.blocked ? 'Let it in again' : 'Block it', () => block(t)) : null) : null),
        panel('Keys', keys.want('keys').show(({ items }) => m(Table, {
          id: 'keys', what: 'keys', columns: KEYS, rows: items.filter((k) => k.spec.team === name), filtered: true, sort: 'name', empty: 'No key yet: nobody can send requests for this team.',
          ...(mayManage(name) || mayOperate() ? { actions } : {}),
        }))),
      ]);
    },
  };
};
