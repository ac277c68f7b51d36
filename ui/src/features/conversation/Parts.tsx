// The parts of one message: text, reasoning, files, and tool calls with their results.
import returnIcon from 'icons/arrow-return-right.svg';
import reasoningIcon from 'icons/lightbulb.svg';
import toolIcon from 'icons/wrench.svg';
import { useState } from 'react';
import { Badge, Button, classes, Icon } from '../../design';
import { plural } from '../../lib';
import { Fold } from './Fold';
import { JsonView } from './JsonView';
import { Markdown } from './Markdown';
import { Media } from './Media';
import { decode, isAbsent } from './read/json';
import { CallPart, Part, ResultPart } from './read/model';

const PARTS_AT_ONCE = 12;

function Result({ result, name }: { result: ResultPart; name?: string }): JSX.Element {
  return (
    <div className={classes('tool-result', result.failed && 'failed')}>
      <div className="tool-header">
        <Icon icon={returnIcon} />
        <span className="truncate">Result{name && <> of <span className="mono">{name}</span></>}</span>
        {result.failed && <Badge tone="bad">Failed</Badge>}
      </div>
      <div className="tool-body">
        {result.parts.length === 0 ? <span className="muted">Empty</span> : <Parts parts={result.parts} verbatim />}
      </div>
    </div>
  );
}

function Call({ call }: { call: CallPart }): JSX.Element {
  return (
    <div className="tool-call" role="group" aria-label={`Tool call ${call.name.slice(0, 200)}`}>
      <div className="tool-header">
        <Icon icon={toolIcon} />
        <strong className="mono truncate">{call.name.slice(0, 200)}</strong>
        <span className="mono truncate tool-id">{call.id.slice(0, 200)}</span>
      </div>
      {!isAbsent(call.args) && <div className="tool-body"><JsonView value={call.args} /></div>}
      {call.result && <Result result={call.result} />}
    </div>
  );
}

function PartView({ part, verbatim }: { part: Part; verbatim: boolean }): JSX.Element {
  switch (part.type) {
    case 'text':
      if (verbatim || decode(part.text) !== part.text) return <JsonView value={part.text} />;
      return <Markdown text={part.text} />;
    case 'reasoning':
      return (
        <Fold className="reasoning" open={part.text.length < 400}
          summary={<><Icon icon={reasoningIcon} /> Reasoning</>}>
          <Markdown text={part.text || 'The provider did not return its text.'} />
        </Fold>
      );
    case 'call': return <Call call={part} />;
    case 'result': return <div className="tool-call"><Result result={part} name={part.name.slice(0, 200)} /></div>;
    case 'media': return <div><Media part={part} /></div>;
    case 'data': return <JsonView value={part.value} />;
  }
}

// With `verbatim`, text is not Markdown: what a tool returns is usually a file or a program's output.
export function Parts({ parts, verbatim = false }: { parts: Part[]; verbatim?: boolean }): JSX.Element {
  const [shown, setShown] = useState(PARTS_AT_ONCE);
  return (
    <div className="message-parts">
      {parts.slice(0, shown).map((part, i) => <PartView key={i} part={part} verbatim={verbatim} />)}
      {parts.length > shown && (
        <Button small onClick={() => setShown(shown + 2 * PARTS_AT_ONCE)}>
          Show more ({plural(parts.length - shown, 'part')})
        </Button>
      )}
    </div>
  );
}
