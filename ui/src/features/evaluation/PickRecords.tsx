// A dialog that adds the newest records that match a filter to something.
import { useState } from 'react';
import { collect, messageOf, Query, refreshAll, term, useItems } from '../../api';
import { Caveats, Dialog, Field, Form, Input, Select, toast, useSettled } from '../../design';
import { ageLabel, AGES, count, plural } from '../../lib';

const MOST = 500;
const AT_ONCE = 4;

export interface Picked { id: string; trace?: string; input?: unknown; output?: unknown; cut?: boolean }

export interface PickRecordsProps {
  title: string;
  team: string;
  source: 'requests' | 'traces';
  withContent?: boolean;
  /** Returns false if it leaves the record out. */
  add(record: Picked): Promise<boolean>;
  whyLeftOut: string;
  onClose(): void;
}

async function addAll(records: Picked[], add: PickRecordsProps['add']): Promise<number> {
  let added = 0;
  for (let at = 0; at < records.length; at += AT_ONCE) {
    const results = await Promise.allSettled(records.slice(at, at + AT_ONCE).map(add));
    added += results.filter((result) => result.status === 'fulfilled' && result.value).length;
    for (const result of results) {
      if (result.status === 'rejected') throw new Error(`${messageOf(result.reason)} Added so far: ${added}.`);
    }
  }
  return added;
}

export function PickRecords(props: PickRecordsProps): JSX.Element {
  const { source, team, onClose } = props;
  const [filter, setFilter] = useState('error=false');
  const [since, setSince] = useState('7d');
  const [limit, setLimit] = useState('20');
  const queryOf = (text: string): Query => ({ from: source, since, filter: [term('team', team), text] });
  const matches = useItems({ ...queryOf(useSettled(filter, 400)), limit: 1, total: true }, { every: 0 });
  const submit = async (): Promise<void> => {
    const query: Query = { ...queryOf(filter), with: props.withContent ? ['content'] : undefined };
    const { items } = await collect<Picked>(query, Number(limit));
    if (items.length === 0) throw new Error(`No ${source} of the team ${team} match.`);
    const added = await addAll(items.reverse(), props.add).finally(refreshAll);
    const leftOut = added < items.length ? ` Left out ${count(items.length - added)}: ${props.whyLeftOut}` : '';
    toast(`Added ${plural(added, source.slice(0, -1))}.${leftOut}`, leftOut ? 'warn' : 'good');
    onClose();
  };
  return (
    <Dialog title={props.title} onClose={onClose}>
      <Form button="Add" onSubmit={submit} onCancel={onClose}>
        <Field label="Filter" hint={<>For example <code>{'model=gpt-4o* latency>2s'}</code></>}>
          <Input className="mono" value={filter} onChange={setFilter} />
        </Field>
        <Field label="Period">
          <Select options={AGES.map((value) => ({ value, label: ageLabel(value) }))} value={since}
            onChange={setSince} />
        </Field>
        <Field label="How many" hint={`The newest ones, ${MOST} at most.`}>
          <Input type="number" required min={1} max={MOST} value={limit} onChange={setLimit} />
        </Field>
        <p role="status" className="muted">Matching {source} of the team {team}: {count(matches.data?.total)}</p>
        <Caveats of={matches} />
      </Form>
    </Dialog>
  );
}
