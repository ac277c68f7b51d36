import { Checkbox, Choice } from '../../design';

export interface ChecklistProps {
  label: string;
  options: Choice<string>[];
  chosen: string[];
  most?: number;
  onChange(chosen: string[]): void;
}

export function Checklist({ label, options, chosen, most = Infinity, onChange }: ChecklistProps): JSX.Element {
  return (
    <fieldset className="plain-fieldset">
      <legend>{label}</legend>
      {options.map(({ value, label: text }) => (
        <Checkbox key={value} checked={chosen.includes(value)}
          disabled={chosen.length >= most && !chosen.includes(value)}
          onChange={(on) => onChange(on ? [...chosen, value] : chosen.filter((other) => other !== value))}>
          {text}
        </Checkbox>
      ))}
    </fieldset>
  );
}
