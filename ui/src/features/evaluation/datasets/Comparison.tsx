// Items, each with its response in the experiments that are compared. The first experiment is the baseline.
import down from 'icons/arrow-down.svg';
import up from 'icons/arrow-up.svg';
import { Badge, Icon } from '../../../design';
import { asText, decimal, duration, exactMoney, linkHere, NONE } from '../../../lib';
import { preview } from '../content';
import { ItemPage, Run, titleOf } from './model';

/** Whether more is better depends on the score, so a difference is marked but not judged. */
export function RunScores({ run, baseline }: { run: Run; baseline?: Run | null }): JSX.Element {
  return (
    <div className="row run-scores">
      {run.scores.map(({ name, value, reason }, i) => {
        const before = baseline?.scores.find((score) => score.name === name)?.value ?? value;
        const change = Number(value ?? NaN) - Number(before);
        return (
          <Badge key={i} tone={before === value ? 'neutral' : 'accent'} title={reason}>
            {Boolean(change) && <Icon icon={change > 0 ? up : down} />}
            {name}: {asText(value ?? NONE)}{change ? ` (${change > 0 ? '+' : ''}${decimal(change)})` : ''}
          </Badge>
        );
      })}
      <span className="muted small figure">{duration(run.ms * 1000)} · {exactMoney(run.cost_usd)}</span>
    </div>
  );
}

function RunCell({ run, baseline }: { run: Run | null; baseline?: Run | null }): JSX.Element {
  if (!run) return <span className="muted">Not run</span>;
  return (
    <div className="stack tight">
      <p className={run.error ? 'clamped text-bad' : 'clamped'}>{run.error || preview(run.output, 'output')}</p>
      <RunScores run={run} baseline={baseline} />
    </div>
  );
}

export function Comparison({ page, selected }: { page: ItemPage; selected: string }): JSX.Element {
  const { experiments, items } = page;
  return (
    <div className="comparison" tabIndex={0} role="group" aria-label="Items table">
      <table aria-label="Items" style={{ minWidth: 170 * (2 + experiments.length * 1.4) }}>
        <thead>
          <tr>
            <th scope="col">Input</th>
            <th scope="col">Expected</th>
            {experiments.map((experiment, i) => (
              <th key={experiment.id} scope="col">
                {titleOf(experiment)} {i === 0 && experiments.length > 1 && <Badge>baseline</Badge>}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {items.map((item) => (
            <tr key={item.id} aria-current={item.id === selected || undefined}>
              <th scope="row">
                <a className="clamped" href={linkHere({ item: item.id })}>{preview(item.input, 'input') || item.id}</a>
              </th>
              <td><p className="clamped muted">{preview(item.expected, 'output') || NONE}</p></td>
              {item.runs.map((run, i) => <td key={i}><RunCell run={run} baseline={item.runs[0]} /></td>)}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
