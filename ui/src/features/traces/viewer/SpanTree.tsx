// The span tree with its timeline. It follows the ARIA tree pattern, and renders only the rows near the viewport.
import collapseIcon from 'icons/arrows-collapse.svg';
import expandIcon from 'icons/arrows-expand.svg';
import errorIcon from 'icons/exclamation-octagon.svg';
import searchIcon from 'icons/search.svg';
import { KeyboardEvent, useCallback, useEffect, useId, useLayoutEffect, useMemo, useRef, useState } from 'react';
import { Button, Icon, Input, useVisibleRange } from '../../../design';
import { duration, useStable } from '../../../lib';
import { errorOrigins, expandedNodes, matchingNodes, SpanNode } from '../tree';
import { Totals } from '../types';
import { ROW_HEIGHT, SpanRow } from './SpanRow';

// While an arrow key is held, the selection follows only once it rests.
const SETTLE_MS = 120;
const ROWS_PER_PAGE = 15;

export interface SpanTreeProps { trace: Totals; nodes: SpanNode[]; selected: SpanNode; onSelect(id: string): void }

// Returns the row that a key moves to, or `toggle` if it opens or closes the current one.
function react(key: string, rows: SpanNode[], index: number, isOpen: boolean): SpanNode | 'toggle' | undefined {
  const node = rows[index];
  if (key === 'ArrowLeft') return isOpen ? 'toggle' : node?.parent ?? node;
  if (key === 'ArrowRight' && !isOpen) return node?.children.length ? 'toggle' : node;
  const steps: Record<string, number> = {
    ArrowDown: 1, ArrowRight: 1, ArrowUp: -1, PageDown: ROWS_PER_PAGE, PageUp: -ROWS_PER_PAGE,
    Home: -Infinity, End: Infinity, Enter: 0,
  };
  const step = steps[key];
  return step === undefined ? undefined : rows[Math.max(0, Math.min(rows.length - 1, index + step))];
}

function useCollapsed(selected: SpanNode): [Set<string>, (ids: Set<string>) => void, (id: string) => void] {
  const [collapsed, setCollapsed] = useState(new Set<string>());
  const toggle = useCallback((id: string) => setCollapsed((old) => {
    const next = new Set(old);
    return next.delete(id) ? next : next.add(id);
  }), []);
  // A refresh replaces the nodes, and must not expand what the user has collapsed.
  const chosen = useStable(selected, selected.span.id);
  useLayoutEffect(() => setCollapsed((old) => {
    const next = new Set(old);
    for (let node = chosen.parent; node; node = node.parent) next.delete(node.span.id);
    return next.size === old.size ? old : next;
  }), [chosen]);
  return [collapsed, setCollapsed, toggle];
}

export function SpanTree({ trace, nodes, selected, onSelect }: SpanTreeProps): JSX.Element {
  const id = useId();
  const scroller = useRef<HTMLDivElement>(null);
  const [search, setSearch] = useState('');
  const [cursor, setCursor] = useState<string>();
  const [collapsed, setCollapsed, toggle] = useCollapsed(selected);
  const matches = useMemo(() => (search.trim() ? matchingNodes(nodes, search) : nodes), [nodes, search]);
  const rows = useMemo(() => expandedNodes(matches, collapsed), [matches, collapsed]);
  const errors = useMemo(() => errorOrigins(nodes), [nodes]);
  const activeId = cursor ?? selected.span.id;
  const active = useMemo(() => rows.findIndex((node) => node.span.id === activeId), [rows, activeId]);
  const [start, end] = useVisibleRange(scroller, rows.length, ROW_HEIGHT);

  const select = useCallback((to: string) => { setCursor(undefined); onSelect(to); }, [onSelect]);
  useEffect(() => {
    const timer = cursor === undefined ? undefined : setTimeout(() => select(cursor), SETTLE_MS);
    return () => clearTimeout(timer);
  }, [cursor, select]);
  const reveal = (): void => { document.getElementById(`${id}-${active}`)?.scrollIntoView({ block: 'nearest' }); };
  // Rows that open or close above the active one must not scroll the tree.
  const revealOnce = useStable(reveal, `${activeId} ${active < 0}`);
  useLayoutEffect(() => revealOnce(), [revealOnce]);

  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    const isOpen = Boolean(rows[active]?.children.length) && !collapsed.has(activeId);
    const reaction = react(event.key, rows, active, isOpen);
    if (reaction === undefined) return;
    event.preventDefault();
    if (reaction === 'toggle') toggle(activeId);
    else setCursor(reaction.span.id);
  };
  const errorIndex = errors.indexOf(selected);
  const goToError = (): void => {
    setSearch('');
    setCollapsed(new Set());
    select(errors[(errorIndex + 1) % errors.length]?.span.id ?? '');
    scroller.current?.focus({ preventScroll: true });
    reveal();
  };
  const toggleAll = (): void => setCollapsed(new Set(collapsed.size > 0 ? []
    : nodes.filter((node) => node.depth > 0 || node.siblings > 1).map((node) => node.span.id)));

  // The active row stays in the document wherever the user scrolls, because the tree refers to it.
  const visible = Array.from({ length: end - start }, (_, i) => start + i);
  const indexes = [...new Set([...visible, active])].sort((a, b) => a - b);
  return (
    <div className="span-tree">
      <div className="span-tools row nowrap">
        <div className="search-box">
          <Icon icon={searchIcon} />
          <Input type="search" aria-label="Search spans" placeholder="Search spans" value={search}
            onChange={(text) => { setSearch(text); setCollapsed(new Set()); }} />
        </div>
        {errors.length > 0 && (
          <Button icon={errorIcon} className="text-bad" onClick={goToError}>
            {errorIndex >= 0 && errors.length > 1 ? 'Next error' : 'First error'}
          </Button>
        )}
        <Button variant="ghost" icon={collapsed.size > 0 ? expandIcon : collapseIcon}
          label={collapsed.size > 0 ? 'Expand all' : 'Collapse all'} onClick={toggleAll} />
      </div>
      <div className="span-axis" aria-hidden>
        <span>Span</span>
        <span className="span-duration">Duration</span>
        <span className="row spread nowrap figure"><span>0</span><span>{duration(trace.total_us)}</span></span>
      </div>
      {rows.length === 0 && <p className="muted span-none" role="status">No span matches.</p>}
      <div ref={scroller} className="span-rows" role="tree" aria-label="Spans" tabIndex={0} hidden={rows.length === 0}
        aria-activedescendant={active < 0 ? undefined : `${id}-${active}`} onKeyDown={onKeyDown}>
        <div role="presentation" style={{ height: rows.length * ROW_HEIGHT }}>
          {indexes.map((index) => {
            const node = rows[index];
            return node && (
              <SpanRow key={index} id={`${id}-${index}`} node={node} index={index} from={trace.at_us}
                length={trace.total_us || 1} isActive={index === active} isCollapsed={collapsed.has(node.span.id)}
                onSelect={select} onToggle={toggle} />
            );
          })}
        </div>
      </div>
    </div>
  );
}
