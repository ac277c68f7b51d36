import { FormEvent, ReactNode, useState } from 'react';
import { messageOf } from '../../api';
import { Button } from '../Button';
import { Notice } from '../feedback';

export interface FormProps {
  button: string;
  danger?: boolean;
  disabled?: boolean;
  // A rejection is shown above the buttons, and the form keeps its values.
  onSubmit(): Promise<unknown>;
  onCancel?(): void;
  children?: ReactNode;
}

export function Form({ button, danger, disabled, onSubmit, onCancel, children }: FormProps): JSX.Element {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState('');
  const submit = (event: FormEvent): void => {
    event.preventDefault();
    event.stopPropagation();
    if (busy) return;
    setBusy(true);
    setError('');
    onSubmit().catch((cause: unknown) => setError(messageOf(cause))).finally(() => setBusy(false));
  };
  return (
    <form className="stack" onSubmit={submit}>
      {children}
      {error && <Notice tone="bad">{error}</Notice>}
      <div className="row form-buttons">
        {onCancel && <Button onClick={onCancel}>Cancel</Button>}
        <Button type="submit" variant={danger ? 'danger' : 'primary'} busy={busy} disabled={disabled}>{button}</Button>
      </div>
    </form>
  );
}
