// The menu that changes a server's membership.
import { call } from '../../../api';
import { Menu, openDialog } from '../../../design';
import { Node, Status } from './regions';

export function NodeActions({ cluster, node: { name, role } }: { cluster: Status; node: Node }): JSX.Element {
  const change = (verb: string, title: string, text: string) => (): void => openDialog({
    title, text, button: title, run: () => call('POST', `cluster/${verb}`, { name }),
    ...verb === 'remove' && { danger: true, confirmWith: name },
  });
  const isVoter = role === 'voter';
  return (
    <Menu label={`Actions for ${name}`} items={[
      isVoter && name !== cluster.leader && {
        label: 'Make leader',
        run: change('transfer', `Transfer leadership to ${name}`,
          `${cluster.leader} steps down. Requests are not interrupted.`),
      },
      isVoter
        ? {
          label: 'Demote',
          run: change('demote', `Make ${name} a standby`, 'A standby serves requests but does not vote.'),
        }
        : { label: 'Promote', run: change('promote', `Make ${name} a voter`, 'A voter counts towards the quorum.') },
      {
        label: 'Drain and remove',
        danger: true,
        run: change('remove', `Remove ${name}`,
          'A running node finishes its requests, returns its leases and stops. To rejoin, it has to be added again.'),
      },
    ]} />
  );
}
