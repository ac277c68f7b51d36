// Text that is shown exactly as it is.
import { diffLines } from 'diff';
import { useMemo, useState } from 'react';
import { count, plural } from '../lib';
import { Button, CopyButton } from './Button';
import { changedWords, Piece } from './changedWords';
import { classes } from './classes';

// Laying out megabytes of text would freeze the tab.
const CHARACTERS_AT_ONCE = 20_000;

export function Code({ text, label, wrap = true }: { text: string; label: string; wrap?: boolean }): JSX.Element {
  const [shown, setShown] = useState(CHARACTERS_AT_ONCE);
  return (
    <div className={classes('code', wrap && 'wrap')}>
      <pre tabIndex={0} role="group" aria-label={label}>{text.slice(0, shown)}</pre>
      <CopyButton text={text} label={`Copy ${label}`} />
      {text.length > shown && (
        <Button small onClick={() => setShown(shown * 4)}>Show more ({count(text.length - shown)} characters)</Button>
      )}
    </div>
  );
}

// An identifier with a copy button.
export function Identifier({ text, label = 'ID' }: { text: string; label?: string }): JSX.Element {
  return (
    <span className="identifier">
      <span className="mono truncate" title={text}>{text}</span>
      <CopyButton text={text} label={`Copy ${label}`} />
    </span>
  );
}

const CONTEXT_LINES = 3;
// Comparing takes quadratic time in the worst case, so longer texts are shown as replaced.
const MOST_COMPARED_LINES = 3000;
const MOST_MARKED_LINES = 50;

interface DiffLine { kind: 'added' | 'removed' | 'same' | 'skipped'; text: string; pieces?: Piece[] }

function compare(before: string, after: string): DiffLine[] {
  const [a = '', b = ''] = [before, after].map((text) => (text === '' || text.endsWith('\n') ? text : `${text}\n`));
  const parts = (a + b).split('\n').length > MOST_COMPARED_LINES && a !== b
    ? [{ value: a, added: false, removed: true }, { value: b, added: true, removed: false }]
    : diffLines(a, b);
  return parts.flatMap(({ value, added, removed }): DiffLine[] => {
    const kind = added ? 'added' : removed ? 'removed' : 'same';
    const lines = value.split('\n').slice(0, -1).map((text): DiffLine => ({ kind, text }));
    const skipped = lines.length - 2 * CONTEXT_LINES;
    if (kind === 'same' && skipped > 2) {
      lines.splice(CONTEXT_LINES, skipped, { kind: 'skipped', text: plural(skipped, 'unchanged line') });
    }
    return lines;
  });
}

// Pairs each removed line with the added line at the same place in the block that replaces it.
function markWords(lines: DiffLine[]): DiffLine[] {
  let removed: DiffLine[] = [];
  let pairs = 0;
  lines.forEach((line, i) => {
    if (line.kind === 'removed') {
      if (lines[i - 1]?.kind !== 'removed') removed = [];
      removed.push(line);
    } else if (line.kind !== 'added') {
      removed = [];
    } else if (pairs < MOST_MARKED_LINES) {
      const old = removed.shift();
      if (!old) return;
      pairs++;
      [old.pieces, line.pieces] = changedWords(old.text, line.text) ?? [];
    }
  });
  return lines;
}

export function Diff({ before, after, label }: { before: string; after: string; label: string }): JSX.Element {
  const lines = useMemo(() => markWords(compare(before, after)), [before, after]);
  return (
    <pre className="diff" tabIndex={0} role="group" aria-label={label}>
      {lines.map(({ kind, text, pieces }, i) => {
        const words = pieces?.map((piece, at) => (piece.changed ? <mark key={at}>{piece.text}</mark> : piece.text));
        if (kind === 'added') return <ins key={i}>+ {words ?? text}</ins>;
        if (kind === 'removed') return <del key={i}>- {words ?? text}</del>;
        return <span key={i} className={kind}>{'  '}{text}</span>;
      })}
    </pre>
  );
}
