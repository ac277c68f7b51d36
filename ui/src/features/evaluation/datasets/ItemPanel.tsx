// One item in full, with its response in each experiment that is compared.
import { useState } from 'react';
import { call, mayDevelop } from '../../../api';
import { Button, Card, Facts, Identifier, Notice, openDialog, SidePanel } from '../../../design';
import { link, setParams } from '../../../lib';
import { Conversation, Exchange, JsonView, toMessages } from '../../conversation';
import { RunScores } from './Comparison';
import { ItemForm } from './ItemForm';
import { Column, editItem, Item, itemPath, Run, titleOf } from './model';

const close = (): void => setParams({ item: '' });

function remove(dataset: string, id: string): void {
  openDialog({
    title: 'Delete this item',
    text: 'It no longer appears in comparisons, and new experiments skip it.',
    button: 'Delete',
    danger: true,
    done: 'The item is deleted.',
    run: () => call('DELETE', itemPath(dataset, id)).then(close),
  });
}

function RunCard(props: { title: string; team: string; run: Run; baseline?: Run | null }): JSX.Element {
  const { run, team } = props;
  return (
    <Card title={props.title}
      actions={run.trace && <Button small href={link(['traces', run.trace], { team })}>Trace</Button>}>
      {run.error && <Notice tone="bad">{run.error}</Notice>}
      {!run.error && <Conversation messages={toMessages(run.output, 'output')} />}
      <RunScores run={run} baseline={props.baseline} />
      <Facts items={run.scores.map(({ name, reason }) => [name, reason])} />
    </Card>
  );
}

/** An item without a dataset exists only in the spans of its runs, and cannot be changed. */
export function ItemPanel(props: { team: string; dataset?: string; item: Item; experiments: Column[] }): JSX.Element {
  const { team, dataset: name = '', item } = props;
  // The item as it was when the form opened.
  const [edited, setEdited] = useState<Item>();
  const actions = name !== '' && mayDevelop(team) && (
    <>
      <Button small onClick={() => setEdited(item)}>Edit</Button>
      <Button small onClick={() => remove(name, item.id)}>Delete</Button>
    </>
  );
  return (
    <SidePanel title="Item" status={<span className="short-id"><Identifier text={item.id} /></span>} actions={actions}
      onClose={close}>
      <Exchange input={item.input} output={undefined} team={team} />
      {item.expected !== null && (
        <section className="stack tight" aria-label="Expected output">
          <h3>Expected output</h3>
          <Conversation messages={toMessages(item.expected, 'output')} />
        </section>
      )}
      <Facts items={[
        ['Source', item.trace && <a href={link(['traces', item.trace], { team })}>View the trace</a>],
        item.metadata !== null && ['Metadata', <JsonView key="metadata" value={item.metadata} />],
      ]} />
      {props.experiments.map((experiment, i) => {
        const run = item.runs[i];
        return run && (
          <RunCard key={experiment.id} title={titleOf(experiment)} team={team} run={run} baseline={item.runs[0]} />
        );
      })}
      {edited && (
        <ItemForm title="Edit item" button="Save" item={edited} onClose={() => setEdited(undefined)}
          save={(content) => editItem(name, edited, content).then(() => 'The item is saved.')} />
      )}
    </SidePanel>
  );
}
