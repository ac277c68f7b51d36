// Reads a streamed chat completion from the admin API's playground route.

export interface ToolCall {
  id: string;
  name: string;
  arguments: string;
}

/** What the gateway recorded. */
export interface Figures {
  provider: string;
  model: string;
  attempts: number;
  input_tokens: number;
  output_tokens: number;
  cost_usd: string;
  unpriced?: boolean;
  total_us: number;
  first_byte_us: number;
}

export interface Output {
  state: 'running' | 'done' | 'stopped' | 'failed';
  text: string;
  reasoning: string;
  toolCalls: ToolCall[];
  finishReason?: string;
  error?: string;
  requestId?: string;
  /** The parameters that the model's API has no equivalent of. */
  ignored?: string;
  figures?: Figures;
}

interface Chunk {
  error?: { message?: string };
  choices?: {
    index?: number;
    finish_reason?: string | null;
    delta?: {
      content?: string | null;
      refusal?: string | null;
      reasoning?: string | null;
      reasoning_content?: string | null;
      tool_calls?: { index?: number; id?: string; function?: { name?: string; arguments?: string } }[];
    };
  }[];
}

export const STARTED: Output = { state: 'running', text: '', reasoning: '', toolCalls: [] };

function addChunk(output: Output, chunk: Chunk): Output {
  if (chunk.error) return { ...output, error: chunk.error.message ?? 'The provider reported an error.' };
  const choice = chunk.choices?.find((c) => !c.index);
  const delta = choice?.delta ?? {};
  const toolCalls = [...output.toolCalls];
  for (const part of delta.tool_calls ?? []) {
    const at = Math.min(part.index ?? toolCalls.length, toolCalls.length);
    const known = toolCalls[at];
    toolCalls[at] = {
      id: part.id || known?.id || '',
      name: part.function?.name || known?.name || '',
      arguments: (known?.arguments ?? '') + (part.function?.arguments ?? ''),
    };
  }
  return {
    ...output,
    toolCalls,
    text: output.text + (delta.content ?? '') + (delta.refusal ?? ''),
    reasoning: output.reasoning + (delta.reasoning_content ?? delta.reasoning ?? ''),
    finishReason: choice?.finish_reason ?? output.finishReason,
  };
}

function addEvent(output: Output, event: string): Output {
  const lines = event.split(/\r?\n/);
  const data = lines.filter((line) => line.startsWith('data:')).map((line) => line.slice(5).trim()).join('\n');
  if (data === '' || data === '[DONE]') return output;
  return lines.includes('event: record')
    ? { ...output, figures: JSON.parse(data) as Figures }
    : addChunk(output, JSON.parse(data) as Chunk);
}

/** Calls `update` with the output so far whenever more has arrived. The last call has its final state. */
export async function readStream(body: ReadableStream<Uint8Array>, first: Output, update: (output: Output) => void) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let output = first;
  let unfinished = '';
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
    const events = (unfinished + piece.value).split(/\r?\n\r?\n/);
    unfinished = events.pop() ?? '';
    output = events.reduce(addEvent, output);
    update(output);
  }
  const error = output.error ?? (output.figures || output.finishReason ? undefined : 'The response was cut off.');
  update({ ...output, error, state: error ? 'failed' : 'done' });
}
