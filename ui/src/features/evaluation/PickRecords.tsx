// A dialog that adds the newest records that match a filter to something.
import { useState } from 'react';
import { collect, Query, refreshAll, term, useItems } from '../../api';
import { Caveats, Dialog, Field, Form, Input, PartialResults, Segmented, Select, toast, useSettled } from '../../design';
import { ageLabel, AGES, count, sentence } from '../../lib';

const MOST = 500;
// The answers of an experiment or a judge must not become what the next one expects.
const OF_APPLICATIONS = 'not name=(internal,race)';

type Source = 'requests' | 'traces';

export interface Picked { id: string; trace?: string; input?: unknown; output?: unknown; cut?: boolean }

export interface Outcome { text: string; added: number }

export interface PickRecordsProps {
  title: string;
  team: string;
  /** Until the user chooses one, it is the first that has matches. */
  sources: [Source] | [Source, Source];
  withContent?: boolean;
  /** The records are newest first. */
  add(records: Picked[], source: Source): Promise<Outcome>;
  onClose(): void;
}

export function PickRecords(props: PickRecordsProps): JSX.Element {
  const { sources, team, onClose } = props;
  const [filter, setFilter] = useState('error=false');
  const [since, setSince] = useState('7d');
  const [limit, setLimit] = useState('20');
  const [chosen, setChosen] = useState<Source>();
  const queryOf = (from: Source, text: string): Query => ({ from, since, filter: [term('team', team), OF_APPLICATIONS, text] });
  const settled = useSettled(filter, 400);
  const useMatches = (from?: Source) =>
    useItems(from ? { ...queryOf(from, settled), limit: 1, total: true } : null, { every: 0 });
  const counts = [useMatches(sources[0]), useMatches(sources[1])];
  const source = chosen ?? sources.find((_, i) => counts[i]?.data?.total) ?? sources[0];
  const matches = counts[sources.indexOf(source)] ?? {};
  const submit = async (): Promise<void> => {
    const query: Query = { ...queryOf(source, filter), with: props.withContent ? ['content'] : undefined };
    const { items } = await collect<Picked>(query, Number(limit));
    if (items.length === 0) throw new Error(`No ${source} of the team ${team} match.`);
    const { text, added } = await props.add(items, source).finally(refreshAll);
    toast(text, added < items.length ? 'warn' : 'good');
    onClose();
  };
  return (
    <Dialog title={props.title} onClose={onClose}>
      <Form button="Add" onSubmit={submit} onCancel={onClose}>
        {sources.length > 1 && (
          <div className="row">
            <Segmented<Source> label="Source" value={source} onChange={setChosen}
              options={sources.map((value) => ({ value, label: sentence(value) }))} />
          </div>
        )}
        <Field label="Filter" hint={<>For example <code>{'score.thumbs=0 latency>2s'}</code></>}>
          <Input className="mono" value={filter} onChange={setFilter} />
        </Field>
        <Field label="Period">
          <Select options={AGES.map((value) => ({ value, label: ageLabel(value) }))} value={since}
            onChange={setSince} />
        </Field>
        <Field label="How many" hint={`The newest ones, ${MOST} at most, without the calls of experiments, judges and the playground.`}>
          <Input type="number" required min={1} max={MOST} value={limit} onChange={setLimit} />
        </Field>
        <p role="status" className="muted">Matching {source} of the team {team}: {count(matches.data?.total)}</p>
        <Caveats of={matches} />
        <PartialResults />
      </Form>
    </Dialog>
  );
}
