import star from 'icons/star.svg';
import { Badge, Empty, Time } from '../../../design';
import { ScoreMenu } from '../../evaluation';
import { scoreValue } from '../badges';
import { Row } from '../types';

export function Scores({ scores }: { scores: Row[] }): JSX.Element {
  if (scores.length === 0) {
    return <Empty icon={star} title="No scores">Scores come from evaluators, reviewers and your application.</Empty>;
  }
  return (
    <ul className="entries" aria-label="Scores">
      {scores.map((score) => (
        <li key={score.id}>
          <div className="row nowrap">
            <strong className="truncate">{score.name}</strong>
            {score.code === 'error' ? <Badge tone="bad">Failed</Badge>
              : <Badge tone="accent">{scoreValue(score)}</Badge>}
            <span className="grow" />
            {score.author && <span className="muted truncate"><bdi>{score.author}</bdi></span>}
            <span className="muted"><Time at={score.at_us / 1000} /></span>
            <ScoreMenu score={score} />
          </div>
          {score.why && <p className="error-text muted">{score.why}</p>}
        </li>
      ))}
    </ul>
  );
}
