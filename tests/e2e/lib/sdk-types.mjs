// Reads the type declarations of the official SDKs with the TypeScript compiler, so that a test can try every field and enum
// value that they declare.
//
//   const { chat } = loadShapes({ chat: ['openai/resources/chat/completions', 'ChatCompletionCreateParams'] });
//   for (const { path, value, others } of probes(chat)) ...
//
// A shape is one of {kind: 'string' | 'number' | 'boolean' | 'any'}, {kind: 'literal', value}, {kind: 'array', of},
// {kind: 'union', of: [shapes]} and {kind: 'object', name, open, fields: [{name, required, nullable, shape}]}. `null` is left out of unions.
// An `open` object may have other fields too. A map, and a type that contains itself, is `any`.
import path from 'node:path';
import ts from 'typescript';

const F = ts.TypeFlags;

function shapeOf(checker, type, parents) {
  if (type.isUnion()) {
    const members = type.types.filter((t) => !(t.flags & (F.Null | F.Undefined)));
    const of = members.filter((t) => !(t.flags & F.BooleanLiteral)).map((t) => shapeOf(checker, t, parents));
    if (of.length < members.length) of.push({ kind: 'boolean' });
    return of.length === 1 ? of[0] : { kind: 'union', of };
  }
  if (type.isStringLiteral() || type.isNumberLiteral()) return { kind: 'literal', value: type.value };
  if (type.flags & F.BooleanLike) return { kind: 'boolean' };
  if (type.flags & F.NumberLike) return { kind: 'number' };
  // `string & {}` keeps a list of suggestions open to any string.
  if (type.flags & F.StringLike || (type.isIntersection() && type.types.some((t) => t.flags & F.String))) return { kind: 'string' };
  if (parents.includes(type)) return { kind: 'any' };
  if (checker.isArrayType(type)) return { kind: 'array', of: shapeOf(checker, checker.getTypeArguments(type)[0], [...parents, type]) };
  // A field declared as `name?: never` must be absent.
  const isField = (p) => p.flags & ts.SymbolFlags.Property && !(checker.getTypeOfSymbol(p).flags & F.Undefined);
  const fields = checker.getPropertiesOfType(type).filter(isField).map((p) => ({
    name: p.name,
    required: !(p.flags & ts.SymbolFlags.Optional),
    nullable: checker.isTypeAssignableTo(checker.getNullType(), checker.getTypeOfSymbol(p)),
    shape: shapeOf(checker, checker.getTypeOfSymbol(p), [...parents, type]),
  }));
  const open = checker.getIndexInfosOfType(type).length > 0, empty = type.flags & F.Object && !open;
  return fields.length > 0 || empty ? { kind: 'object', name: type.symbol?.name, open, fields } : { kind: 'any' };
}

// Takes {key: [module, exported type]} and returns {key: shape}. Ask for all types in one call: it takes a few seconds.
// The modules are found from the directory @home.
export function loadShapes(wanted, home = import.meta.dirname) {
  const file = path.resolve(home, 'wanted.mts');
  const source = Object.entries(wanted).map(([key, [from, name]]) => `export type ${key} = import('${from}').${name};`).join('\n');
  const options = { module: ts.ModuleKind.NodeNext, strictNullChecks: true, lib: ['lib.es5.d.ts'], types: [], noEmit: true };
  const host = ts.createCompilerHost(options), { readFile } = host;
  host.readFile = (name) => (name === file ? source : readFile(name));
  host.jsDocParsingMode = ts.JSDocParsingMode.ParseNone;
  const program = ts.createProgram([file], options, host), checker = program.getTypeChecker();
  return Object.fromEntries(program.getSourceFile(file).statements.map((alias) => {
    const shape = shapeOf(checker, checker.getTypeAtLocation(alias.name), []);
    if (shape.kind === 'any') throw new Error(`${wanted[alias.name.text].join(' does not export ')}`);
    return [alias.name.text, shape];
  }));
}

// Names a member of a union by its tag, as in `content[].{image}.source`.
function labelOf(shape) {
  if (shape.kind !== 'object') return '';
  const tag = ['type', 'role'].map((name) => shape.fields.find((f) => f.name === name)?.shape).find((s) => s?.kind === 'literal');
  return `{${tag?.value ?? shape.name}}`;
}

const join = (at, name) => (at && name ? `${at}.${name}` : at || name);

// Returns a value of @shape with only the required fields. `sample(path, shape)` may supply the value for a path.
export function minimal(shape, sample = () => undefined, at = '') {
  const given = sample(at, shape);
  if (given !== undefined) return given;
  switch (shape.kind) {
    case 'object':
      return Object.fromEntries(shape.fields.filter((f) => f.required).map((f) => [f.name, minimal(f.shape, sample, join(at, f.name))]));
    case 'array':
      return [minimal(shape.of, sample, `${at}[]`)];
    case 'union':
      return minimal(shape.of[0], sample, join(at, labelOf(shape.of[0])));
    default:
      return { literal: shape.value, string: 'sample', number: 1, boolean: true, any: { sample: 1 } }[shape.kind];
  }
}

// Yields {path, value, others} for every field, enum value and boolean value under @shape. `value` is a minimal document that
// contains it. `others` are documents that differ only there: without the field if it is optional, or else with its other values.
// A path that ends in `=VALUE` names an enum value. `skip(path)` prunes a subtree.
export function* probes(shape, { sample, skip = () => false } = {}, at = '') {
  const options = { sample, skip };
  const within = function* (inner, wrap) {
    for (const p of inner) yield { path: p.path, value: wrap(p.value), others: p.others.map(wrap) };
  };
  if (skip(at)) return;
  if (shape.kind === 'object') {
    const base = minimal(shape, sample, at);
    if (shape.fields.length === 0) yield { path: at, value: base, others: [] };
    for (const f of shape.fields) {
      const { [f.name]: _, ...without } = base;
      for (const p of within(probes(f.shape, options, join(at, f.name)), (v) => ({ ...base, [f.name]: v }))) {
        yield f.required || p.others.length > 0 ? p : { ...p, others: [without] };
      }
    }
  } else if (shape.kind === 'array') {
    yield* within(probes(shape.of, options, `${at}[]`), (v) => [v]);
  } else if (shape.kind === 'union' || shape.kind === 'boolean') {
    const values = shape.kind === 'boolean' ? [true, false] : shape.of.filter((s) => s.kind === 'literal').map((s) => s.value);
    for (const value of values) yield { path: `${at}=${value}`, value, others: values.filter((v) => v !== value) };
    for (const s of shape.of?.filter((o) => o.kind !== 'literal') ?? []) yield* probes(s, options, join(at, labelOf(s)));
  } else {
    yield { path: shape.kind === 'literal' ? `${at}=${shape.value}` : at, value: minimal(shape, sample, at), others: [] };
  }
}
