// What a person's own requests paid for.
import { Card, Loaded } from '../../design';
import { during, Period } from '../../lib';
import { ABOUT_CHANGES, changeOf, Changes } from './Changes';
import { isDivided, useParts } from './parts';
import { ABOUT_PARTS, PartsTable } from './tables';

export function OwnParts({ period, filter }: { period: Period; filter: string }): JSX.Element {
  return (
    <Loaded of={useParts({ ...during(period), filter })}>{(report) => (
      <>
        {report.advice.length > 0 && (
          <Card title="What to change" description={ABOUT_CHANGES}><Changes changes={report.advice.map(changeOf)} /></Card>
        )}
        {isDivided(report) && <Card flush title="Cost by part" description={ABOUT_PARTS}><PartsTable of={report} /></Card>}
      </>
    )}</Loaded>
  );
}
