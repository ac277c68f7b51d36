// One line of the span tree: the span's name and figures, and its bar on the trace's timeline.
import chevron from 'icons/chevron-down.svg';
import errorIcon from 'icons/exclamation-octagon-fill.svg';
import { memo } from 'react';
import { classes, Icon } from '../../../design';
import { compact, duration, plural } from '../../../lib';
import { KindIcon } from '../badges';
import { isError, nameOf, tokensOf, typeOf } from '../record';
import { SpanNode } from '../tree';

export const ROW_HEIGHT = 32;
const INDENT = 16;
const MOST_INDENTED = 10;

export interface SpanRowProps {
  id: string;
  node: SpanNode;
  index: number;
  // The start and the length of the timeline, in microseconds.
  from: number;
  length: number;
  isActive: boolean;
  isCollapsed: boolean;
  onSelect(id: string): void;
  onToggle(id: string): void;
}

export const SpanRow = memo((props: SpanRowProps) => {
  const { node, from, length, isCollapsed } = props;
  const { span } = node;
  const name = nameOf(span).slice(0, 300);
  const failed = isError(span);
  const hidden = isCollapsed ? node.errorsBelow : 0;
  const state = [typeOf(span), failed && 'failed', hidden > 0 && `${plural(hidden, 'error')} inside`];
  const share = (us: number): string => `${Math.max(0, Math.min(100, (100 * us) / length))}%`;
  return (
    <div id={props.id} role="treeitem" className={classes('span-row', failed && 'failed')}
      style={{ top: props.index * ROW_HEIGHT, height: ROW_HEIGHT }}
      aria-level={node.depth + 1} aria-posinset={node.position} aria-setsize={node.siblings}
      aria-selected={props.isActive} aria-expanded={node.children.length > 0 ? !isCollapsed : undefined}
      onClick={() => props.onSelect(span.id)}>
      <span className="span-name">
        <span className="span-indent" style={{ width: Math.min(node.depth, MOST_INDENTED) * INDENT }} />
        <span className="span-toggle" onClick={() => node.children.length > 0 && props.onToggle(span.id)}>
          {node.children.length > 0 && <Icon icon={chevron} />}
        </span>
        <KindIcon row={span} />
        <span className="truncate" title={name}>{name}</span>
        <span className="visually-hidden">{state.filter(Boolean).join(', ')}</span>
        {(failed || hidden > 0) && <Icon icon={errorIcon} className="text-bad" />}
        {tokensOf(span) > 0 && <span className="span-tokens figure">{compact(tokensOf(span))} tok</span>}
      </span>
      <span className="span-duration figure">{duration(span.total_us)}</span>
      <span className="span-track">
        <span data-kind={failed ? 'error' : typeOf(span)}
          style={{ left: share(span.at_us - from), width: share(span.total_us) }} />
      </span>
    </div>
  );
});
