// Says why the shares of a weighted route differ from its weights.
import { Group, term } from '../../../api';
import { Card } from '../../../design';
import { percent } from '../../../lib';
import { Counted, narrow, Selection } from '../outage/selection';
import { firstChoice, isTarget, isWithinChance, servedBy, sumOf } from './shares';

export interface Weighted { pattern: string; terms: string[]; share: number }
interface Traffic { groups: Group[]; served: Selection }

const BY_CHANCE = 'The first choices match the present weights, within chance.';
const UNEXPLAINED = 'The first choices differ from the present weights by more than chance, and the records do not say why. '
  + 'Possible causes are earlier weights, regions, required labels, allowed models, prompts too long for a target, '
  + 'and failovers from before an upgrade.';

function TargetReasons({ target: { pattern, terms, share }, groups, served }: Traffic & { target: Weighted }): JSX.Element {
  const own = groups.filter((group) => isTarget(pattern, servedBy(group)));
  const chosen = groups.filter((group) => isTarget(pattern, firstChoice(group)));
  const [gained = 0, lost = 0] = [own, chosen].map((some) => sumOf(some.filter((group) => group.diverted_from)));
  const away = narrow(served, pattern.endsWith('*') ? `diverted_from=${pattern}` : term('diverted_from', pattern));
  return (
    <li>
      <strong>{pattern}</strong> has {percent(share)} of the weight, and served {percent(sumOf(own) / sumOf(groups))}.
      {gained + lost > 0 && ` It was the first choice for ${percent(sumOf(chosen) / sumOf(groups))}.`}
      {lost > 0 && <> It lost <Counted n={lost} of={away} /> to other targets.</>}
      {gained > 0 && <> It took over <Counted n={gained} of={narrow(served, ...terms, 'diverted_from=*')} />.</>}
    </li>
  );
}

export function ShareReasons({ targets, groups, served }: Traffic & { targets: Weighted[] }): JSX.Element | null {
  const total = sumOf(groups);
  const countOf = ({ pattern }: Weighted, read: (group: Group) => string): number =>
    sumOf(groups.filter((group) => isTarget(pattern, read(group))));
  if (!targets.some((target) => Math.abs(countOf(target, servedBy) / total - target.share) >= 0.01)) return null;
  const direct = groups.filter((group) => !group.diverted_from);
  const ways = [...new Set(direct.map((group) => String(group.chosen ?? '')))].filter((way) => way && way !== 'by weight');
  const isChance = targets.every((target) => isWithinChance(countOf(target, firstChoice), total, target.share));
  return (
    <Card title="Why shares differ from weights">
      <ul className="finding-list">
        {targets.map((target) => <TargetReasons key={target.pattern} target={target} groups={groups} served={served} />)}
        {ways.map((way) => (
          <li key={way}>
            For <Counted n={sumOf(direct.filter((group) => group.chosen === way))}
              of={narrow(served, term('chosen', way), 'not diverted_from=*')} />, the target was chosen {way}.
            {/^by (user|session|prompt)/.test(way) && ' The weights then divide users or conversations, not requests.'}
          </li>
        ))}
        {ways.length === 0 && <li className="muted">{isChance ? BY_CHANCE : UNEXPLAINED}</li>}
      </ul>
    </Card>
  );
}
