/** Runs a schema of any library, and turns its issues into refusals. */
import { DefinitionMistake } from './checks.ts';
import type { BuiltInRefusal, Refuser } from './refusals.ts';
import { innerSchemas } from './schema-types.ts';
import type { SchemaIssue, SchemaResult, StandardSchema } from './types.ts';

export type SchemaRun = (value: unknown) => SchemaResult;

type ZodSchema = {
  readonly safeParse: (value: unknown) => {
    readonly data?: unknown;
    readonly error?: { readonly issues: readonly SchemaIssue[] };
  };
};

function plainRunOf(schema: StandardSchema, subject: string): SchemaRun {
  const standard = schema['~standard'];
  // The `validate` of Zod turns an exception into a promise, which a program cannot wait for.
  if (Object(standard).vendor === 'zod' && 'safeParse' in schema)
    return (value) => {
      const { data, error } = (schema as unknown as ZodSchema).safeParse(value);
      return error ?? { value: data };
    };
  return (value) => {
    const result = standard.validate(value);
    if (!('then' in result)) return result;
    result.catch(() => undefined);
    throw new DefinitionMistake(`the schema of ${subject} has thrown, or is asynchronous`);
  };
}

/** The result of a schema for a value that only probes it, or null if it throws. */
export function probe(schema: StandardSchema, value: unknown): SchemaResult | null {
  try {
    return plainRunOf(schema, '')(value);
  } catch {
    return null;
  }
}

/** Zod compiles each object's schema at its first use. That must happen in the build, or each call would pay. */
function compile(schema: StandardSchema, compiled: Set<StandardSchema>): void {
  if (compiled.has(schema)) return;
  compiled.add(schema);
  probe(schema, {});
  for (const inner of innerSchemas(schema)) compile(inner, compiled);
}

/** @param subject - Names the schema in a mistake. */
export function schemaRunOf(schema: StandardSchema | undefined, subject: string): SchemaRun {
  if (schema === undefined) {
    const unexpected = { issues: [{ message: `expected no ${subject}` }] };
    return (value) => (value == null ? { value: undefined } : unexpected);
  }
  compile(schema, new Set());
  return plainRunOf(schema, subject);
}

/** @param subject - Begins the path of the field. */
export function issueText(subject: string, [issue]: readonly SchemaIssue[]): string {
  const { path = [], message } = issue!;
  const names = path.map((part) => String(typeof part === 'object' ? part.key : part));
  return `${[subject, ...names].join('.')}: ${message}`;
}

/** Returns the schema's output, or refuses the call. */
export type ValueParser = (value: unknown) => unknown;

/** Callers use null and undefined for each other, so each counts as the other unless the schema tells them apart. */
function resultOfNothing(run: SchemaRun, given: null | undefined): SchemaResult {
  const outputOf = (result: SchemaResult): unknown =>
    result.issues === undefined ? result.value : undefined;
  const own = run(given);
  const isDecided = given === null ? outputOf(own) === null : outputOf(own) !== undefined;
  if (isDecided) return own;
  const [ofNull, omitted] = given === null ? [own, run(undefined)] : [run(null), own];
  return omitted.issues === undefined && outputOf(ofNull) !== null ? omitted : ofNull;
}

/** Parses an input or an event. One that is omitted gets its default, whatever the schema makes of null. */
export function parserOf(
  schema: StandardSchema | undefined,
  subject: string,
  code: BuiltInRefusal,
  refuse: Refuser,
): ValueParser {
  const run = schemaRunOf(schema, subject);
  return (value) => {
    const result = value == null ? resultOfNothing(run, value) : run(value);
    return result.issues === undefined
      ? result.value
      : refuse(code, issueText(subject, result.issues));
  };
}
