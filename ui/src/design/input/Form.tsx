import { createContext, FormEvent, ReactNode, useContext, useState } from 'react';
import { messageOf } from '../../api';
import { Button } from '../Button';
import { Notice } from '../feedback';
import { FieldError, FieldErrorContext } from './fields';

export interface FormProps {
  button: string;
  danger?: boolean;
  disabled?: boolean;
  // A rejection is shown above the buttons, or at its field if it is a FieldError, and the form keeps its values.
  onSubmit(): Promise<unknown>;
  onCancel?(): void;
  children?: ReactNode;
}

const Submitting = createContext(false);

// A preview inside a form stops meanwhile, or it could reach the node after the change and conflict with it.
export const useIsSubmitting = (): boolean => useContext(Submitting);

export function Form({ button, danger, disabled, onSubmit, onCancel, children }: FormProps): JSX.Element {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<string | FieldError>('');
  const submit = (event: FormEvent): void => {
    event.preventDefault();
    event.stopPropagation();
    if (busy) return;
    setBusy(true);
    setError('');
    const form = event.currentTarget;
    const fail = (cause: unknown): void => {
      if (!(cause instanceof FieldError)) return setError(messageOf(cause));
      const label = Array.from(form.querySelectorAll('label')).find(({ textContent }) => textContent === cause.label);
      label?.closest('details')?.setAttribute('open', '');
      label?.control?.focus();
      return setError(label ? cause : `${cause.label}: ${cause.message}`);
    };
    new Promise((resolve) => { resolve(onSubmit()); }).catch(fail).finally(() => setBusy(false));
  };
  return (
    <form className="stack" onSubmit={submit}>
      <FieldErrorContext.Provider value={typeof error === 'string' ? undefined : error}>
        <Submitting.Provider value={busy}>{children}</Submitting.Provider>
      </FieldErrorContext.Provider>
      {typeof error === 'string' && error && <Notice tone="bad">{error}</Notice>}
      <div className="row form-buttons">
        {onCancel && <Button onClick={onCancel}>Cancel</Button>}
        <Button type="submit" variant={danger ? 'danger' : 'primary'} busy={busy} disabled={disabled}>{button}</Button>
      </div>
    </form>
  );
}
