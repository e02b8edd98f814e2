/** The difference of two JSON values as a JSON Patch (RFC 6902), which needs no common ancestor. */
import { isRecord, parseJson } from '../json.ts';
import { canonicalJson, valueDepthMax } from './algebras.ts';
import { CollectionError } from './error.ts';
import { exactJson } from './json.ts';

/** One operation of a JSON patch. */
export type PatchStep =
  | { readonly op: 'test' | 'add' | 'replace'; readonly path: string; readonly value: unknown }
  | { readonly op: 'remove'; readonly path: string };

type JsonContainer = Record<string, unknown>;
const isEqual = (a: unknown, b: unknown): boolean => canonicalJson(a) === canonicalJson(b);
const copyOf = (value: unknown): unknown => parseJson(exactJson(value, valueDepthMax));

/**
 * The steps that turn one value into another. Each replacement or removal is preceded by a test.
 * @throws CollectionError COLLECTION_ENTRY_INVALID if either value is not JSON
 */
export function diffValues(from: unknown, to: unknown): PatchStep[] {
  return [...stepsOf(copyOf(from), copyOf(to), '')];
}

function* stepsOf(from: unknown, to: unknown, path: string): Generator<PatchStep> {
  const below = (name: string | number): string =>
    `${path}/${`${name}`.replaceAll('~', '~0').replaceAll('/', '~1')}`;
  const removal = (name: string | number, value: unknown): PatchStep[] => [
    { op: 'test', path: below(name), value },
    { op: 'remove', path: below(name) },
  ];
  if (isRecord(from) && isRecord(to)) {
    for (const [name, value] of Object.entries(from))
      yield* Object.hasOwn(to, name) ? stepsOf(value, to[name], below(name)) : removal(name, value);
    for (const [name, value] of Object.entries(to))
      if (!Object.hasOwn(from, name)) yield { op: 'add', path: below(name), value };
  } else if (Array.isArray(from) && Array.isArray(to)) {
    // Skip the common suffix, so that a single insertion or removal becomes a single step.
    let fromEnd = from.length;
    let toEnd = to.length;
    while (fromEnd > 0 && toEnd > 0 && isEqual(from[fromEnd - 1], to[toEnd - 1]))
      [fromEnd, toEnd] = [fromEnd - 1, toEnd - 1];
    for (let at = 0; at < Math.min(fromEnd, toEnd); at++)
      yield* stepsOf(from[at], to[at], below(at));
    for (let at = fromEnd - 1; at >= toEnd; at--) yield* removal(at, from[at]);
    for (let at = fromEnd; at < toEnd; at++) yield { op: 'add', path: below(at), value: to[at] };
  } else if (!isEqual(from, to)) {
    yield { op: 'test', path, value: from };
    yield { op: 'replace', path, value: to };
  }
}

/**
 * Applies a patch atomically and returns the new value.
 * @param patch - Validated here, so it may be any value.
 * @throws CollectionError COLLECTION_PATCH, COLLECTION_ENTRY_INVALID
 */
export function applyPatch(value: unknown, patch: unknown): unknown {
  if (!Array.isArray(patch))
    throw new CollectionError('COLLECTION_PATCH', 'a patch must be a list of steps');
  const top: JsonContainer = { '': copyOf(value) };
  for (const [at, step] of patch.entries()) {
    const fault = applyStep(top, Object(step));
    if (fault !== null) throw new CollectionError('COLLECTION_PATCH', `step ${at + 1}: ${fault}`);
  }
  return top[''];
}

function applyStep(top: JsonContainer, { op, path, value }: JsonContainer): string | null {
  if (typeof op !== 'string' || !['test', 'add', 'remove', 'replace'].includes(op))
    return '"op" must be test, add, remove or replace';
  if (typeof path !== 'string' || !/^(\/|$)/.test(path) || (op === 'remove' && path === ''))
    return 'expected a "path" like /items/0';
  if (op !== 'remove' && value === undefined) return 'expected a "value"';
  const has = (parent: unknown, name: string): parent is JsonContainer =>
    (isRecord(parent) || (Array.isArray(parent) && name !== 'length')) &&
    Object.hasOwn(parent, name);
  const names = path.split('/').map((name) => name.replaceAll('~1', '/').replaceAll('~0', '~'));
  const last = names.pop()!;
  const parent = names.reduce<unknown>((one, name) => (has(one, name) ? one[name] : null), top);
  const isEnd = Array.isArray(parent) && (last === '-' || last === `${parent.length}`);
  if (!has(parent, last) && !(op === 'add' && (isEnd || isRecord(parent))))
    return `there is nothing at ${path}`;
  const parts = parent as JsonContainer;
  if (op === 'test')
    return isEqual(copyOf(parts[last]), copyOf(value))
      ? null
      : `there is another value at ${path || 'the top'}`;
  const put = op === 'remove' ? [] : [copyOf(value)];
  if (Array.isArray(parent))
    parent.splice(isEnd ? parent.length : Number(last), op === 'add' ? 0 : 1, ...put);
  else if (op === 'remove') delete parts[last];
  // A plain assignment to __proto__ would not create a field.
  else
    Object.defineProperty(parts, last, {
      value: put[0],
      enumerable: true,
      writable: true,
      configurable: true,
    });
  return null;
}
