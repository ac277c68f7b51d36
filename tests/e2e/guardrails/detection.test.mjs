// Measures the built-in checks against public suites: JSON Schema's, libphonenumber's examples, python-stdnum and pydantic.
import assert from 'node:assert';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import test from 'node:test';
import { world } from '../lib/provider.mjs';
import { python } from '../lib/python.mjs';

const suite = path.join(process.env.QUORATE_ROOT, 'build/source-jsonschema/json/tests');
const NEEDS = 'needs packages from PyPI, which script/test --only detection-suites installs';

test('the built-in checks agree with public suites', { timeout: 600000 }, async (t) => {
  const { cluster, url, secret } = await world(t);
  const guard = (check) => cluster.apply({ kind: 'guardrail', name: 'g', spec: { on: [check.schema ? 'output' : 'input'], checks: [check] } });
  const echo = async (content) => {
    const body = JSON.stringify({ model: 'sim/echo', messages: [{ role: 'user', content }] });
    const r = await fetch(`${url}/v1/chat/completions`, { method: 'POST', headers: { authorization: `Bearer ${secret}` }, body });
    const { choices, error } = await r.json();
    assert.ok(r.ok || error.code === 'guardrail_blocked', error?.message);
    return choices?.[0].message.content;
  };
  const redacted = async (label, value) => /^Use.* <[A-Z_]+_\w+> today\.$/.test(await echo(`Use ${label} ${value} today.`));

  await t.test('apply names what a schema does not enforce, and refuses an unknown region', async () => {
    const schema = { $schema: 'https://json-schema.org/draft/2020-12/schema', format: 'email', maxLenght: 1 };
    assert.match((await guard({ type: 'json_schema', schema })).warnings.join(), /keyword maxLenght is unknown.*format email is not enforced/);
    assert.equal(await echo('```json\n"a"\n```'), '```json\n"a"\n```');
    await guard({ type: 'json_schema', schema, schema_formats: 'assert' });
    assert.equal(await echo('"a"'), undefined);
    await assert.rejects(guard({ type: 'pii', regions: ['DE', 'UK'] }), /regions: UK is not a country code/);
    await guard({ type: 'pii', action: 'redact', regions: ['NO'] });
    assert.ok(await redacted('', '40 61 23 45'));
  });

  const program = python('detection');
  const cases = program && JSON.parse(execFileSync(program, [path.join(process.env.QUORATE_ROOT, 'tests/e2e/lib/detection.py')]));

  await t.test('JSON Schema: no result is wrong, and only boolean and remote schemas are refused', async (s) => {
    if (!fs.existsSync(suite)) return s.skip(NEEDS);
    const folder = path.join(suite, 'draft2020-12');
    const groups = fs.readdirSync(folder).filter((f) => f.endsWith('.json')).flatMap((f) => JSON.parse(fs.readFileSync(path.join(folder, f))));
    let passed = 0;
    for (const { description, schema, tests } of groups.filter((g) => typeof g.schema === 'object')) {
      const refusal = await guard({ type: 'json_schema', schema }).then(() => null, (e) => e.message);
      if (refusal) assert.match(refusal, /within this schema|not fetched/, description);
      for (const one of refusal ? [] : tests) {
        assert.equal(await echo(JSON.stringify(one.data)) !== undefined, one.valid, `${description}: ${one.description}`);
        passed++;
      }
    }
    const all = groups.flatMap((g) => g.tests).length;
    s.diagnostic(`${passed} of ${all} pass`);
    assert.ok(passed >= 0.93 * all);
  });

  await t.test("pydantic's values match pydantic's schemas", async (s) => {
    if (!cases) return s.skip(NEEDS);
    for (const { schema, text } of cases.models) {
      await guard({ type: 'json_schema', schema });
      assert.equal(await echo(text), text, JSON.stringify(schema));
    }
  });

  await t.test("libphonenumber's example mobile numbers are redacted whole", async (s) => {
    if (!cases) return s.skip(NEEDS);
    const found = { international: 0, national: 0 };
    for (const phone of cases.phones) {
      await guard({ type: 'pii', action: 'redact', entities: ['phone'], regions: [phone.region] });
      for (const form of Object.keys(found)) found[form] += await echo(`Use ${phone[form]} today.`).then((out) => /^Use <PHONE_\w+> today\.$/.test(out));
    }
    s.diagnostic(`of ${cases.phones.length}: ${JSON.stringify(found)}`);
    assert.ok(found.international >= 0.98 * cases.phones.length && found.national >= 0.9 * cases.phones.length);
  });

  await t.test('national ids are found exactly when python-stdnum accepts them', async (s) => {
    if (!cases) return s.skip(NEEDS);
    await guard({ type: 'pii', action: 'redact', entities: ['national_id'] });
    const wrong = [];
    for (const id of cases.ids) if (await redacted(id.label, id.number) !== id.valid) wrong.push(id);
    assert.deepEqual(wrong, []);
  });
});
