// What will not work as the author of a resource expects, for the resource's own page or a change of it.
import { call, useApi, useRemote } from '../../api';
import { Notice, useIsSubmitting } from '../../design';
import { described } from './editor/context';
import { warningSentence } from './editor/help';
import { resourcePath } from './editor/requests';
import { replacementFor } from './gateway/Replacement';

export function Warning({ kind, text }: { kind: string; text: string }): JSX.Element {
  return <Notice tone="warn" action={kind === 'route' && replacementFor(text)}>{described(warningSentence(text))}</Notice>;
}

export function Warnings({ kind, name }: { kind: string; name: string }): JSX.Element {
  const { data } = useApi<{ warnings?: string[] }>(`${resourcePath(kind, name)}?warnings=true`, { every: 60_000 });
  return <>{data?.warnings?.map((text) => <Warning key={text} kind={kind} text={text} />)}</>;
}

// Previews the body of `POST apply` that `changeOf` returns, again whenever `id` changes.
export function BudgetWarnings({ id, changeOf }: { id: string; changeOf(): object | Promise<object> }): JSX.Element {
  const { data } = useRemote<{ warnings?: string[] }>(`budget warnings ${id}`,
    async (signal) => ({ data: await call('POST', 'apply?dry_run=true', await changeOf(), { signal }) }),
    { every: 0, isPaused: useIsSubmitting() });
  return <>{data?.warnings?.map((text) => <Warning key={text} kind="budget" text={text} />)}</>;
}
