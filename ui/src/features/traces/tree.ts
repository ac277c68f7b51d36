// Arranges the spans of a trace as a tree. Spans are client input: parents may be missing or form a cycle.
import { isError, nameOf } from './record';
import { Row } from './types';

export interface SpanNode {
  span: Row;
  parent: SpanNode | undefined;
  depth: number;
  children: SpanNode[];
  position: number; // Among its siblings, from 1.
  siblings: number;
  errorsBelow: number;
}

// Returns the nodes in reading order: each span, and then its descendants by start time.
export function buildTree(spans: Row[]): SpanNode[] {
  const sorted = [...spans].sort((a, b) => a.at_us - b.at_us || b.total_us - a.total_us);
  const ids = new Set(sorted.map((span) => span.id));
  const below = new Map<string, Row[]>();
  for (const span of sorted) {
    if (span.parent && !below.get(span.parent)?.push(span)) below.set(span.parent, [span]);
  }
  const order: SpanNode[] = [];
  const roots: SpanNode[] = [];
  const placed = new Set<Row>();
  // After the true roots, the earliest span of each cycle becomes a root.
  for (const root of [...sorted.filter((span) => !ids.has(span.parent ?? '')), ...sorted]) {
    const stack: [Row, SpanNode | undefined][] = [[root, undefined]];
    for (let next = stack.pop(); next; next = stack.pop()) {
      const [span, parent] = next;
      if (placed.has(span)) continue;
      placed.add(span);
      const depth = parent ? parent.depth + 1 : 0;
      const node: SpanNode = { span, parent, depth, children: [], position: 0, siblings: 0, errorsBelow: 0 };
      node.position = (parent?.children ?? roots).push(node);
      order.push(node);
      for (const child of [...(below.get(span.id) ?? [])].reverse()) stack.push([child, node]);
    }
  }
  for (const node of [...order].reverse()) {
    node.siblings = (node.parent?.children ?? roots).length;
    if (node.parent) node.parent.errorsBelow += node.errorsBelow + Number(isError(node.span));
  }
  return order;
}

// The nodes that are not inside a collapsed one.
export function expandedNodes(nodes: SpanNode[], collapsed: Set<string>): SpanNode[] {
  let hiddenBelow = Infinity;
  return nodes.filter((node) => {
    if (node.depth > hiddenBelow) return false;
    hiddenBelow = collapsed.has(node.span.id) ? node.depth : Infinity;
    return true;
  });
}

// The nodes that match a search, with their ancestors.
export function matchingNodes(nodes: SpanNode[], search: string): SpanNode[] {
  const words = search.toLowerCase().split(/\s+/);
  const kept = new Set<SpanNode>();
  for (const node of nodes) {
    const { span } = node;
    const text = [nameOf(span), span.kind, span.model, span.id, span.code, span.why].join(' ').toLowerCase();
    if (!words.every((word) => text.includes(word))) continue;
    for (let at: SpanNode | undefined = node; at && !kept.has(at); at = at.parent) kept.add(at);
  }
  return nodes.filter((node) => kept.has(node));
}

// The spans in which errors began. An exception also marks every span that it passes through.
export const errorOrigins = (nodes: SpanNode[]): SpanNode[] =>
  nodes.filter((node) => isError(node.span) && node.errorsBelow === 0);
