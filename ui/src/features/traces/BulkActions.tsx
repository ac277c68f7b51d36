// What can be done with the selected rows of a list.
import download from 'icons/download.svg';
import { useState } from 'react';
import { mayDevelop, Query, seesContent } from '../../api';
import { Column, exportRows, Menu, Select } from '../../design';
import { plural } from '../../lib';
import { AddManyToDataset, AddToQueue, ScoreButton } from '../evaluation';
import { Format, loadContent, saveContent } from './content';
import { subjectOf } from './record';
import { Row } from './types';

export interface BulkActionsProps<T> { label: string; query: Query; columns: Column<T>[]; rows: T[] }

export const hasContent = ({ from }: Query): boolean => seesContent() && from !== 'sessions' && from !== 'users';

function subjectIn(query: Query, row: Row): { trace?: string; span?: string; session?: string } {
  if (query.from === 'sessions') return { session: row.id };
  return query.from === 'traces' ? { trace: row.id } : subjectOf(row);
}

export function BulkActions<T extends Row>({ label, query, columns, rows }: BulkActionsProps<T>): JSX.Element {
  // Datasets, queues and score configs belong to one team.
  const rowsOf = (name?: string): T[] => rows.filter((row) => row.team === name);
  const teams = [...new Set(rows.map((row) => row.team))].filter((name) => name && mayDevelop(name))
    .sort((a, b) => rowsOf(b).length - rowsOf(a).length);
  const [chosen, setChosen] = useState('');
  const team = teams.includes(chosen) ? chosen : teams[0];
  const subjects = rowsOf(team).map((row) => subjectIn(query, row));
  const load = async () =>
    (await loadContent(query, rowsOf(team))).map((row) => ({ ...row, ...subjectIn(query, row) }));
  const save = (format: Format) => async () => saveContent(label, columns, await loadContent(query, rows), format);
  return (
    <>
      {team && subjects.length < rows.length && (
        <Select aria-label="Team whose rows are added or scored" value={team} onChange={setChosen}
          options={teams.map((name) =>
            ({ value: name, label: `Team ${name}: ${plural(rowsOf(name).length, 'row')}` }))} />
      )}
      {team && (
        <>
          {hasContent(query) && <AddManyToDataset team={team} count={subjects.length} load={load} />}
          <AddToQueue team={team} subjects={subjects} />
          <ScoreButton team={team} subjects={subjects} />
        </>
      )}
      <Menu label="Export the selection" button={{ icon: download, small: true, children: 'Export' }} items={[
        { label: 'CSV', run: () => exportRows(label, columns, rows) },
        hasContent(query) && { label: 'CSV with input and output', run: save('csv') },
        hasContent(query) && { label: 'JSON Lines with input and output', run: save('jsonl') },
      ]} />
    </>
  );
}
