// What a model returned, and what the gateway recorded for it.
import { ReactNode, useDeferredValue } from 'react';
import { Badge, classes, Code, Notice } from '../../design';
import { count, duration, exactMoney, link, NONE } from '../../lib';
import { Markdown } from '../conversation';
import { Figures, Output } from './stream';

export interface Ranks { isCheapest: boolean; isFastest: boolean }

function FigureList({ figures: f, ranks }: { figures?: Figures; ranks: Ranks }): JSX.Element {
  const items: [string, string | undefined, boolean?][] = [
    ['Cost', f && (f.unpriced ? 'Unknown' : exactMoney(f.cost_usd)), ranks.isCheapest],
    ['Tokens in / out', f && `${count(f.input_tokens)} / ${count(f.output_tokens)}`],
    // The total is recorded in whole milliseconds, so it can be less than the time to the first token.
    ['Latency', f && duration(Math.max(f.total_us, f.first_byte_us)), ranks.isFastest],
    ['First token', f && duration(f.first_byte_us)],
  ];
  return (
    <div className="play-figures">
      {items.map(([label, value, isBest]) => (
        <div key={label} role="group" aria-label={label}>
          <span className="muted small">{label}{isBest && ' · lowest'}</span>
          <strong className={classes('figure', isBest && 'text-good')}>{value ?? NONE}</strong>
        </div>
      ))}
    </div>
  );
}

function prettyArguments(text: string): string {
  try {
    return JSON.stringify(JSON.parse(text), null, 2);
  } catch {
    return text; // They are still arriving.
  }
}

function Body({ output }: { output: Output }): JSX.Element {
  const text = useDeferredValue(output.text);
  return (
    <>
      {output.reasoning && (
        <details open={!output.text}>
          <summary className="muted">Reasoning</summary>
          <p className="template muted">{output.reasoning}</p>
        </details>
      )}
      {text && <Markdown text={text} />}
      {output.toolCalls.map((call, i) => (
        <div key={i} className="stack tight">
          <span>Calls <code>{call.name}</code></span>
          <Code label={`arguments of ${call.name}`} text={prettyArguments(call.arguments)} />
        </div>
      ))}
      {output.state === 'running' && <span className="spinner muted" />}
      {output.error && <Notice tone="bad">{output.error}</Notice>}
      {output.state === 'stopped' && (
        <Notice tone="neutral">The key is charged for what the provider generated, which may be more than this.</Notice>
      )}
      {output.finishReason === 'length' && <Notice tone="warn">The response reached the token limit.</Notice>}
      {output.ignored && <Notice tone="warn">This model’s API has no equivalent of {output.ignored}.</Notice>}
    </>
  );
}

const STATES = { running: 'Running', done: 'Done', stopped: 'Stopped', failed: 'Failed' };
const TONES = { running: 'accent', done: 'good', stopped: 'warn', failed: 'bad' } as const;

export function OutputView(props: { output?: Output; ranks: Ranks; children?: ReactNode }): JSX.Element {
  const { output } = props;
  const figures = output?.figures;
  const served = figures?.provider ? `${figures.provider}/${figures.model}` : 'Request';
  return (
    <>
      <FigureList figures={figures} ranks={props.ranks} />
      <div className="play-output" role="group" aria-label="Response" aria-busy={output?.state === 'running'}>
        {output && <Body output={output} />}
        {!output && (
          <p className="muted">
            Press Run<span className="play-shortcut">, or <kbd>Ctrl</kbd> <kbd>Enter</kbd></span>. The response
            appears here.
          </p>
        )}
      </div>
      <footer className="row nowrap play-footer">
        <span role="status">{output && <Badge tone={TONES[output.state]}>{STATES[output.state]}</Badge>}</span>
        <span className="grow truncate small">
          {output?.state !== 'running' && output?.requestId && (
            <a href={link(['requests', output.requestId])} title={served}>{served}</a>
          )}
        </span>
        {props.children}
      </footer>
    </>
  );
}
