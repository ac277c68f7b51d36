// For `script/lint js`. What a formatter decides is left to whoever writes.
import js from '@eslint/js';
import hooks from 'eslint-plugin-react-hooks';
import ts from 'typescript-eslint';

const NODE = ['process', 'console', 'Buffer', 'URL', 'URLSearchParams', 'fetch', 'performance', 'setTimeout', 'clearTimeout', 'setInterval', 'clearInterval',
  'setImmediate', 'queueMicrotask', 'TextEncoder', 'TextDecoder', 'TextDecoderStream', 'TransformStream', 'AbortController', 'AbortSignal', 'Headers', 'Request', 'Response', 'FormData', 'Blob', 'structuredClone', 'crypto'];
const BROWSER = ['document', 'location', 'globalThis', 'requestAnimationFrame']; // What tests run in a page.

export default [
  js.configs.recommended,
  {
    languageOptions: { globals: Object.fromEntries([...NODE, ...BROWSER].map((name) => [name, 'readonly'])) },
    linterOptions: { reportUnusedDisableDirectives: 'error' },
    rules: {
      'no-unused-vars': ['error', { varsIgnorePattern: '^_$' }],
      'no-restricted-properties': ['error', { property: 'resetAndDestroy', message: 'It can keep Node from exiting. Use lib/reset.mjs.' }],
    },
  },
  ...ts.configs.strict.map((config) => ({ ...config, files: ['**/*.ts', '**/*.tsx'] })),
  { files: ['**/*.ts', '**/*.tsx'], rules: { 'no-undef': 'off' } }, // The compiler knows better.
  {
    files: ['ui/**/*.ts', 'ui/**/*.tsx'],
    plugins: { 'react-hooks': hooks },
    rules: { 'react-hooks/rules-of-hooks': 'error', 'react-hooks/exhaustive-deps': 'error' },
  },
];
