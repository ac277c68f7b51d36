// Shows any JSON value as an outline. Texts keep their line breaks, and JSON inside them is unpacked.
import { useMemo, useState } from 'react';
import { Button } from '../../design';
import { count, plural } from '../../lib';
import { Fold } from './Fold';
import { Media } from './Media';
import { decode } from './read/json';
import { readText } from './read/media';

// About this many values are expanded at first, however large the whole is.
const BUDGET = 150;
const TEXT_AT_ONCE = 1000;

const isContainer = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && Object.keys(value).length > 0;

function Text({ text }: { text: string }): JSX.Element {
  const [shown, setShown] = useState(TEXT_AT_ONCE);
  const [first] = /^(data:|@@@)/.test(text) ? readText(text) : [];
  if (first?.type === 'media' && (first.base64 !== undefined || text.endsWith('@@@'))) return <Media part={first} />;
  return (
    <span className="json-text">
      {text === '' ? '""' : text.slice(0, shown)}
      {text.length > shown && (
        <Button small onClick={() => setShown(shown + 30_000)}>
          Show more ({count(text.length - shown)} characters)
        </Button>
      )}
    </span>
  );
}

const Scalar = ({ value }: { value: unknown }): JSX.Element =>
  (typeof value === 'string' ? <Text text={value} /> : <span className="json-literal">{JSON.stringify(value)}</span>);

function Branch({ name, value, budget }: { name: string; value: object; budget: number }): JSX.Element {
  const size = Object.keys(value).length;
  const summary = (
    <>
      <span className="json-key">{name}</span>{' '}
      <span className="muted">{plural(size, Array.isArray(value) ? 'item' : 'field')}</span>
    </>
  );
  return <Fold summary={summary} open={size <= budget}><Members value={value} budget={budget} /></Fold>;
}

function Members({ value, budget }: { value: object; budget: number }): JSX.Element {
  const [shown, setShown] = useState(100);
  const keys = useMemo(() => Object.keys(value), [value]);
  const entries = useMemo(() => keys.slice(0, shown)
    .map((key) => [key.slice(0, 200), decode((value as Record<string, unknown>)[key])] as const), [value, keys, shown]);
  const share = (budget - entries.length - 10) / entries.filter(([, member]) => isContainer(member)).length;
  return (
    <div className="json-members">
      {entries.map(([key, member], i) => (isContainer(member)
        ? <Branch key={i} name={key} value={member} budget={share} />
        : <div key={i}><span className="json-key">{key}</span> <Scalar value={member} /></div>))}
      {keys.length > shown && (
        <Button small onClick={() => setShown(shown + 300)}>Show more ({plural(keys.length - shown, 'value')})</Button>
      )}
    </div>
  );
}

export function JsonView({ value }: { value: unknown }): JSX.Element {
  const decoded = useMemo(() => decode(value), [value]);
  return (
    <div className="json">
      {isContainer(decoded) ? <Members value={decoded} budget={BUDGET} /> : <Scalar value={decoded} />}
    </div>
  );
}
