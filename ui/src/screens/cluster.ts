// The cluster screen: the members, the leader, and membership actions.
import m, { Closure } from 'mithril';
import { call, mayOperate } from '../api';
import { Live } from '../live';
import { openDialog } from '../parts/dialog';
import { badge, button, facts, panel } from '../parts/small';
import { Column, Table } from '../parts/table';
import { Cluster as Status, Member } from '../types';
import { count, duration, plural } from '../words';

function move(verb: string, n: Member, title: string, text: string, danger = false): void {
  openDialog({
    title, text, button: title, danger, ...(danger ? { typed: n.name } : {}),
    run: async () => { await call('POST', `cluster/${verb}`, { name: n.name }); },
  });
}

function actions(c: Status, n: Member): ReturnType<typeof button>[] {
  const about = n.name;
  return [
    ...(n.role === 'voter' && n.name !== c.leader ? [button('Make leader', () => move('transfer', n, `Transfer leadership to ${n.name}`, `${c.leader} steps down. Requests are not interrupted.`), about)] : []),
    ...(n.role === 'voter' ? [button('Demote', () => move('demote', n, `Make ${n.name} a standby`, 'A standby serves requests but does not vote.'), about)]
      : [button('Promote', () => move('promote', n, `Make ${n.name} a voter`, 'A voter counts towards the quorum.'), about)]),
    button('Drain and remove', () => move('remove', n, `Remove ${n.name}`, 'A running node finishes its requests, returns its credit and stops. It cannot rejoin until you add it again.', true), about),
  ];
}

const columns = (c: Status): Column<Member>[] => [
  { name: 'name', label: 'Node', value: (n) => n.name, view: (n) => [n.name, n.name === c.leader ? [' ', badge('leader', 'good')] : null] },
  { name: 'state', label: 'State', value: (n) => (n.connected ? 'connected' : 'unreachable'), view: (n) => [badge(n.connected ? 'connected' : 'unreachable', n.connected ? 'good' : 'bad'), n.fenced ? badge('fenced', 'bad') : null] },
  { name: 'role', label: 'Role', value: (n) => n.role },
  { name: 'region', label: 'Region', value: (n) => n.region ?? '–' },
  { name: 'gateway', label: 'Gateway', value: (n) => n.gateway ?? '–' },
  { name: 'version', label: 'Version', value: (n) => n.version ?? '–' },
  { name: 'behind', label: 'Lag', number: true, value: (n) => (n.match_index === null ? -1 : c.last_index - n.match_index), view: (n) => (n.name === c.leader ? '–' : n.match_index === null ? 'unknown' : plural(Math.max(0, c.last_index - n.match_index), 'entry', 'entries')) },
  { name: 'heard', label: 'Last contact', number: true, value: (n) => n.heard_ms, view: (n) => (n.heard_ms < 0 ? 'never' : `${duration(n.heard_ms)} ago`) },
];

export const Cluster: Closure = () => {
  const cluster = new Live<Status>(2000);
  return {
    view: () => cluster.want('cluster').show((c) => [
      c.warnings.map((w) => m('p.note.warn', w)),
      panel('Status', facts([
        ['Leader', c.leader || 'none'], ['Term', count(c.term)], ['This node', c.node],
        ['Commit index', count(c.commit_index)], ['Feature level', `${c.feature_level} of ${c.feature_level_known}`],
      ])),
      panel('Members', m(Table, {
        id: 'members', what: 'members', columns: columns(c), rows: c.members, sort: 'name', empty: 'This node has not discovered any members yet.',
        ...(mayOperate() && c.members.length > 1 ? { actions: (n: Member) => actions(c, n) } : {}),
      })),
    ]),
  };
};
