/** Takes inputs and events through their schemas. */
import { fromStored } from './bigints.ts';
import { patternsOf } from './patterns.ts';
import type { BuiltInRefusal, Refuser } from './refusals.ts';
import { issueText, type SchemaRun, schemaRunOf } from './schemas.ts';
import { placesOf } from './shapes.ts';
import type { ValueFunctions } from './stored.ts';
import type { SchemaResult, StandardSchema } from './types.ts';

/** Takes the stored form of a value. Returns the schema's output, or refuses the call. */
export type ValueParser = (value: unknown) => unknown;

/** Callers use null and undefined for each other, so each counts as the other if the schema has no use for it. */
function resultOfNothing(run: SchemaRun, given: null | undefined): SchemaResult {
  const own = run(given);
  const isAccepted = own.issues === undefined;
  if (isAccepted && (given === null || own.value !== undefined)) return own;
  const other = run(given === null ? undefined : null);
  if (other.issues !== undefined) return own;
  return isAccepted && other.value !== null ? own : other;
}

/** Parses an input or an event. One that is omitted gets its default, whatever the schema makes of null. */
export function parserOf(
  schema: StandardSchema | undefined,
  subject: string,
  code: BuiltInRefusal,
  refuse: Refuser,
  copy: ValueFunctions['copy'],
): ValueParser {
  const run = schemaRunOf(schema, subject);
  const { exact } = patternsOf(schema);
  const parse: ValueParser = (value) => {
    const copied = copy(value, exact);
    if (copied != null) return copied;
    const result = value == null ? resultOfNothing(run, value) : run(value);
    return result.issues === undefined
      ? result.value
      : refuse(code, issueText(subject, result.issues));
  };
  const bigints = placesOf(schema);
  return bigints === null ? parse : (value) => parse(fromStored(value, bigints));
}
