import { link, navigate } from '../../lib';
import { DeleteButton, EditorButton } from '../resources';

export function EditButtons({ name }: { name: string }): JSX.Element {
  return (
    <>
      <EditorButton kind="budget" name={name} />
      <DeleteButton kind="budget" name={name} onDeleted={() => navigate(link(['budgets']))} />
    </>
  );
}
