import icon from 'icons/journal-text.svg';
import { apiPath, useApi } from '../../../api';
import { Badge, Button, Column, Diff, Empty, Facts, Loaded, Notice, Page, SidePanel, Table, Time,
  Tone } from '../../../design';
import { amount, count, linkHere, setParams, time, useParam } from '../../../lib';
import { wordsOf } from '../editor/schema';
import { isSame, isSpec, toYaml, Value } from '../editor/values';
import { inline, summary } from '../ResourceTable';

interface Change {
  no: number;
  at: string;
  who: string;
  what: string;
  kind: string;
  name: string;
  before?: Value;
  after?: Value;
  reason?: string;
  amount?: string;
  unit?: string;
  until?: string;
  address?: string;
  count?: number;
}

const PAGE = 2000;
const TONES: Record<string, Tone> = { create: 'good', delete: 'bad', revoke: 'bad' };

// Lists the values that differ, such as "labels.production: 1 → 2".
function differences(before: Value | undefined, after: Value | undefined, path: string[] = []): string[] {
  // The log has no secrets, but only says on the later side whether one has changed.
  const isSecret = before === undefined && path.length === 1;
  if (isSame(before, after) || (isSecret && after === 'unchanged')) return [];
  if (isSecret && (after === 'changed' || after === 'set')) return [`${path.join('.')}: ${after}`];
  if (isSpec(before) && isSpec(after)) {
    return Object.keys({ ...before, ...after }).flatMap((key) => differences(before[key], after[key], [...path, key]));
  }
  const text = (side?: Value): string => inline(side ?? 'not set');
  return [`${path.join('.')}: ${text(before)} → ${text(after)}`];
}

function describe(change: Change): string {
  if (change.amount !== undefined) {
    return amount(change.amount, change.unit ?? '') + (change.until ? ` until ${time(change.until)}` : '');
  }
  const [before = {}, after = {}] = [change.before, change.after].map((side) => (isSpec(side) ? side : {}));
  const isEdit = change.what === 'change' || (summary(before) !== '' && summary(after) !== '');
  return isEdit ? differences(before, after).join(', ') : summary(before) || summary(after);
}

const COLUMNS: Column<Change>[] = [
  { id: 'at', title: 'Time', width: 160, value: (c) => c.at, cell: (c) => <Time at={c.at} style="second" /> },
  {
    id: 'what', title: 'Action', width: 100, value: (c) => c.what,
    cell: (c) => <Badge state tone={TONES[c.what]}>{wordsOf(c.what)}</Badge>,
  },
  { id: 'name', title: 'Name', width: 150, phone: 'half', value: (c) => c.name },
  { id: 'kind', title: 'Kind', width: 100, value: (c) => wordsOf(c.kind) },
  { id: 'who', title: 'Actor', width: 124, phone: 'line', isWhole: true, value: (c) => c.who },
  { id: 'change', title: 'Change', minWidth: 200, value: describe },
  { id: 'reason', title: 'Reason', width: 110, phone: 'none', value: (c) => c.reason },
  { id: 'no', title: 'No.', numeric: true, width: 70, phone: 'none', value: (c) => c.no },
];

function ChangePanel({ change }: { change: Change }): JSX.Element {
  const text = (side?: Value): string => (isSpec(side) && Object.keys(side).length > 0 ? toYaml(side) : '');
  const [before, after] = [text(change.before), text(change.after)];
  return (
    <SidePanel title={`Entry ${change.no}`} onClose={() => setParams({ open: '' })}>
      <Facts items={[
        ['Time', <Time at={change.at} style="full" />],
        ['Actor', change.who],
        ['Address', change.address],
        ['Action', `${wordsOf(change.what)} ${wordsOf(change.kind)} ${change.name}`],
        change.amount !== undefined && ['Amount', describe(change)],
        change.count !== undefined && ['Count', count(change.count)],
        ['Reason', change.reason],
      ]} />
      {before + after !== '' && <Diff label="Changes" before={before} after={after} />}
    </SidePanel>
  );
}

function Entries({ rows, before }: { rows: Change[]; before: number }): JSX.Element {
  const openNo = useParam('open');
  const open = rows.find(({ no }) => String(no) === openNo);
  const first = rows[0]?.no ?? 1;
  const hasOlder = first > 1 && rows.length >= PAGE;
  const pages = (
    <>
      {before > 0 && <Button small href={linkHere({ before: '' })}>Newest</Button>}
      {hasOlder && <Button small href={linkHere({ before: String(first) })}>Older</Button>}
    </>
  );
  return (
    <>
      {(before > 0 || hasOlder) && (
        <Notice action={pages}>Searching and sorting cover the {count(rows.length)} entries on this page.</Notice>
      )}
      <Table main fill label="Changes" columns={COLUMNS} rows={rows} rowKey={(c) => String(c.no)} defaultSort="-no"
        href={(c) => linkHere({ open: String(c.no) })} selected={openNo}
        empty={<Empty icon={icon} title="No changes yet" />} />
      {open && <ChangePanel key={open.no} change={open} />}
    </>
  );
}

export function Audit(): JSX.Element {
  const before = Math.max(0, Math.floor(Number(useParam('before'))) || 0);
  const range = before > 0 ? { after: Math.max(0, before - 1 - PAGE) } : { newest: PAGE };
  const access = useParam('access') === 'true';
  const log = useApi<{ changes: Change[] }>(apiPath(['audit'], { ...range, limit: PAGE, access: String(access) }), { every: 15_000 });
  const description = (
    <>
      Every change through the admin API. <code>quoratectl audit verify</code> proves that none was altered.{' '}
      <a href={linkHere({ access: access ? '' : 'true', before: '' })}>{access ? 'Hide' : 'Show'} access and refusals</a>
    </>
  );
  return (
    <Page fill title="Audit log" description={description}>
      <Loaded of={log}>{({ changes }) => (
        <Entries before={before} rows={before > 0 ? changes.filter(({ no }) => no < before) : changes} />
      )}</Loaded>
    </Page>
  );
}
