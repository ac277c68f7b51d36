// Runs the playground's columns, and stops them when the user asks or leaves.
import { useEffect, useRef, useState } from 'react';
import { apiPath, messageOf, send } from '../../api';
import { Output, readStream, STARTED } from './stream';

export interface Run {
  /** The name of the key that is charged, or else its secret. With neither, it is the key of the login. */
  key: string;
  secret: string;
  /** For the login of a person who has access through several teams. */
  team?: string;
  prompt: string;
  /** It may throw, which is shown as the run's error. */
  request(): unknown;
}

export interface Runs {
  outputs: Record<string, Output | undefined>;
  start(column: string, run: Run): void;
  /** Stops one column, or all. */
  stop(column?: string): void;
  /** Stops a column and forgets its output. */
  clear(column: string): void;
}

async function perform(run: Run, signal: AbortSignal, update: (output: Output) => void): Promise<void> {
  const headers = { ...(run.secret && { 'x-api-key': run.secret }), ...(run.team && { 'x-quorate-team': run.team }) };
  const path = apiPath(['playground'], { key: run.key, prompt: run.prompt });
  const response = await send('POST', path, run.request(), { headers, signal });
  const first = {
    ...STARTED,
    requestId: response.headers.get('x-request-id') ?? undefined,
    ignored: response.headers.get('x-quorate-ignored') ?? undefined,
  };
  update(first);
  await readStream(response.body as ReadableStream<Uint8Array>, first, update);
}

export function useRuns(): Runs {
  const [outputs, setOutputs] = useState<Runs['outputs']>({});
  const running = useRef(new Map<string, AbortController>()).current;
  const change = (column: string, next: (old: Output) => Output | undefined): void =>
    setOutputs((all) => ({ ...all, [column]: next(all[column] ?? STARTED) }));

  const stop = (only?: string): void => {
    for (const [column, controller] of [...running].filter(([id]) => only === undefined || id === only)) {
      controller.abort();
      running.delete(column);
      change(column, (old) => ({ ...old, state: 'stopped' }));
    }
  };
  const start = (column: string, run: Run): void => {
    stop(column);
    const controller = new AbortController();
    const { signal } = controller;
    running.set(column, controller);
    change(column, () => STARTED);
    perform(run, signal, (output) => signal.aborted || change(column, () => output))
      .catch((error: unknown) => {
        if (!signal.aborted) change(column, (old) => ({ ...old, state: 'failed', error: messageOf(error) }));
      })
      .finally(() => {
        if (!signal.aborted) running.delete(column);
        controller.abort();
      });
  };
  const clear = (column: string): void => {
    stop(column);
    change(column, () => undefined);
  };
  useEffect(() => () => running.forEach((controller) => controller.abort()), [running]);
  return { outputs, start, stop, clear };
}
