// Opens the playground with what the URL names: a request, a span, prompt versions or models.
import { hasRole, Query, term, useItems, useList } from '../../api';
import { Button, Caveats, Empty, Loading, Page } from '../../design';
import { link, usePlace } from '../../lib';
import { findVersion, Prompt } from '../prompts/model';
import { useChargeableKeys } from '../prompts/pickers';
import { literalValues } from '../prompts/template';
import { Playground } from './Playground';
import { Recorded, replayOf } from './replay';
import { blankSetup, COLUMNS_MAX, newColumn, Setup, setupOf, setupSlot } from './state';

function recordQuery(params: URLSearchParams): Query | null {
  const [request, trace, span] = ['request', 'trace', 'span'].map((name) => params.get(name));
  if (request) return { from: 'requests', filter: [term('id', request)], with: ['content'], limit: 1 };
  if (!trace) return null;
  const which = span ? term('id', span) : 'type=generation';
  return { from: 'records', filter: [term('trace', trace), which], with: ['content'], limit: 1 };
}

function namedSetup(params: URLSearchParams, prompts: Prompt[]): Setup {
  const listed = (name: string) => (params.get(name) ?? '').split(',').filter(Boolean);
  const pinned = (reference: string): string => {
    const found = findVersion(prompts, reference);
    return found ? `${found.prompt.name}@${found.version}` : reference;
  };
  const columns = [
    ...listed('prompt').map((reference) => newColumn('', undefined, pinned(reference))),
    ...listed('model').map((model) => newColumn(model)),
  ].slice(0, COLUMNS_MAX);
  return columns.length > 0 ? { ...blankSetup(), columns } : blankSetup();
}

function recordSetup(record: Recorded): Setup {
  const { text, leftOut } = replayOf(record);
  return { ...setupOf(text), leftOut, key: record.key, variables: literalValues(text.messages ?? []) };
}

function NoContent({ isFound }: { isFound: boolean }): JSX.Element {
  const action = <Button href={link(['playground'])}>Open the playground without it</Button>;
  return isFound
    ? <Empty title="The input of this request is not available" action={action}>Its team may not record content.</Empty>
    : <Empty title="This request was not found" action={action}>It may have expired, or belong to another team.</Empty>;
}

export function Opener(): JSX.Element {
  const { query: params } = usePlace();
  const source = params.toString();
  const stored = setupSlot().read();
  const kept = source === '' || stored?.source === source ? stored : undefined;
  const query = kept ? null : recordQuery(params);
  const found = useItems<Recorded>(query, { every: 0 });
  const prompts = useList<Prompt>(hasRole('self') ? null : 'prompts');
  const keys = useChargeableKeys();

  const record = found.data?.items[0];
  const isLoading = !keys || (!prompts.data && !prompts.error && !hasRole('self')) || (query && !found.data);
  if (found.error) return <Page title="Playground"><Caveats of={found} /></Page>;
  if (isLoading) return <Page title="Playground"><Loading /></Page>;
  if (query && !record?.input) return <Page title="Playground"><NoContent isFound={record !== undefined} /></Page>;

  const opened = kept ?? (record ? recordSetup(record) : namedSetup(params, prompts.data ?? []));
  // The braces of an earlier recorded request are no values for other messages.
  const typed = stored?.variables.filter(([, value]) => !value.startsWith('{{')) ?? [];
  const variables = [...new Map([...typed, ...opened.variables])];
  const initial = kept ?? { ...opened, source, key: stored?.key || opened.key, variables };
  return <Playground key={source} initial={initial} prompts={prompts.data ?? []} keys={keys} />;
}
