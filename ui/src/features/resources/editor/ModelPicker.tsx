// Inputs that list the cluster's models while they have the focus. Whatever is typed counts too, such as a pattern.
import removeIcon from 'icons/x-lg.svg';
import { KeyboardEvent, useState } from 'react';
import { Button, Input, useCombobox } from '../../../design';
import { count } from '../../../lib';
import { useModelNames } from './pickers';

const MOST_LISTED = 100;

interface SearchProps {
  value: string;
  options: string[];
  placeholder: string;
  onChange(text: string): void;
  onChoose(option: string): void;
  // Handles Enter while no option is highlighted. Without it, Enter submits the form.
  onEnter?(): void;
}

function Search({ options, onChange, onChoose, onEnter, ...input }: SearchProps): JSX.Element {
  const [isOpen, setOpen] = useState(false);
  const words = input.value.toLowerCase().split(/[\s*]+/);
  const found = isOpen ? options.filter((option) => words.every((word) => option.toLowerCase().includes(word))) : [];
  const isComplete = found.length === 1 && found[0] === input.value;
  const listed = isComplete ? [] : found.slice(0, MOST_LISTED);
  const combobox = useCombobox(input.value, listed.map((label, i) => ({
    label,
    note: i === MOST_LISTED - 1 && found.length > MOST_LISTED ? `Type to search ${count(found.length - MOST_LISTED)} more` : undefined,
    choose: () => {
      setOpen(false);
      onChoose(label);
    },
  })));
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key === 'ArrowDown') setOpen(true);
    if (combobox.onKeyDown(event)) return;
    const isCommit = event.key === 'Enter' && onEnter !== undefined;
    if (!isCommit && !(event.key === 'Escape' && listed.length > 0)) return;
    event.preventDefault();
    setOpen(false);
    if (isCommit) onEnter();
  };
  return (
    <div className="model-search">
      <Input {...input} {...combobox.input} onKeyDown={onKeyDown} onClick={() => setOpen(true)} onBlur={() => setOpen(false)}
        onChange={(text) => { setOpen(true); onChange(text); }} />
      {combobox.list}
    </div>
  );
}

const hasProvider = (name: string): boolean => name.includes('/');

// One model, as PROVIDER/MODEL.
export function ModelPicker({ value, onChange }: { value: string; onChange(value: string): void }): JSX.Element {
  const models = useModelNames().filter(hasProvider);
  return <Search value={value} options={models} placeholder="Search, or type provider/model" onChange={onChange} onChoose={onChange} />;
}

export const modelsIn = (text: string): string[] => text.split(/[\s,]+/).filter(Boolean);

// An allowlist. Text that is still in the input is part of the value, or saving would allow more than the user sees.
export function ModelsPicker({ value, placeholder, onChange }:
{ value: string[]; placeholder: string; onChange(value: string[]): void }): JSX.Element {
  const names = useModelNames();
  const [text, setText] = useState('');
  const typed = modelsIn(text);
  const chosen = value.slice(0, Math.max(0, value.length - typed.length));
  const patterns = names.filter(hasProvider).map((name) => name.replace(/\/.*/, '/*'));
  const commit = (added: string[]): void => {
    setText('');
    onChange([...new Set([...chosen, ...added])]);
  };
  return (
    <>
      {chosen.length > 0 && (
        <ul className="chips">
          {chosen.map((name, i) => (
            <li key={i}>
              <span>{name}</span>
              <Button small variant="ghost" icon={removeIcon} label={`Remove ${name}`}
                onClick={({ currentTarget }) => {
                  currentTarget.closest('.field')?.querySelector('input')?.focus(); // This button is about to disappear.
                  onChange(value.filter((_, other) => other !== i));
                }} />
            </li>
          ))}
        </ul>
      )}
      <Search value={text} placeholder={chosen.length > 0 ? 'Add another' : placeholder}
        options={[...new Set([...names.filter((name) => !hasProvider(name)), ...patterns, ...names])].filter((name) => !chosen.includes(name))}
        onChange={(next) => { setText(next); onChange([...chosen, ...modelsIn(next)]); }}
        onChoose={(name) => commit([name])} onEnter={text === '' ? undefined : () => commit(typed)} />
    </>
  );
}
