// The list of one kind of resource, with its editor and, unless it has a detail screen, a panel for one row.
import { ReactNode, useMemo } from 'react';
import { Remote, Resource, useList } from '../../api';
import { Code, Column, Empty, Loaded, SidePanel, Table, Tone } from '../../design';
import { linkHere, setParams, useParam } from '../../lib';
import { DeleteButton, EditorButton, mayWrite } from './editor/buttons';
import { labelOf, pluralOf, useSchema, wordsOf } from './editor/schema';
import { isScalar, Spec, toYaml } from './editor/values';
import { StatusNotice, withStatus } from './Status';

export const nameColumn = <S, >(title: string): Column<Resource<S>> => ({ id: 'name', title, value: (r) => r.name });

// Describes an object in one line, such as "team: search, mode: hard".
// Writes a value on one line, without the quotes of JSON.
export function inline(value: unknown): string {
  if (isScalar(value)) return String(value);
  if (Array.isArray(value)) return `[${value.map(inline).join(', ')}]`;
  return `{${Object.entries(value as object).map(([name, member]) => `${name}: ${inline(member)}`).join(', ')}}`;
}

export function summary(spec: object | undefined): string {
  return Object.entries(spec ?? {}).map(([name, value]) => `${wordsOf(name)}: ${inline(value)}`).join(', ');
}

export function Definition({ resource: { kind, name, spec } }: { resource: Resource<unknown> }): JSX.Element {
  return <Code label="YAML" text={toYaml({ kind, name, spec: spec as Spec })} />;
}

export interface ResourceTableProps<S> {
  kind: string;
  columns?: Column<Resource<S>>[];
  icon?: string;
  // What the empty list says. By default it is the kind's description.
  about?: ReactNode;
  // The detail screen of a row.
  href?(resource: Resource<S>): string;
  // What the panel shows above the YAML.
  details?(resource: Resource<S>): ReactNode;
  tone?(resource: Resource<S>): Tone | undefined;
  defaultSort?: string;
  // Further rows, which are parts of other resources and link to those.
  parts?: (Resource<S> & { href: string })[];
}

function Rows<S>(props: ResourceTableProps<S> & { rows: Resource<S>[] }): JSX.Element {
  const { kind, columns: own, rows, icon, about, href, details, tone, defaultSort = 'name', parts } = props;
  const all = useMemo((): (Resource<S> & { href?: string })[] => [...rows, ...parts ?? []], [rows, parts]);
  const description = useSchema().data?.kinds.find(({ name }) => name === kind)?.description;
  const openName = useParam('open');
  const open = href ? undefined : rows.find(({ name }) => name === openName);
  const close = (): void => setParams({ open: '' });
  const columns = useMemo((): Column<Resource<S>>[] => [
    ...own ?? [
      { ...nameColumn<S>('Name'), width: 260 },
      { id: 'spec', title: 'Settings', value: (r) => summary(r.spec as object) },
    ],
    ...mayWrite(kind) ? [{
      id: 'actions', title: 'Actions', width: 88,
      cell: ({ name, read_only: isReadOnly }: Resource<S>) => !isReadOnly && (
        <>
          <EditorButton small kind={kind} name={name} />
          <DeleteButton small kind={kind} name={name} />
        </>
      ),
    }] : [],
  ], [own, kind]);
  return (
    <>
      <Table main label={`${labelOf(kind)}s`} columns={columns} rows={all} rowKey={(r) => r.name} tone={tone}
        defaultSort={defaultSort} href={href ?? ((r: (typeof all)[number]) => r.href ?? linkHere({ open: r.name }))} selected={open?.name}
        empty={<Empty icon={icon} title={`No ${wordsOf(kind)}s yet`}>{about ?? description}</Empty>} />
      {open && (
        <SidePanel key={open.name} title={open.name} onClose={close}
          actions={!open.read_only && (
            <>
              <EditorButton kind={kind} name={open.name} />
              <DeleteButton kind={kind} name={open.name} onDeleted={close} />
            </>
          )}>
          <StatusNotice of={open.status} />
          {details?.(open)}
          <Definition resource={open} />
        </SidePanel>
      )}
    </>
  );
}

export function ResourceTable<S>(props: ResourceTableProps<S>): JSX.Element {
  const list: Remote<Resource<S>[]> = useList(withStatus(props.kind, pluralOf(props.kind)), { every: 10_000 });
  return <Loaded of={list}>{(rows) => <Rows {...props} rows={rows} />}</Loaded>;
}
