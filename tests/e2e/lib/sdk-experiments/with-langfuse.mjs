// Runs an experiment with Langfuse's unmodified JavaScript SDK, and prints its report with the links. The argument is the
// directory in which the SDK is installed.
import { createRequire } from 'node:module';

const require = createRequire(`${process.argv[2]}/`);
const { LangfuseClient } = require('@langfuse/client');
const { LangfuseSpanProcessor } = require('@langfuse/otel');
const { NodeSDK } = require('@opentelemetry/sdk-node');

const otel = new NodeSDK({ spanProcessors: [new LangfuseSpanProcessor()], autoDetectResources: false });
otel.start();
const langfuse = new LangfuseClient();
await langfuse.api.datasets.create({ name: 'letters' });
await langfuse.api.datasetItems.create({ datasetName: 'letters', input: 'abc', expectedOutput: 'ABC' });
const result = await (await langfuse.dataset.get('letters')).runExperiment({
  name: 'upper', runName: 'upper', task: async ({ input }) => input.toUpperCase(),
  evaluators: [async ({ output, expectedOutput }) => ({ name: 'exact', value: Number(output === expectedOutput) })],
});
await langfuse.flush();
await otel.shutdown();
console.log(await result.format({ includeItemResults: true }));
