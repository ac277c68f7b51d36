// The input and output of one call: as a conversation where they are one, and on request exactly as recorded.
import { useMemo, useState } from 'react';
import { Code, Segmented } from '../../design';
import { Conversation } from './Conversation';
import { Fold } from './Fold';
import { JsonView } from './JsonView';
import { MediaTeam } from './Media';
import { Parts } from './Parts';
import { readSide } from './read/exchange';
import { decode, isAbsent, stringify } from './read/json';
import { readText } from './read/media';
import { withStreamedCalls } from './read/stream';

const VIEWS = [{ value: 'formatted', label: 'Formatted' }, { value: 'raw', label: 'Raw' }];

interface SideProps { side: 'input' | 'output'; value: unknown; raw: unknown; metadata: unknown; verbatim: boolean }

function Formatted({ side, value, metadata, verbatim }: SideProps): JSX.Element {
  const { messages, rest } = useMemo(() => readSide(value, side, metadata), [value, side, metadata]);
  if (!messages) {
    const isText = typeof decode(value) === 'string';
    return (
      <div className="exchange-value">
        {isText ? <Parts parts={readText(String(value))} verbatim={verbatim} /> : <JsonView value={value} />}
      </div>
    );
  }
  const others = Object.keys(rest);
  return (
    <>
      <Conversation messages={messages} />
      {others.length > 0 && (
        <Fold className="exchange-rest" summary={`Other fields: ${others.slice(0, 6).join(', ').slice(0, 120)}`}>
          <div className="exchange-value"><JsonView value={rest} /></div>
        </Fold>
      )}
    </>
  );
}

function Side(props: SideProps): JSX.Element | null {
  const [view, setView] = useState('formatted');
  const title = props.side === 'input' ? 'Input' : 'Output';
  if (isAbsent(props.value)) return null;
  return (
    <section className="stack tight" aria-label={title}>
      <div className="row spread">
        <h3>{title}</h3>
        <Segmented label={`${title} view`} options={VIEWS} value={view} onChange={setView} />
      </div>
      {view === 'raw' ? <Code text={stringify(props.raw)} label={`raw ${props.side}`} /> : <Formatted {...props} />}
    </section>
  );
}

export interface ExchangeProps {
  input: unknown;
  output: unknown;
  // The span's metadata, in which some SDKs put messages.
  metadata?: unknown;
  // The team whose uploads the messages refer to.
  team?: string;
  // Plain text is shown as it is, and not as Markdown.
  verbatim?: boolean;
}

export function Exchange({ input, output, metadata, team = '', verbatim = false }: ExchangeProps): JSX.Element {
  const reply = useMemo(() => withStreamedCalls(output, input), [output, input]);
  return (
    <MediaTeam.Provider value={team}>
      <Side side="input" value={input} raw={input} metadata={metadata} verbatim={verbatim} />
      <Side side="output" value={reply} raw={output} metadata={metadata} verbatim={verbatim} />
    </MediaTeam.Provider>
  );
}
