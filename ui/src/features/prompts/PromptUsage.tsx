// How each version of a prompt has performed.
import { Group, term, useGroups } from '../../api';
import { Column, Empty, Loaded, Money, Table, TimePicker } from '../../design';
import { count, duration, during, link, percent, usePeriod } from '../../lib';

const measure = (id: string, title: string, cell: (value: number) => JSX.Element | string): Column<Group> =>
  ({ id, title, numeric: true, width: 128, value: (g) => g[id] as number, cell: (g) => cell(g[id] as number) });

const MEASURES = [
  measure('count', 'Requests', count),
  measure('avg(error)', 'Error rate', percent),
  measure('p50(latency)', 'p50 latency', duration),
  measure('avg(output_tokens)', 'Mean tokens out', count),
  measure('avg(cost)', 'Mean cost', (value) => <Money value={value} />),
  measure('sum(cost)', 'Spend', (value) => <Money value={value} />),
];
const COLUMNS: Column<Group>[] = [
  { id: 'version', title: 'Version', value: (g) => Number(g.prompt_version), cell: (g) => `v${g.prompt_version}` },
  ...MEASURES,
];

export function PromptUsage({ name }: { name: string }): JSX.Element {
  const period = usePeriod('7d');
  const usage = useGroups({
    from: 'requests', ...during(period), filter: [term('prompt', name)],
    group: ['prompt_version'], measures: MEASURES.map(({ id }) => id),
  });
  const requests = (group: Group) =>
    link(['requests'], { ...period.params, filter: `${term('prompt', name)} prompt_version=${group.prompt_version}` });
  return (
    <>
      <div className="row"><TimePicker period={period} /></div>
      <Loaded of={usage}>
        {({ groups }) => (
          <Table label="Usage by version" columns={COLUMNS} rows={groups} rowKey={(g) => String(g.prompt_version)}
            defaultSort="-version" href={requests}
            empty={<Empty title="No request used this prompt in this period" />} />
        )}
      </Loaded>
    </>
  );
}
