// Tests how the dashboard reads typed amounts. It needs neither a cluster nor a browser.
import assert from 'node:assert';
import test from 'node:test';
import { importUi } from '../lib/ui-modules.mjs';

const { readAmount, unambiguous } = await importUi(['lib/typedAmount'], '#/');

const SEED = Number(process.env.SEED ?? 1);
let state = SEED;
const below = (n) => (state = (state * 48271) % 2147483647) % n;
const pick = (list) => list[below(list.length)];

function read(text, kind, signed) {
  try {
    return readAmount(text, { kind, signed });
  } catch (error) {
    return error.message;
  }
}

test('amounts are read as people type them', () => {
  const expected = {
    money: { '$1,000.00': '1000', ' 1 000 ': '1000', '1.000,50': '1000.5', '$1,000': '1000', '12,5': '12.5', '.5': '0.5', '0,125': '0.125',
      '500 USD': '500', '1.5k': '1500', '+7': '7', '123456789012345678.000000000001': '123456789012345678.000000000001' },
    count: { '10,000': '10000', '10.000': '10000', '2M': '2000000', '1,00,000': '100000', '0': '0' },
    rate: { '1.875': '1.875', '$3': '3', '0,7': '0.7' },
  };
  for (const [kind, cases] of Object.entries(expected)) {
    for (const [text, plain] of Object.entries(cases)) assert.equal(read(text, kind), plain, text);
  }
  assert.deepEqual(['−$5', '$-5', '+5', '5'].map((text) => read(text, 'money', true)), ['-5', '-5', '+5', '5']);
});

test('what is ambiguous or no amount is refused', () => {
  assert.equal(read('1,000', 'money'), 'This could mean 1000 or 1. Enter one of them.');
  assert.equal(read('1.234', 'money'), 'This could mean 1.2340 or 1234. Enter one of them.');
  for (const [text, kind] of [['$1.000', 'money'], ['1,875', 'rate'], ['1,500k', 'count']]) assert.match(read(text, kind), /^This could mean/);
  for (const text of ['', '$', '.', '€5', '5 EUR', '1,2,3', '1 00', '10,00.5', '1.000.5', '1,000 000', '1e3', '0x10', '(5)', '5-', '-+5', '5%']) {
    assert.match(read(text, 'money'), /^Enter an amount/, text);
  }
  for (const text of ['1.5', '$5']) assert.match(read(text, 'count'), /^Enter a whole number/, text);
  assert.equal(read('-5', 'money'), 'This cannot be negative.');
});

test(`what Intl writes in any locale is read exactly, or the right reading is offered (seed ${SEED})`, () => {
  const formats = ['en-US', 'en-IN', 'de-DE', 'de-CH', 'fr-FR', 'es-ES', 'pt-BR', 'sv-SE']
    .flatMap((locale) => [0, 2].map((least) => new Intl.NumberFormat(locale, { minimumFractionDigits: least, maximumFractionDigits: 6 })));
  for (let i = 0; i < 10000; i++) {
    const value = pick([1, -1]) * (1 + below(10 ** (1 + below(9)))) / 10 ** below(6);
    const text = pick(formats).format(value);
    const got = read(text, 'money', true);
    const offered = /^This could mean (\S+) or (\S+)\. /.exec(got)?.slice(1).map((choice) => read(choice, 'money', true));
    if (offered) assert.match(text, /^\D?\d{1,3}[.,]\d{3}$/);
    assert.ok((offered ?? [got]).includes(String(value)), `${text}: ${got}`);
    if (Number.isInteger(value)) assert.equal(read(text, 'count', true), String(value), text);
  }
});

test(`any text is refused or keeps its digits (seed ${SEED})`, () => {
  const significant = (text) => text.replace(/\D/g, '').replace(/^0+|0+$/g, '');
  for (let i = 0; i < 20000; i++) {
    const text = Array.from({ length: below(10) }, () => pick("00011259..,, '$-+ke")).join('');
    const kind = pick(['money', 'count', 'rate', 'number']);
    const got = read(text, kind);
    if (/^(Enter|This) /.test(got)) continue;
    assert.match(got, /^(0|[1-9]\d*)(\.\d*[1-9])?$/, text);
    assert.equal(significant(got), significant(text), text);
    assert.equal(read(unambiguous(got), kind), got, text);
  }
});
