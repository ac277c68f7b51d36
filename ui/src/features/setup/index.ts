export { Snippets } from './Snippets';
export { TracingSnippet } from './TracingSnippet';
