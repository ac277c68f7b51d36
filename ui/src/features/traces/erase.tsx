// Confirms and starts the erasure of a trace or a user.
import { apiPath, call } from '../../api';
import { Identifier, openDialog } from '../../design';
import { Trace } from './types';

export function eraseTrace({ id, team, spans }: Trace, onErased: () => void): void {
  // A request without a trace is listed as one, under its own ID.
  const subject = spans.some((span) => span.trace === id) ? { trace: id } : { span: id };
  openDialog({
    title: 'Erase trace',
    text: 'Its requests, spans, scores and media are removed from all nodes. This cannot be undone.',
    button: 'Erase trace',
    danger: true,
    confirmWith: 'erase',
    done: 'The trace was erased.',
    run: () => call('DELETE', apiPath(['requests'], { ...subject, team })).then(onErased),
  });
}

// Without a team, the user is erased in all teams.
export function eraseUser(user: string, team: string): void {
  openDialog({
    title: 'Erase user',
    text: `Their requests, traces, scores and media in ${team ? `the team ${team}` : 'all teams'} are removed from all `
      + 'nodes. Budgets, usage reports and dataset items stay. This cannot be undone.',
    button: 'Erase user',
    danger: true,
    confirmWith: user,
    run: async () => {
      const erased = await call<{ audit_names: string[] }>('DELETE', apiPath(['requests'], { user, team }));
      return (
        <>
          <p>The user was erased. The audit log names them only by this hash, so keep it as your receipt.</p>
          <Identifier text={erased.audit_names.join(' ')} label="receipt" />
        </>
      );
    },
  });
}
