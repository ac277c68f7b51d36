// The column chooser and the CSV export, which all tables share.
import download from 'icons/download.svg';
import columnsIcon from 'icons/layout-three-columns.svg';
import { useMemo, useState } from 'react';
import { readPreference, saveCsv, writePreference } from '../../lib';
import { Button } from '../Button';
import { Checkbox } from '../input/fields';
import { Popover } from '../overlay/Popover';
import { Column } from './columns';

// Returns the visible columns and the button that chooses them. The choice is remembered for each table label.
export function useColumnChoice<Row>(label: string, all: Column<Row>[]): [Column<Row>[], JSX.Element] {
  const preference = `columns.${label}`;
  // These columns differ from their default, so columns that a later version adds start with theirs.
  const [toggled, setToggled] = useState(() => readPreference(preference)?.split(',') ?? []);
  const visible = useMemo(
    () => all.filter((column, i) => i === 0 || Boolean(column.hidden) === toggled.includes(column.id)), [all, toggled]);
  const toggle = (id: string): void => {
    const next = toggled.includes(id) ? toggled.filter((other) => other !== id) : [...toggled, id];
    setToggled(next);
    writePreference(preference, next.join(','));
  };
  const chooser = (
    <Popover label="Columns" button={{ icon: columnsIcon, label: 'Choose columns', variant: 'ghost' }}>
      {() => all.slice(1).filter((column) => column.value).map((column) => (
        <Checkbox key={column.id} checked={visible.includes(column)} onChange={() => toggle(column.id)}>
          {column.title}
        </Checkbox>
      ))}
    </Popover>
  );
  return [visible, chooser];
}

export function exportRows<Row>(label: string, columns: Column<Row>[], rows: Row[]): void {
  const exported = columns.filter((column) => column.value);
  const lines = rows.map((row) => exported.map((column) => column.value?.(row)));
  const name = `${label.toLowerCase().replace(/\W+/g, '-')}.csv`;
  saveCsv(name, [exported.map((column) => column.exportTitle ?? column.title), ...lines]);
}

export function ExportButton({ onClick, disabled }: { onClick(): unknown; disabled: boolean }): JSX.Element {
  return <Button variant="ghost" icon={download} label="Export CSV" onClick={onClick} disabled={disabled} />;
}
