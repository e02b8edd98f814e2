/** Adds the hint of its operation to each call that a typed client sends. */
import { fromStored } from '../../definition/bigints.ts';
import { placesOf } from '../../definition/shapes.ts';
import type { TableDefinition } from '../../definition/types.ts';
import type { TableMessage } from '../../verifier/tables/batch.ts';
import type { WriterSendOptions } from '../tables/write-types.ts';
import type { TableAccess } from './access.ts';

type Operations = TableDefinition['operations'];

/** The input of a signed request is in its body, so the back end computes the hint, and no signature covers it. */
function hintOf(operations: Operations, { key, message }: TableMessage): WriterSendOptions['hint'] {
  const compute = operations[key]?.hint;
  if (compute === undefined) return null;
  const { input, signed } = message as { input?: unknown; signed?: { body: string } };
  try {
    // The function gets a copy, so that it cannot change what is sent.
    const text: string | undefined = signed?.body ?? JSON.stringify(input);
    const copy = text === undefined ? undefined : JSON.parse(text);
    const hint = compute(fromStored(copy, placesOf(operations[key]!.input)));
    if (hint instanceof Promise) hint.catch(() => {});
    return typeof hint === 'string' || typeof hint === 'number' ? hint : null;
  } catch {
    // No schema has checked the input yet. If it is invalid, the program refuses the call.
    return null;
  }
}

export function withHints(access: TableAccess, operations: Operations): TableAccess {
  return {
    ...access,
    send: (line, deadline) => access.send(line, { ...deadline, hint: hintOf(operations, line) }),
  };
}
