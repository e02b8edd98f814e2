/** Checks values against their schemas, and finds mistakes in the use of the library. */
import type { BuiltInRefusal, Refuser } from './refusals.ts';
import type { SchemaResult, StandardSchema } from './types.ts';

/** A mistake in the code that uses the library. */
export class DefinitionMistake extends TypeError {
  readonly code = 'USAGE';
}

export function demand(isMet: boolean, message: string): asserts isMet {
  if (!isMet) throw new DefinitionMistake(message);
}

export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

export function hasOnly(
  value: unknown,
  names: readonly string[],
): value is Record<string, unknown> {
  if (!isRecord(value)) return false;
  for (const name in value) if (!names.includes(name)) return false;
  return true;
}

/** A misspelled field could be a safeguard, so none is ignored. */
export function checkFields(owner: string, given: unknown, names: readonly string[]): void {
  if (hasOnly(given, names)) return;
  const other = Object.keys(isRecord(given) ? given : {}).find((name) => !names.includes(name));
  const found = other === undefined ? '' : `, but not "${other}"`;
  throw new DefinitionMistake(`${owner} takes { ${names.join(', ')} }${found}`);
}

export function checkSchema(owner: string, schema: unknown): void {
  const isSchema = Object(schema)['~standard']?.version === 1;
  demand(isSchema, `${owner} needs a Standard Schema, such as one of Valibot or Zod`);
}

/** Returns the schema's output, or refuses the call. */
export type ValueParser = (value: unknown) => unknown;

/** @param subject - Begins the path of a field in a refusal. */
export function parserOf(
  schema: StandardSchema | undefined,
  subject: string,
  code: BuiltInRefusal,
  refuse: Refuser,
): ValueParser {
  if (schema === undefined)
    return (value) => (value == null ? undefined : refuse(code, `expected no ${subject}`));
  const standard = schema['~standard'];
  // Zod compiles a schema at its first use. That must happen in the build, or each call would pay for it.
  try {
    const trial = standard.validate({});
    if ('then' in trial) trial.catch(() => undefined);
  } catch {}
  return (value) => {
    const result = standard.validate(value) as SchemaResult;
    if ('then' in result)
      throw new DefinitionMistake(`the schema of ${subject} has thrown, or is asynchronous`);
    if (result.issues === undefined) return result.value;
    // JSON has null in place of an omitted input.
    const omitted = value === null ? standard.validate(undefined) : result;
    if ('value' in omitted && omitted.issues === undefined) return omitted.value;
    const { path = [], message } = result.issues[0]!;
    const names = path.map((part) => String(typeof part === 'object' ? part.key : part));
    return refuse(code, `${[subject, ...names].join('.')}: ${message}`);
  };
}
