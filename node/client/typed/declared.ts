/**
 * Compares a client's copy of a definition with the outline of the installed program.
 *
 * The two differ during each rolling upgrade, so only an answer that the difference could make wrong is refused.
 * A wrong type is easy to see. The hard case is an optional field that a value lacks: it may be absent, or have
 * another name in the program.
 */
import { isRecord } from '../../definition/checks.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import {
  hasShape,
  innerShape,
  isReadable,
  type ObjectShape,
  shapeOf,
  type ValueShape,
} from '../../definition/shapes.ts';
import { sortedText } from '../../definition/stored.ts';
import type { StandardSchema } from '../../definition/types.ts';
import { RefusalError } from './errors.ts';

export const definitionAdvice = 'use the definition that is installed';

export function undeclared(kind: string, name: string): RefusalError {
  const reason = `the table's program has no ${kind} ${name}; ${definitionAdvice}`;
  return new RefusalError(`a read of ${name}`, { refusal: 'unknown-operation', reason });
}

const knownShapes = { input: new WeakMap(), output: new WeakMap() };

export function ownShape(schema: StandardSchema, side: 'input' | 'output' = 'output'): ValueShape {
  if (!knownShapes[side].has(schema)) knownShapes[side].set(schema, shapeOf(schema, side));
  return knownShapes[side].get(schema);
}

/** The fields that migrations rename or remove. Release 0.8 recorded only the text of a migration. */
export function formerFields(migrations: DefinitionOutline['migrations'], over: string): string[] {
  return (migrations ?? [])
    .flatMap(({ text }) => /^(?:rename|remove) (.*)/.exec(text)?.[1]?.split(', ') ?? [])
    .filter((one) => one.startsWith(`${over}.`))
    .map((one) => one.slice(over.length + 1).replace(/ to .*/, ''));
}

const hasField = (shape: ObjectShape, name: string): boolean => Object.hasOwn(shape.fields, name);

function optionFor(value: unknown, shape: ValueShape | undefined): ValueShape | undefined {
  if (shape?.type !== 'union') return shape;
  const option =
    shape.options.find((one) => hasShape(value, one)) ??
    shape.options.find((one) => isReadable(value, one));
  return optionFor(value, option);
}

/** An object inside a value, with its shape for the client and, if that is known, for the program. */
export type ComparedObject = {
  readonly path: readonly string[];
  readonly value: Record<string, unknown>;
  readonly own: ObjectShape;
  readonly installed: ObjectShape | undefined;
};

export function* objectsIn(
  value: unknown,
  shapes: readonly [own: ValueShape | undefined, installed: ValueShape | undefined],
  path: readonly string[] = [],
): Generator<ComparedObject> {
  if (typeof value !== 'object' || value === null || shapes[0] === undefined) return;
  const [own, other] = shapes.map((shape) => optionFor(value, shape));
  if (isRecord(value) && own?.type === 'object')
    yield { path, value, own, installed: other?.type === 'object' ? other : undefined };
  for (const [at, part] of Object.entries(value))
    if (typeof part === 'object')
      yield* objectsIn(part, [innerShape(own, at), innerShape(other, at)], [...path, at]);
}

/** The top-level fields that the client's migrations, and those of the program, rename or remove. */
export type FormerFields = {
  readonly own: readonly string[];
  readonly installed: readonly string[];
};

/**
 * The path of an optional field that the object lacks, if the client cannot be sure what that means.
 * @param former - Null for an event, which keeps the form that it was emitted in.
 */
export function doubtfulField(
  { path, value, own, installed }: ComparedObject,
  former: FormerFields | null,
): string | undefined {
  const atTop = path.length === 0 ? former : null;
  const isForeign = (name: string): boolean => !hasField(own, name) && !atTop?.own.includes(name);
  const isStray = (name: string): boolean =>
    isForeign(name) && own.rest === undefined && !(installed && hasField(installed, name));
  const isDoubtful = ([name, field]: [string, ValueShape]): boolean => {
    if (Object.hasOwn(value, name)) return false;
    if (installed && hasField(installed, name))
      return former === null
        ? Object.keys(value).some(isStray)
        : sortedText(field.default) !== sortedText(installed.fields[name]!.default);
    if (atTop?.installed.includes(name)) return true;
    if (installed) return Object.keys({ ...installed.fields, ...value }).some(isForeign);
    return field.default !== undefined && Object.keys(value).some(isStray);
  };
  const name = Object.entries(own.fields).find(isDoubtful)?.[0];
  return name && [...path, name].join('.');
}

/** The path of a field of an input that the client declares, and that the program would ignore. */
export function ignoredField({ path, value, own, installed }: ComparedObject): string | undefined {
  if (installed === undefined || installed.rest !== undefined) return undefined;
  const isIgnored = (name: string): boolean =>
    value[name] !== undefined && hasField(own, name) && !hasField(installed, name);
  const name = Object.keys(value).find(isIgnored);
  return name && [...path, name].join('.');
}
