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

const secret = (text: string): Children => [m('p', 'Copy the secret now. It is shown only once.'), m(Secret, { text, label: 'Key secret' })];

function makeTeam(): void {
  openDialog({
    title: 'Create a team', button: 'Create',
    fields: [{ name: 'name', label: 'Name' }, { name: 'org', label: 'Organisation', hint: 'An existing organisation.', optional: true }],
    run: async (v) => {
      await call('PUT', `teams/${encodeURIComponent(v.name ?? '')}`, v.org ? { org: v.org } : {}, { 'if-match': '0' }).catch((e: Failure) => {
        throw e.status === 409 ? new Failure(e.status, e.code, `Team ${v.name} already exists.`) : e;
      });
      go(['teams', v.name ?? '']);
    },
  });
}

const CAN: [string, string][] = [['', 'call models'], ['read', 'call models, read records'], ['prompts', 'call models, read records, change prompts']];
const canOf = (k: KeySpec): string => ['prompts', 'read'].find((right) => k.can?.includes(right)) ?? '';

const rightsFields = (k: KeySpec): Field[] => [
  { name: 'models', label: 'Models', value: (k.models ?? []).join(', '), hint: 'Comma-separated, such as openai/*, smart. Leave empty to allow all models.', optional: true },
  { name: 'can', label: 'Access', type: 'select', value: canOf(k), options: mayChange() ? CAN : CAN.slice(0, 2) },
];

// Returns the permissions as a JSON merge patch, where null removes a field.
function rights(v: Values): { models: string[] | null; can: string[] | null } {
  const models = (v.models ?? '').split(',').map((x) => x.trim()).filter((x) => x !== '');
  return { models: models.length > 0 ? models : null, can: v.can ? [v.can] : null };
}

function changeRights(k: Key): void {
  openDialog({
    title: `Permissions of ${k.name}`, button: 'Save', fields: rightsFields(k.spec),
    run: async (v) => { await call('PATCH', `keys/${encodeURIComponent(k.name)}`, rights(v)); },
  });
}

