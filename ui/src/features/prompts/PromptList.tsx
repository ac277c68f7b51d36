import icon from 'icons/chat-square-text.svg';
import plus from 'icons/plus-lg.svg';
import { useMemo } from 'react';
import { Group, mayDevelopAny, useGroups, useList } from '../../api';
import { Badge, Button, Caveats, Column, Empty, Loaded, Page, Table } from '../../design';
import { count, displayName, link, useParam } from '../../lib';
import { LabelBadge } from './labels';
import { latestVersion, Prompt } from './model';
import { resolvePrompt } from './names';
import { draftSlot } from './promptDraft';
import { PromptEditor } from './PromptEditor';

const labels = (prompt: Prompt) => Object.entries(prompt.spec.labels ?? {});

function columnsOf(prompts: Prompt[], usage?: Group[]): Column<Prompt>[] {
  const counts = new Map<string | undefined, number>();
  for (const group of usage ?? []) {
    const name = resolvePrompt(prompts, String(group.team), String(group.prompt))?.name;
    counts.set(name, (counts.get(name) ?? 0) + Number(group.count));
  }
  const requests = ({ name }: Prompt) => usage && (counts.get(name) ?? 0);
  return [
    {
      id: 'name', title: 'Prompt', value: displayName,
      cell: (p) => <>{displayName(p)} {draftSlot(p.name).read() && <Badge tone="warn">Draft</Badge>}</>,
    },
    { id: 'team', title: 'Team', width: 150, value: (p) => p.spec.team ?? 'shared' },
    {
      id: 'version', title: 'Latest', numeric: true, width: 84, value: latestVersion,
      cell: (p) => `v${latestVersion(p)}`,
    },
    {
      id: 'labels', title: 'Labels', value: (p) => labels(p).map(([label, to]) => `${label}: ${to}`).join(', '),
      cell: (p) => (labels(p).length === 0 ? null
        : labels(p).map(([label, to]) => <LabelBadge key={label} label={label} version={to} />)),
    },
    { id: 'model', title: 'Model', value: (p) => p.spec.model },
    { id: 'aliases', title: 'Aliases', value: (p) => p.spec.aliases?.filter((a) => a !== displayName(p)).join(', ') },
    { id: 'resource', title: 'Resource name', hidden: true, value: (p) => p.name },
    { id: 'tags', title: 'Tags', hidden: true, value: (p) => p.spec.tags?.join(', ') },
    {
      id: 'requests', title: 'Calls, 7 days', numeric: true, width: 140, value: requests,
      cell: (p) => count(requests(p)),
    },
  ];
}

function Prompts(): JSX.Element {
  const prompts = useList<Prompt>('prompts');
  const usage = useGroups(
    { from: 'records', since: '7d', filter: ['prompt=*'], group: ['team', 'prompt'], limit: 100_000 }, { every: 30_000 });
  const columns = useMemo(() => columnsOf(prompts.data ?? [], usage.data?.groups), [prompts.data, usage.data]);
  const create = mayDevelopAny() && (
    <Button variant="primary" icon={plus} href={link(['prompts'], { new: '1' })}>
      {draftSlot('').read() ? 'Continue draft' : 'New prompt'}
    </Button>
  );
  const empty = (
    <Empty icon={icon} title="No prompts yet">
      Keep prompts here with versions and labels. Applications request them by name, so you can change the text
      without redeploying.
    </Empty>
  );
  return (
    <Page title="Prompts" actions={create}>
      {usage.data && <Caveats of={usage} />}
      <Loaded of={prompts}>
        {(rows) => (
          <Table main label="Prompts" columns={columns} rows={rows} rowKey={(p) => p.name} defaultSort="name"
            href={(p) => link(['prompts', p.name])} empty={empty} />
        )}
      </Loaded>
    </Page>
  );
}

export const PromptList = (): JSX.Element => (useParam('new') && mayDevelopAny() ? <PromptEditor /> : <Prompts />);
