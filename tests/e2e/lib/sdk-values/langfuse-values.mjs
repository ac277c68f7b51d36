// Writes seeded values with Langfuse's JavaScript SDK, and reads them back. The arguments are the directory in which the SDK is
// installed, and a list of records from values.py.
import assert from 'node:assert';
import { createRequire } from 'node:module';

const require = createRequire(`${process.argv[2]}/`), records = JSON.parse(process.argv[3]);
const { LangfuseClient } = require('@langfuse/client');
const { LangfuseSpanProcessor } = require('@langfuse/otel');
const { startObservation } = require('@langfuse/tracing');
const { NodeSDK } = require('@opentelemetry/sdk-node');

const processor = new LangfuseSpanProcessor(), otel = new NodeSDK({ spanProcessors: [processor], autoDetectResources: false });
otel.start();
const langfuse = new LangfuseClient(), { api } = langfuse, name = 'größe/two words';
const same = (read, written) => assert.strictEqual(JSON.stringify(read), JSON.stringify(written));

await api.datasets.create({ name, metadata: records[0] });
for (const record of records) {
  const span = startObservation('step', { input: record, metadata: record }), { traceId } = span;
  span.end();
  langfuse.score.create({ traceId, name: 'good', value: 0, metadata: record });
  await Promise.all([processor.forceFlush(), langfuse.flush()]);
  const [read] = (await api.observations.getMany({ traceId, fields: 'io,metadata,trace_context' })).data;
  same([JSON.parse(read.input), read.metadata, read.traceName], [record, record, 'step']);
  same((await api.scores.getMany({ traceId, fields: 'details' })).data.map((s) => [s.value, s.metadata]), [[0, record]]);

  const { version } = await langfuse.prompt.create({ name, prompt: 'Hi', config: record });
  same((await langfuse.prompt.get(name, { version })).config, record);
  const { id } = await api.datasetItems.create({ datasetName: name, input: record });
  same((await api.datasetItems.get(id)).input, record);
}
const dataset = await langfuse.dataset.get(name);
same([dataset.metadata, dataset.items.map((item) => item.input)], [records[0], records.toReversed()]);
await otel.shutdown();
