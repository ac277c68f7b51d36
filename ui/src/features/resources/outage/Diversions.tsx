// The requests that ended at another target than their first choice.
import { Group, term, useGroups } from '../../../api';
import { Badge, Card, Caveats, Column, Table } from '../../../design';
import { failureOf } from '../../../lib';
import { countColumn, narrow, queryOf, REFRESH, Selection } from './selection';

const FIELDS = ['diverted_from', 'diverted_reason', 'provider', 'model_served', 'error'];
const termsOf = (group: Group): string[] => FIELDS.map((field) => term(field, group[field] ?? ''));

export function Diversions({ of, description }: { of: Selection; description: string }): JSX.Element {
  const diverted = useGroups({ ...queryOf(of), group: FIELDS, sort: ['-count'] }, REFRESH);
  const columns: Column<Group>[] = [
    { id: 'from', title: 'First choice', value: (g) => String(g.diverted_from) },
    { id: 'reason', title: 'Reason', value: (g) => failureOf(String(g.diverted_reason ?? '')) },
    { id: 'to', title: 'Went to', value: (g) => [g.provider, g.model_served].join('/') },
    {
      id: 'outcome', title: 'Outcome', width: 120, value: (g) => String(g.error),
      cell: (g) => <Badge state tone={g.error ? 'bad' : 'good'}>{g.error ? 'failed' : 'served'}</Badge>,
    },
    countColumn('Requests', (group) => narrow(of, ...termsOf(group))),
  ];
  if (!diverted.data?.groups.length) return <Caveats of={{ error: diverted.error }} />;
  return (
    <Card flush title="Diverted requests" description={description}>
      <Caveats of={diverted} />
      <Table label="Diverted requests" columns={columns} rows={diverted.data.groups} rowKey={(g) => termsOf(g).join()} />
    </Card>
  );
}
