import plus from 'icons/plus-lg.svg';
import { useState } from 'react';
import { apiPath, call, refreshAll } from '../../../api';
import { Button, Dialog, Field, Form, Input, Select } from '../../../design';
import { useOwnTeams } from '../../prompts/pickers';
import { Checklist } from '../Checklist';
import { patchMerged } from '../patchMerged';
import { describeValues, useConfigs } from '../scores/config';
import { ConfigDialog } from '../scores/ConfigDialog';
import { Queue } from './model';

export interface QueueDialogProps {
  /** The queue to change. Without it, one is created. */
  queue?: Queue;
  team?: string;
  onSaved?(queue: Queue): void;
  onClose(): void;
}

export function QueueDialog({ queue, team: fixed = queue?.team, onSaved, onClose }: QueueDialogProps): JSX.Element {
  const [base] = useState(queue);
  const teams = useOwnTeams();
  const [chosenTeam, setTeam] = useState(fixed);
  const team = chosenTeam ?? teams[0] ?? '';
  const [name, setName] = useState(queue?.name ?? '');
  const [description, setDescription] = useState(queue?.description ?? '');
  const [ids, setIds] = useState(queue?.score_config_ids ?? []);
  const [isCreating, setCreating] = useState(false);
  const options = (useConfigs().data ?? []).filter((c) => c.team === team && (!c.is_archived || ids.includes(c.id)))
    .map((c) => ({ value: c.id, label: <>{c.name} <span className="muted small">{describeValues(c)}</span></> }));
  const changeTeam = (to: string): void => {
    setTeam(to);
    setIds([]);
  };
  const save = async (): Promise<void> => {
    if (ids.length === 0) throw new Error('Choose at least one score.');
    const body = { name: name.trim(), description, score_config_ids: ids };
    const path = queue ? apiPath(['queues', queue.id]) : apiPath(['queues'], { team });
    const saved = base ? await patchMerged(path, 'this queue', base, body) : await call<Queue>('POST', path, body);
    refreshAll();
    onClose();
    onSaved?.(saved);
  };
  return (
    <Dialog title={queue ? `Edit ${queue.name}` : 'New review queue'} onClose={onClose}>
      <Form button={queue ? 'Save' : 'Create queue'} onSubmit={save} onCancel={onClose}>
        <Field label="Name"><Input required value={name} onChange={setName} /></Field>
        {!fixed && <Field label="Team"><Select required options={teams} value={team} onChange={changeTeam} /></Field>}
        <Field label="Instructions for reviewers"><Input value={description} onChange={setDescription} /></Field>
        <div className="stack tight">
          <Checklist label="Scores to give" options={options} chosen={ids} onChange={setIds} />
          <div className="row">
            <Button small icon={plus} disabled={!team} onClick={() => setCreating(true)}>New score config</Button>
          </div>
        </div>
      </Form>
      {isCreating && (
        <ConfigDialog team={team} onSaved={({ id }) => setIds([...ids, id])} onClose={() => setCreating(false)} />
      )}
    </Dialog>
  );
}
