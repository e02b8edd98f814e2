/**
 * Entry point of `anwansi/table`: what the definition of a table imports.
 *
 * A built program gets the same exports from `node/authoring/javascript/definition-module.ts`.
 */
import { ProtocolError, unlessThrown } from '../../protocol/errors.ts';
import {
  checkOpening as checkValidOpening,
  type FieldOpening,
  type FieldPlace,
} from '../verifier/tables/opening.ts';

export { collection, defineData, defineTable } from '../definition/define.ts';
export type {
  BulkCaller,
  QueryContext,
  SignedContext,
  TableDefinition,
  TransactionContext,
  WriteContext,
} from '../definition/types.ts';

/** Whether an opening reveals the private field that is stored at a place. False if it is malformed. */
export function checkOpening(
  place: FieldPlace,
  stored: unknown,
  opening: unknown,
): opening is FieldOpening {
  return (
    unlessThrown(ProtocolError, () => checkValidOpening(place, stored, opening as FieldOpening)) ??
    false
  );
}
