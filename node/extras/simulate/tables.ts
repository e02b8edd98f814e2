/** Tables on the simulated ledger: their batches, the confirmations of holders, and their rows. */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import type { MachineLedger } from '../../../protocol/ledger/machines/store.ts';
import {
  type TableHead,
  type TransitionRecord,
  tableStore,
} from '../../../protocol/ledger/tables/store.ts';
import { changeTable } from '../../../protocol/ledger/tables/tables.ts';
import { parseCid } from '../../../protocol/merkle/cid.ts';
import { tableAddress } from '../../../protocol/table/encoding/change.ts';
import { patchOf, roundCountMax } from '../../../protocol/table/encoding/rounds.ts';
import { readPageList, readPages } from '../../../protocol/table/legacy/page.ts';
import { textAt } from '../../../protocol/table/row.ts';
import { defaultLossExponent } from '../../base/defaults.ts';
import { refusalsIn } from '../../client/tables/read/read.ts';
import { trieLines } from '../../program/local-tries.ts';
import {
  checkedValue,
  oneBatch,
  parseRow,
  type TableMessage,
} from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { MachineAnswer, MachineCall } from './call.ts';
import { demand } from './error.ts';
import type { SimulatedJobs } from './jobs.ts';
import type { SimulatedProgram } from './program.ts';

/** The fuel of one message, and the default budget of a batch. A real client measures both. */
const messageFuel = 2n ** 26n;
const batchBudget = 10n ** 12n;

type DeclaredTable = {
  readonly address: Uint8Array;
  /** The number of transition records that were already reported. */
  reported: number;
  /** The lines of one version by key, because invariants read them after every event. */
  cache?: { readonly root: string; readonly lines: ReadonlyMap<string, string> };
};

type SimulatedTableDeps = {
  readonly ledger: () => MachineLedger;
  readonly jobs: SimulatedJobs;
  readonly owner: Uint8Array;
  readonly log: (line: string) => void;
};

export class SimulatedTables {
  readonly #deps: SimulatedTableDeps;
  readonly #tables = new Map<string, DeclaredTable>();
  /** Callbacks that are waiting for a transition, by the tag of its batch. */
  readonly #unanswered = new Map<bigint, MachineCall['answered']>();

  constructor(deps: SimulatedTableDeps) {
    this.#deps = deps;
  }

  has(name: string): boolean {
    return this.#tables.has(name);
  }

  /** Creates a table unless the snapshot has it. Returns whether the table is new. */
  declare(name: string, { id }: SimulatedProgram): boolean {
    const { ledger, owner } = this.#deps;
    const address = tableAddress(ledger().rules.network, owner, name);
    const head = tableStore(ledger().cursor).head(address).get();
    const program = parseCid(id)!;
    this.#tables.set(name, { address, reported: head?.transitions ?? 0 });
    if (head !== null) {
      demand(sameBytes(head.program!, program), `in the snapshot, ${name} has another program`);
      return false;
    }
    const terms = { writers: null, lossExponent: defaultLossExponent, adversary: 'max' } as const;
    const format = ledger().rules.features.trieTables && { separator: null };
    const refusal = changeTable(ledger(), owner, {
      kind: 'create',
      name,
      program,
      ...terms,
      ...format,
    });
    demand(refusal === null, `${name} cannot be created: ${refusal}`);
    return true;
  }

  async send(writer: Uint8Array, call: MachineCall): Promise<void> {
    const { ledger, jobs, owner } = this.#deps;
    const { to, method, answered, budget = batchBudget } = call;
    const isEdit = method === 'edit' && sameBytes(writer, owner);
    const { batch, each } = await contentOf(call, isEdit).catch((error: unknown) => {
      demand(!(error instanceof TableError), `a batch for ${to}: ${(error as Error).message}`);
      throw error;
    });
    const tag = BigInt(ledger().count('next'));
    const failure = changeTable(ledger(), writer, {
      kind: 'apply',
      table: this.#tables.get(to)!.address,
      tag,
      batch: batch && { cid: jobs.put(batch.bytes), bytes: batch.bytes.length },
      each,
      isEdit,
      fuel: messageFuel,
      rounds: roundCountMax,
      program: isEdit ? null : this.head(to).program,
      expected: null,
      budget,
    });
    if (failure === null) this.#unanswered.set(tag, answered);
    else answered?.({ failure, value: null });
  }

  /** Lets the seats confirm new versions, and answers the batches whose transitions have ended. */
  endBlock(): void {
    const ledger = this.#deps.ledger();
    const store = tableStore(ledger.cursor);
    const { seats, seatSet } = ledger.rules;
    for (const [name, declared] of this.#tables) {
      const table = declared.address;
      const stage = store.run(table).get()?.stage;
      if (stage?.kind === 'storing') {
        const patch = patchOf(stage);
        if (patch !== null) this.#deps.jobs.applyPatch(patch);
        for (const { publicKey } of seats)
          changeTable(ledger, publicKey, { kind: 'stored', table, root: stage.root, seatSet });
      }
      while (declared.reported < this.head(name).transitions) {
        const record = store.transition(table, declared.reported++).get()!;
        const answer = this.#answerOf(record);
        this.#deps.log(
          `${name} ends a batch: ${answer.failure ?? `version ${record.version + 1}`}`,
        );
        this.#unanswered.get(record.tag)?.(answer);
        this.#unanswered.delete(record.tag);
      }
    }
  }

  head(name: string): TableHead {
    const declared = this.#tables.get(name);
    demand(declared, `${name} cannot be read before setup has ended`);
    return tableStore(this.#deps.ledger().cursor).head(declared.address).get()!;
  }

  get(name: string, key: string): unknown {
    const line = this.#lines(name).get(key);
    return line === undefined ? undefined : parseRow(line).value;
  }

  rows(name: string): { key: string; value: unknown }[] {
    return Array.from(this.#lines(name).values(), parseRow);
  }

  #lines(name: string): ReadonlyMap<string, string> {
    const { jobs } = this.#deps;
    const { root, format } = this.head(name);
    const declared = this.#tables.get(name)!;
    if (declared.cache?.root !== hex(root)) {
      // Only a snapshot of earlier rules has tables of format 1.
      const lines =
        format === 2
          ? jobs.drive(trieLines(root))
          : jobs.drive(readPages(jobs.drive(readPageList(root)))).flat();
      declared.cache = {
        root: hex(root),
        lines: new Map(lines.map((line) => [textAt(line), line])),
      };
    }
    return declared.cache.lines;
  }

  #answerOf({ outcome, version, refusals }: TransitionRecord): MachineAnswer {
    if (outcome.kind === 'failed') {
      const { code, detail } = outcome.failure;
      return { failure: `${code}${detail && `: ${detail}`}`, value: null };
    }
    const refused = refusals === null ? [] : refusalsIn(this.#deps.jobs.read(refusals));
    return { failure: null, value: { version: version + 1, refusals: refused } };
  }
}

async function contentOf({ to, method, value }: MachineCall, isEdit: boolean) {
  if (method === 'each') return { batch: null, each: checkedValue(value, null, null) };
  demand(isEdit || method === 'apply', `the table ${to} accepts apply and each, not ${method}`);
  const field = isEdit ? 'value' : 'message';
  demand(
    Array.isArray(value) && value.length > 0 && value.every((one) => field in Object(one)),
    `${to} expects a non-empty array of { key, ${field} }`,
  );
  return { batch: await oneBatch(value as TableMessage[]), each: null };
}
