// Renders recorded text as Markdown. It builds elements from the parser's tokens, so no text is ever parsed as HTML.
import MarkdownIt from 'markdown-it';
import { createElement, CSSProperties, Fragment, memo, ReactNode, useState } from 'react';
import { Button } from '../../design';
import { count } from '../../lib';
import { ExternalLink, Media } from './Media';
import { isSafeLink, readSource } from './read/media';

// The parser is quadratic on some texts, and layout is slow on long ones, so a long text is revealed in pieces.
const PIECE = 12_000;
const MOST_NESTED = 30;
const MOST_CELLS = 5000;

const parser = new MarkdownIt({ html: false, breaks: true });
parser.validateLink = (url) => isSafeLink(url) || /^data:image\//i.test(url);

type Token = ReturnType<typeof parser.parse>[number];

function container(token: Token, children: ReactNode[]): ReactNode {
  const inner = createElement(Fragment, null, ...children);
  if (token.hidden) return inner;
  if (token.type === 'link_open') return <ExternalLink url={token.attrGet('href') ?? ''}>{inner}</ExternalLink>;
  // Recorded headings must not outrank the page's own.
  if (token.type === 'heading_open') return <h4 className={token.tag}>{inner}</h4>;
  const textAlign = token.attrGet('style')?.replace('text-align:', '') as CSSProperties['textAlign'];
  const element = createElement(token.tag, { start: token.attrGet('start'), style: { textAlign } }, inner);
  return token.tag === 'table' ? <div className="markdown-table" tabIndex={0}>{element}</div> : element;
}

function leaf(token: Token): ReactNode {
  switch (token.type) {
    case 'inline': return render(token.children ?? []);
    case 'code_inline': return <code>{token.content}</code>;
    case 'fence': case 'code_block': return <pre>{token.content}</pre>;
    case 'softbreak': case 'hardbreak': return <br />;
    case 'hr': return <hr />;
    case 'image': return <Media part={readSource(token.attrGet('src') ?? '', 'image', token.content)} />;
    default: return token.content;
  }
}

function render(tokens: Token[]): ReactNode {
  const root: ReactNode[] = [];
  const open: { token: Token; children: ReactNode[] }[] = [];
  const innermost = (): ReactNode[] => open[open.length - 1]?.children ?? root;
  let skipped = 0; // Emphasis can nest without limit.
  for (const token of tokens) {
    if (token.nesting === 0) innermost().push(leaf(token));
    else if (skipped > 0 || (token.nesting === 1 && open.length >= MOST_NESTED)) skipped += token.nesting;
    else if (token.nesting === 1) open.push({ token, children: [] });
    else {
      const closed = open.pop();
      if (closed) innermost().push(container(closed.token, closed.children));
    }
  }
  return createElement(Fragment, null, ...root);
}

// Short rows of a table are padded to its width, so a few kilobytes could become millions of cells.
function parse(text: string): Token[] {
  const lines = text.split(/\r\n?|\n/);
  const widest = lines.reduce((most, line) => Math.max(most, line.split('|').length - 1), 0);
  return parser[widest * lines.length > MOST_CELLS ? 'disable' : 'enable']('table').parse(text, {});
}

const Piece = memo(({ text }: { text: string }) => <>{render(parse(text))}</>);

// Ends a piece after a paragraph if it can. A code block that it cuts through is opened again in the next.
function split(text: string, most: number): { pieces: string[]; left: number } {
  const pieces: string[] = [];
  let [at, fence] = [0, ''];
  while (at < text.length && pieces.length < most) {
    let piece = text.slice(at, at + PIECE);
    const end = Math.max(piece.lastIndexOf('\n\n'), piece.lastIndexOf('\n') - PIECE / 4);
    if (at + PIECE < text.length && end > PIECE / 2) piece = piece.slice(0, piece.indexOf('\n', end) + 1);
    at += piece.length;
    pieces.push(fence + piece);
    fence = (fence + piece).split(/^```/m).length % 2 === 0 ? '```\n' : '';
  }
  return { pieces, left: text.length - at };
}

export function Markdown({ text }: { text: string }): JSX.Element {
  const [shown, setShown] = useState(1);
  const { pieces, left } = split(text, shown);
  return (
    <div className="markdown">
      {pieces.map((piece, i) => <Piece key={i} text={piece} />)}
      {left > 0 && <Button small onClick={() => setShown(shown + 4)}>Show more ({count(left)} characters)</Button>}
    </div>
  );
}
