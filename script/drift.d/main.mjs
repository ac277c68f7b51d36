// Runs the comparisons of script/drift. Each returns its differences as lines of text.
import fs from 'node:fs';
import { parseReasons, unexplained } from './reasons.mjs';
import { read, sdkHome } from './sources.mjs';

const TOPICS = ['prices', 'flags', 'fields', 'items', 'routes', 'urls', 'errors'];
const topics = process.argv.length > 2 ? process.argv.slice(2) : TOPICS;

function refuse(message) {
  console.error(message);
  process.exit(2);
}

if (!topics.every((topic) => TOPICS.includes(topic))) refuse(`usage: script/drift [${TOPICS.join('|')}]...`);
if (!fs.existsSync(`${sdkHome}/installed`)) refuse('The SDKs and lists are missing. Run: tests/e2e/install newest');

const reasons = parseReasons(read('script/drift.d/reasons.txt'), TOPICS);
let failed = 0;
for (const topic of topics) {
  // A package that has changed its layout must not hide the other topics.
  const problems = await import(`./${topic}.mjs`).then(async (module) => unexplained(await module[topic](), reasons[topic]))
    .catch((error) => [`cannot compare: ${error.stack}`]);
  for (const problem of problems) console.log(`${topic}: ${problem}`);
  failed += problems.length > 0;
}
console.log(`${topics.length - failed} passed, ${failed} failed`);
process.exitCode = failed > 0 ? 1 : 0;
