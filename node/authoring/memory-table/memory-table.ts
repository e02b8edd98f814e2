/**
 * Entry point of `anwansi/table/test`: a table in memory with the interface of a typed client.
 *
 * Only two parts differ from a network. `memory-access.ts` replaces the node and the validators, and runs
 * their rules for tables on a trie in memory. `source-sandbox.ts` replaces the built program, unless the test
 * asks for that.
 */
import { resolve } from 'node:path';
import { hash } from '../../../protocol/crypto/hash.ts';
import { transactionFuel } from '../../base/defaults.ts';
import type { Executor } from '../../base/interfaces.ts';
import { type RequestSigner, signerId } from '../../client/requests/request.ts';
import { checkTerms } from '../../client/tables/batches/request.ts';
import { typedClient } from '../../client/typed/client.ts';
import type { TableClient } from '../../client/typed/client-types.ts';
import { outlineKey } from '../../client/typed/outline.ts';
import { checkFields, demand } from '../../definition/checks.ts';
import type { TableDefinition } from '../../definition/types.ts';
import { loadProgram } from '../load-program.ts';
import { testSigner } from '../test-signers.ts';
import {
  builtProgram,
  emptyState,
  inTurn,
  type MemoryProgram,
  memoryAccess,
  wakeWatchers,
} from './memory-access.ts';
import { sourceProgram } from './source-sandbox.ts';

/** The options of {@link memoryTable}. */
export type MemoryTableOptions = {
  /**
   * A built program to run in place of the source: its folder, its file or its bytes. Null runs the source.
   * Default: the environment variable ANWANSI_TEST_PROGRAM.
   */
  readonly program?: string | Uint8Array | null | undefined;
  /** The chain's time at the start. Default: the present. */
  readonly timeMs?: number | undefined;
  /** The limit of each transaction, as for `openTable`. Only a built program can have a lower one. Default: 2^26. */
  readonly fuel?: bigint | undefined;
};

/** A client of a table in memory. */
export type MemoryTable<T extends TableDefinition> = TableClient<T> & TestControls<T>;

/** The methods that only a table in memory has. */
export type TestControls<T extends TableDefinition> = {
  /** A client of the same table for another writer. The table belongs to the writer named `owner`. */
  readonly $as: (name: string) => MemoryTable<T>;
  /** An end user, whose key depends only on the name. */
  readonly $signer: (name: string) => RequestSigner & { readonly id: string };
  /** The chain's time, which moves only when you set it. Whatever is due runs when you next use the table. */
  readonly $clock: { timeMs: number };
  /** Keeps scans from finishing until you call its result, so that a test can write after the scanned version. */
  readonly $holdScans: () => () => void;
  /** Replaces the program with the source of a definition or its built program, and returns a client for it. */
  readonly $install: <Next extends TableDefinition>(
    definition: Next,
    program?: MemoryTableOptions['program'],
  ) => Promise<MemoryTable<Next>>;
  /** The fuel of the last transaction or query. It is 0 unless a built program runs. */
  readonly $fuel: () => bigint;
};

async function openProgram(
  definition: TableDefinition,
  program: string | Uint8Array | null,
): Promise<MemoryProgram> {
  if (!program) return sourceProgram(definition);
  return builtProgram(
    typeof program === 'string' ? (await loadProgram(program, resolve)).bytes : program,
  );
}

const accountOf = (name: string): Uint8Array => hash('dev', `writer ${name}`);

/**
 * Creates an empty table for a test, and returns the client of its owner.
 * @example
 * ```ts
 * import { memoryTable } from 'anwansi/table/test';
 * import definition from './source/program.ts';
 *
 * const shop = await memoryTable(definition);
 * await shop.setSettings({ percent: 2 });
 * await shop.open({ name: 'ama', branch: 'north', cents: 100 });
 * const outcome = await shop.pay.attempt({ from: 'ama', to: 'jonas', cents: 101 });
 * if (!outcome.ok) console.log(outcome.refusal); // not-enough-money
 * ```
 */
export async function memoryTable<T extends TableDefinition>(
  definition: T,
  options: MemoryTableOptions = {},
): Promise<MemoryTable<T>> {
  checkFields('memoryTable', options, ['program', 'timeMs', 'fuel']);
  const { program = process.env.ANWANSI_TEST_PROGRAM ?? null, timeMs = Date.now() } = options;
  const { fuel: fuelMax = transactionFuel } = options;
  checkTerms({ fuel: fuelMax });
  let fuel = 0n;
  const metered = async (...wanted: Parameters<typeof openProgram>): Promise<MemoryProgram> => {
    const canHonorFuel = Boolean(wanted[1]) || fuelMax >= transactionFuel;
    demand(canHonorFuel, 'the source counts no fuel, so a lower limit needs the option program');
    const { sandbox, runtime } = await openProgram(...wanted);
    const transact: Executor['transact'] = async (...given) => {
      const outcome = await sandbox.executor.transact!(...given);
      // The client asks for the outline on its own, so that is not the user's last call.
      const isOutline = given[0].task.lines[0]?.startsWith(`["${outlineKey}"`);
      if (outcome.kind === 'transacted' && !isOutline) fuel = outcome.notes[0]?.fuel ?? 0n;
      return outcome;
    };
    return { sandbox: { ...sandbox, executor: { ...sandbox.executor, transact } }, runtime };
  };
  const first = await metered(definition, program);
  const state = emptyState(accountOf('owner'), first, timeMs, BigInt(fuelMax));
  const clientOf = <Own extends TableDefinition>(own: Own, writer: string): MemoryTable<Own> =>
    Object.assign(
      typedClient(own, memoryAccess(state, accountOf(writer))),
      controlsOf(own, writer),
    );
  const controlsOf = <Own extends TableDefinition>(
    own: Own,
    writer: string,
  ): TestControls<Own> => ({
    $as: (name) => clientOf(own, name),
    $signer: (name) => ({ ...testSigner(name), id: signerId(testSigner(name)) }),
    $clock: state.clock,
    $holdScans: () => {
      const hold = {};
      state.schedule.holds.add(hold);
      return () => {
        state.schedule.holds.delete(hold);
        wakeWatchers(state);
      };
    },
    $install: async (next, built = null) => {
      const program = await metered(next, built);
      await inTurn(state, async () => {
        state.program = program;
        state.schedule.reset();
        wakeWatchers(state);
      });
      return clientOf(next, writer);
    },
    $fuel: () => fuel,
  });
  return clientOf(definition, 'owner');
}
