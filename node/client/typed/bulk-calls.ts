/** Sends the batches of bulk operations and the building of indexes. */

import { unhex } from '../../../protocol/bytes.ts';
import { checkFields, demand } from '../../definition/checks.ts';
import { sliceCount } from '../../definition/keys.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import type { PreparedBulk } from '../../definition/program.ts';
import { checkedValue, type TableMessage } from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { AppliedBatch } from '../tables/batches/result.ts';
import { batchName, type TicketKeeper } from '../tables/batches/tickets.ts';
import { writeError } from '../tables/order/outcome.ts';
import type { BulkCallOptions, SentBatch, TableAccess, TicketedOptions } from './access.ts';
import { beforeWrite } from './calls.ts';
import { outlineIn } from './outline.ts';
import { askProgram } from './reads.ts';

/** `batches` has the receipt and the cost of each batch, and is empty for a table in memory. */
export type BulkOutcome = { readonly version: number; readonly batches: readonly AppliedBatch[] };

const optionNames = ['fuel', 'budget', 'onProgress', 'timeoutMs', 'signal'];
/** About half of what fits into a round with short keys. */
const entriesPerBatch = 500_000;
/** The fuel for each row is first estimated from a sample, which can miss the collection. */
const laterFuels = [2n ** 20n, 2n ** 23n, 2n ** 26n];

function hasFailedWith(error: unknown, code: string): boolean {
  return error instanceof TableError && error.code === code && !Reflect.get(error, 'mayBeApplied');
}

export async function applyToEach(
  access: TableAccess,
  each: unknown,
  options: TicketedOptions,
): Promise<SentBatch> {
  const fuels = options.fuel === undefined ? [undefined, ...laterFuels] : [options.fuel];
  for (;;) {
    try {
      return await access.apply(null, { ...options, each, fuel: fuels.shift() });
    } catch (error) {
      if (fuels.length === 0 || !hasFailedWith(error, 'STEP_OUT_OF_FUEL')) throw error;
    }
  }
}

export function bulkOutcomeOf(sent: readonly SentBatch[], before: number): BulkOutcome {
  const batches = sent.flatMap(({ applied }) => applied ?? []);
  return { version: sent.at(-1)?.version ?? before, batches };
}

/** Asks the installed program, before anything is paid. */
export function askFirst<T>(access: TableAccess, line: TableMessage, options: BulkCallOptions) {
  return beforeWrite(() => {
    checkFields('a bulk call', options, optionNames);
    return askProgram<T>(access, line, { signal: options.signal });
  });
}

export async function describeTable(
  access: TableAccess,
  options: BulkCallOptions = {},
): Promise<DefinitionOutline> {
  return beforeWrite(async () => {
    checkFields('a bulk call', options, optionNames);
    return outlineIn(await access.latest({ signal: options.signal }));
  });
}

/** The batch cannot name its ticket, because its copy of the settings and its fuel can differ between attempts. */
function operationTicket(
  { address, writer }: TableAccess,
  key: string,
  input: unknown,
  tickets: TicketKeeper,
): TicketKeeper {
  const each = `${key} ${checkedValue({ prepare: input ?? null }, key, null)}`;
  const name = batchName(unhex(writer)!, {
    table: unhex(address)!,
    cid: null,
    each,
    isEdit: false,
  });
  return {
    get: () => tickets.get(name),
    set: (_, ticket) => tickets.set(name, { ...ticket, terms: {} }),
  };
}

export async function runBulkOperation(
  access: TableAccess,
  name: string,
  input: unknown,
  { tickets, ...options }: TicketedOptions = {},
): Promise<BulkOutcome> {
  const line = { key: name, message: { prepare: input } };
  const { value, version } = await askFirst<PreparedBulk>(access, line, options).catch(
    (error: unknown) => {
      // This may be the retry of a batch whose ticket has not been looked at.
      throw writeError(error, tickets !== undefined);
    },
  );
  const each = { bulk: name, settings: value.settings, input };
  const terms = { ...options, tickets: tickets && operationTicket(access, name, input, tickets) };
  return bulkOutcomeOf([await applyToEach(access, each, terms)], version);
}

/** Builds all indexes of a collection, in as many batches as their entries need. It is safe to repeat. */
export async function buildIndexes(
  access: TableAccess,
  input: { readonly collection: string },
  options: BulkCallOptions = {},
): Promise<BulkOutcome> {
  const { indexes } = await describeTable(access, options);
  const collection = input?.collection;
  const names = Object.keys(indexes);
  const { rowCount, version } = await beforeWrite(() => {
    demand(names.includes(collection), `reindex needs { collection }, one of: ${names.join(', ')}`);
    return access.latest({ signal: options.signal });
  });
  const entryCountMax = Math.max(1, rowCount * indexes[collection]!.length);
  let width = Math.ceil(sliceCount / Math.ceil(entryCountMax / entriesPerBatch));
  const sent: SentBatch[] = [];
  for (let from = 0; from < sliceCount; ) {
    const to = Math.min(sliceCount, from + width);
    try {
      sent.push(await applyToEach(access, { reindex: collection, from, to }, options));
      from = to;
    } catch (error) {
      if (width === 1 || !hasFailedWith(error, 'TABLE_TOO_LARGE')) throw error;
      width = Math.ceil(width / 2);
    }
  }
  return bulkOutcomeOf(sent, version);
}
