import plus from 'icons/plus-lg.svg';
import close from 'icons/x-lg.svg';
import { useState } from 'react';
import { Button, Field, Form, Input, Popover } from '../../design';
import { setParams } from '../../lib';
import { DIMENSIONS, Grouping, MOST_DIMENSIONS, titleOf } from './grouping';

const groupBy = (by: string[]): void => setParams({ by: by.join(','), sort: '', page: '' }, { push: true });

function TagForm({ onAdd }: { onAdd(dimension: string): void }): JSX.Element {
  const [name, setName] = useState('');
  const submit = async (): Promise<void> => {
    if (!/^[^,=]+$/.test(name.trim())) throw new Error('Enter the name of one tag, without commas or equals signs.');
    onAdd(`tag.${name.trim()}`);
  };
  return (
    <div className="usage-tag-form">
      <Form button="Add" onSubmit={submit}>
        <Field label="Tag name" hint="A key of the x-quorate-metadata header.">
          <Input autoFocus required value={name} onChange={setName} />
        </Field>
      </Form>
    </div>
  );
}

export function GroupingBar({ by, only }: Grouping): JSX.Element {
  const isFull = by.length >= MOST_DIMENSIONS;
  const toggle = (dimension: string): void => {
    if (!by.includes(dimension)) groupBy([...by, dimension]);
    else if (by.length > 1) groupBy(by.filter((other) => other !== dimension));
  };
  const remove = (condition: string): void =>
    setParams({ only: only.filter((other) => other !== condition).join(','), page: '' }, { push: true });
  return (
    <div className="stack tight">
      <div className="row usage-choices" role="group" aria-label="Group by">
        <span className="muted">Group by</span>
        {[...new Set([...DIMENSIONS, ...by])].map((dimension) => (
          <Button
            key={dimension}
            small
            aria-pressed={by.includes(dimension)}
            disabled={isFull && !by.includes(dimension)}
            onClick={() => toggle(dimension)}>
            {titleOf(dimension)}
          </Button>
        ))}
        <Popover
          label="Group by a tag"
          button={{ small: true, variant: 'ghost', icon: plus, disabled: isFull, children: 'Tag' }}>
          {(done) => (
            <TagForm
              onAdd={(dimension) => {
                done();
                groupBy([...by, dimension]);
              }}
            />
          )}
        </Popover>
      </div>
      {only.length > 0 && (
        <div className="row usage-choices" role="group" aria-label="Filters">
          <span className="muted">Only</span>
          {only.map((condition) => (
            <Button
              key={condition}
              small
              icon={close}
              label={`Remove the filter ${condition}`}
              onClick={() => remove(condition)}>
              <span className="truncate">{condition}</span>
            </Button>
          ))}
        </div>
      )}
    </div>
  );
}
