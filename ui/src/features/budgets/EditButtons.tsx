import { mayManage, Resource } from '../../api';
import { Button } from '../../design';
import { link, navigate } from '../../lib';
import { DeleteButton, EditorButton } from '../resources';
import { askForMore } from '../self';
import { BudgetSpec } from './status';

// A team admin cannot change a budget of the whole team, and asks an admin instead.
export function EditButtons({ budget }: { budget: Resource<BudgetSpec> }): JSX.Element | null {
  const { name, spec: { match, unit = 'usd', mode = 'hard', each, prepaid, of } } = budget;
  if (budget.read_only) {
    const mayAsk = typeof match?.team === 'string' && mayManage(match.team) && mode === 'hard' && !each && !prepaid;
    return mayAsk ? <Button variant="primary" onClick={() => askForMore({ name, unit })}>Ask for more</Button> : null;
  }
  return of ? null : (
    <>
      <EditorButton kind="budget" name={name} />
      <DeleteButton kind="budget" name={name} onDeleted={() => navigate(link(['budgets']))} />
    </>
  );
}