function makeKey(team: string): void {
  openDialog({
    title: `Create a key for ${team}`, button: 'Create',
    fields: [
      { name: 'name', label: 'Name', hint: 'Not secret: it appears in logs and usage reports.', optional: true },
      { name: 'user', label: 'User', hint: 'An existing user to bind the key to.', optional: true },
      ...rightsFields({}),
      { name: 'expires', label: 'Expires after', hint: 'For example, 90d. Leave empty for no expiry.', optional: true },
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
    title: `Rotate the secret of ${k.name}`, button: 'Create', typed: k.name,
    fields: [{ name: 'overlap', label: 'Old secret stays valid for', value: '24h', hint: 'For example, 24h. Use 0s to invalidate it immediately.' }],
    run: async (v) => secret((await call<{ secret: string }>('POST', `keys/${encodeURIComponent(k.name)}/rotate`, { overlap: v.overlap })).secret),
  });
}

function revoke(k: Key): void {
  openDialog({
    title: `Revoke ${k.name}`, button: 'Revoke key', danger: true, typed: k.name, text: 'Requests with this key will be rejected. This cannot be undone.',
    run: async () => { await call('POST', `keys/${encodeURIComponent(k.name)}/revoke`, {}); },
  });
}

function block(t: Team): void {
  const blocked = t.spec.blocked === true;
  openDialog({
    title: blocked ? `Unblock ${t.name}` : `Block ${t.name}`, button: blocked ? 'Unblock' : 'Block', danger: !blocked, ...(blocked ? {} : { typed: t.name }),
    text: blocked ? 'The team’s keys will work again.' : 'All requests with the team’s keys are rejected until you unblock it.',
    run: async () => { await call('PATCH', `teams/${encodeURIComponent(t.name)}`, { blocked: blocked ? null : true }); },
  });
}

const ended = (k: Key): boolean => k.spec.expires !== undefined && Date.parse(k.spec.expires) <= Date.now();
const stateOf = (k: Key): string => (k.spec.revoked ? 'revoked' : ended(k) ? 'expired' : k.spec.disabled ? 'disabled' : 'valid');
// Only an admin may edit a key whose permissions go beyond what a team admin can grant.
const mayEdit = (k: KeySpec): boolean => (canOf(k) === 'prompts' || k.see_amounts || k.byok === 'allow' || k.oidc_group ? mayChange() : mayManage(k.team ?? ''));

const KEYS: Column<Key>[] = [
  { name: 'name', label: 'Key', value: (k) => k.name },
  { name: 'state', label: 'State', value: stateOf, view: (k) => badge(stateOf(k), stateOf(k) === 'valid' ? 'good' : 'plain') },
  { name: 'user', label: 'User', value: (k) => k.spec.user ?? (k.spec.oidc_group ? `group ${k.spec.oidc_group}` : '–') },
  { name: 'can', label: 'Access', value: (k) => CAN.find(([right]) => right === canOf(k.spec))?.[1] ?? '' },
  { name: 'models', label: 'Models', value: (k) => (k.spec.models ?? ['all']).join(', ') },
  { name: 'expires', label: 'Expires', value: (k) => k.spec.expires ?? '~', view: (k) => (k.spec.expires ? when(k.spec.expires) : 'never') },
];

const actions = (k: Key): Children => (k.spec.revoked ? null : [
  mayEdit(k.spec) ? [button('Permissions', () => changeRights(k), `of ${k.name}`), button('New secret', () => rotate(k), `for ${k.name}`)] : null,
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
        mayChange() ? m('div.line', button('Create a team', makeTeam)) : null,
        teams.show(({ items }) => keys.show((all) => {
          const held = new Map<string, number>();
          for (const k of all.items) if (stateOf(k) === 'valid') held.set(k.spec.team ?? '', (held.get(k.spec.team ?? '') ?? 0) + 1);
          const columns: Column<Team>[] = [
            { name: 'name', label: 'Team', value: (t) => t.name, view: (t) => m('a', { href: link(['teams', t.name]) }, t.name) },
            { name: 'org', label: 'Organisation', value: (t) => t.spec.org ?? '–' },
            { name: 'keys', label: 'Valid keys', number: true, value: (t) => held.get(t.name) ?? 0, view: (t) => count(held.get(t.name) ?? 0) },
            { name: 'state', label: 'State', value: (t) => (t.spec.blocked ? 'blocked' : 'active'), view: (t) => badge(t.spec.blocked ? 'blocked' : 'active', t.spec.blocked ? 'bad' : 'good') },
          ];
          return m(Table, { id: 'teams', what: 'teams', columns, rows: items, filtered: true, sort: 'name', empty: 'No teams yet. Create one to issue keys and set budgets.' });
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
          ['State', badge(t.spec.blocked ? 'blocked' : 'active', t.spec.blocked ? 'bad' : 'good')],
          ['Allowed targets', (t.spec.require_targets ?? []).join(', ') || 'all'],
          ['Usage', /[,=]/.test(name) ? '–' : m('a', { href: link(['usage'], { by: 'key,model', only: `team=${name}` }) }, 'by key and model')],
        ]), mayManage(name) ? m('div.buttons', button('Create a key', () => makeKey(name)), mayChange() ? button(t.spec.blocked ? 'Unblock' : 'Block', () => block(t)) : null) : null),
        panel('Keys', keys.want('keys').show(({ items }) => m(Table, {
          id: 'keys', what: 'keys', columns: KEYS, rows: items.filter((k) => k.spec.team === name), filtered: true, sort: 'name', empty: 'No keys yet. The team needs one to send requests.',
          ...(mayManage(name) || mayOperate() ? { actions } : {}),
        }))),
      ]);
    },
  };
};
