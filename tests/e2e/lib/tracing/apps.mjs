// Small applications that ask a question, run a tool and get an answer. Arguments: the folder of the packages, and the SDK.
import { createRequire } from 'node:module';
import path from 'node:path';
import { pathToFileURL } from 'node:url';

const [packages, name] = process.argv.slice(2), { resolve } = createRequire(path.join(packages, 'package.json'));
const load = (id) => import(pathToFileURL(resolve(id)));
const MODEL = 'p/gpt-4o', QUESTION = 'Wie ist das Wetter in Köln?', description = 'Looks up the weather.';

const apps = {
  async vercel() {
    const [{ NodeSDK }, ai, { createOpenAI }, { OpenTelemetry }] = await Promise.all(['@opentelemetry/sdk-node', 'ai', '@ai-sdk/openai', '@ai-sdk/otel'].map(load));
    const sdk = new NodeSDK({ autoDetectResources: false });
    sdk.start();
    ai.registerTelemetry(new OpenTelemetry());
    const inputSchema = ai.jsonSchema({ type: 'object', properties: { city: { type: 'string' } } });
    await ai.generateText({ model: createOpenAI().chat(MODEL), system: 'Be brief.', prompt: QUESTION, temperature: 0.25, stopWhen: ai.stepCountIs(2),
      tools: { weather: ai.tool({ description, inputSchema, execute: () => 'sunny' }) }, experimental_telemetry: { isEnabled: true } });
    await sdk.shutdown();
  },

  async helicone() {
    const [{ HeliconeManualLogger }, { OpenAI }] = await Promise.all(['@helicone/helpers', 'openai'].map(load));
    const logger = new HeliconeManualLogger({ apiKey: process.env.apiKey, loggingEndpoint: process.env.loggingEndpoint });
    const request = { model: MODEL, temperature: 0.25, stream: true, stream_options: { include_usage: true },
      tools: [{ type: 'function', function: { name: 'weather', description, parameters: { type: 'object' } } }],
      messages: [{ role: 'system', content: 'Be brief.' }, { role: 'user', content: QUESTION },
        { role: 'assistant', tool_calls: [{ id: 'call_1', type: 'function', function: { name: 'weather', arguments: '{"city":"Köln"}' } }] },
        { role: 'tool', tool_call_id: 'call_1', content: 'sunny' }] };
    await logger.logStream(request, async (recorder) => {
      recorder.attachStream((await new OpenAI().chat.completions.create(request)).toReadableStream());
    });
  },
};

await apps[name]();
