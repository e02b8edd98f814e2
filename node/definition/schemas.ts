/** Runs a schema of any library, and describes its issues. */
import { DefinitionMistake } from './checks.ts';
import { innerSchemas, schemaCountMax } from './schema-types.ts';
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
function compile(outermost: StandardSchema): void {
  const found = new Set([outermost]);
  for (const schema of found) {
    probe(schema, {});
    if (found.size < schemaCountMax) for (const inner of innerSchemas(schema)) found.add(inner);
  }
}

/** @param subject - Names the schema in a mistake. */
export function schemaRunOf(schema: StandardSchema | undefined, subject: string): SchemaRun {
  if (schema === undefined) {
    const unexpected = { issues: [{ message: `expected no ${subject}` }] };
    return (value) => (value == null ? { value: undefined } : unexpected);
  }
  compile(schema);
  return plainRunOf(schema, subject);
}

/** @param subject - Begins the path of the field. */
export function issueText(subject: string, [issue]: readonly SchemaIssue[]): string {
  const { path = [], message } = issue!;
  const names = path.map((part) => String(typeof part === 'object' ? part.key : part));
  return `${[subject, ...names].join('.')}: ${message}`;
}
