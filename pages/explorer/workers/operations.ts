/** Runs an operation of a definition for the reader: a query on any network, and a call on a development network. */
import * as z from 'zod';
import type { TableSession } from '../../../node/client/tables/session.ts';
import { runBulkOperation } from '../../../node/client/typed/bulk-calls.ts';
import {
  attemptTransaction,
  replyOrThrow,
  signCall,
  submitRequest,
  untilFinish,
} from '../../../node/client/typed/calls.ts';
import { importRows } from '../../../node/client/typed/import/import.ts';
import { networkAccess } from '../../../node/client/typed/network.ts';
import { askProgram } from '../../../node/client/typed/reads.ts';
import { everywhere, fromStored, storedJson } from '../../../node/definition/bigints.ts';
import type { DefinitionOutline } from '../../../node/definition/outline.ts';
import type { OperationKind } from '../../../node/definition/types.ts';
import { TableError } from '../../../node/verifier/tables/error.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';

const outlineSchema = z.looseObject({
  operations: z.record(z.string(), z.string()),
  indexes: z.record(z.string(), z.array(z.string())),
  idParts: z.record(z.string(), z.array(z.string())).optional(),
  migrations: z.array(z.object({ from: z.string().optional() })).optional(),
});

/** Anyone can give a program the mark of a definition. @throws TableError TABLE_NO_DEFINITION */
export function checkedOutline(outline: DefinitionOutline): DefinitionOutline {
  if (outlineSchema.safeParse(outline).success) return outline;
  throw new TableError('TABLE_NO_DEFINITION', 'the table’s program does not describe a definition');
}

/** `account` is the number of the development account that sends a call, or that signs a signed one. */
export type OperationTask = {
  readonly table: string;
  readonly name: string;
  readonly kind: OperationKind;
  readonly input: unknown;
  readonly account: number;
};

/** @throws RefusalError, TableError */
export async function runOperation(
  session: TableSession,
  { table, name, kind, input, account }: OperationTask,
): Promise<{ readonly reply: unknown; readonly version: number }> {
  const access = await networkAccess(session, unhex(table)!);
  switch (kind) {
    case 'query': {
      const { value, version } = await askProgram(access, { key: name, message: { query: input } });
      return { reply: JSON.parse(storedJson(value)), version };
    }
    case 'bulk':
      return { reply: null, version: (await runBulkOperation(access, name, input)).version };
    case 'import': {
      if (!Array.isArray(input) || !input.every((row) => typeof row?.id === 'string'))
        throw new TableError('USAGE', 'an import takes a list such as [{"id": "a", "value": {}}]');
      const rows = fromStored(input, everywhere) as typeof input;
      const { imported, version } = await importRows(access, name, rows);
      return { reply: { imported }, version };
    }
    case 'transaction':
    case 'scan':
    case 'signed': {
      const keys = devAccount(account);
      const sign = async (text: Uint8Array) => ({ signature: keys.sign(text) });
      const signer = { kind: 'ed25519', publicKey: keys.publicKey, sign } as const;
      const outcome = await (kind === 'signed'
        ? submitRequest(access, await signCall(access, name, input, { signer }))
        : attemptTransaction(kind === 'scan' ? untilFinish(access) : access, name, input));
      return {
        reply: JSON.parse(storedJson(replyOrThrow(name, outcome))),
        version: outcome.version,
      };
    }
  }
}
