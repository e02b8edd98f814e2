/** Runs a query in this computer's sandbox: the jobs that a network would run, without a receipt. */
import { limit, mapLimit } from '../../../base/async.ts';
import type { CallOutcome } from '../../../base/interfaces.ts';
import type { SingleRun, StagedPlan } from '../../../engines/sql/choose-run.ts';
import { sqlFuel } from '../../../engines/sql/job.ts';
import { type LoadedTable, tableInputs } from '../../../engines/sql/load-tables.ts';
import { stageProgram } from '../../../engines/sql/stages/engine-program.ts';
import type { ReadableItems } from '../../../engines/sql/stages/host.ts';
import type {
  ScannedTable,
  StagedRun,
  StageHost,
  StageJob,
} from '../../../engines/sql/stages/run.ts';
import type { Scratch, StoredBytes } from '../../jobs/host.ts';
import type { JobSession } from '../../jobs/plan.ts';
import { hostStages } from './host-stages.ts';
import type { OpenedQuery } from './open-query.ts';
import { mapItem, notRun, QueryFailure, type QuerySandbox, valueOrFailure } from './sandbox.ts';
import { readReported } from './upload-tables.ts';

export type LocalSession = Pick<JobSession, 'executor' | 'files' | 'signal' | 'emit'> & {
  readonly scratch: Scratch;
  /** The number of items that run at the same time. */
  readonly width: number;
  /** The limit for each item. Default: the most that a network allows. */
  readonly fuel?: bigint;
};

/** What one execution of a job took. */
export type JobUsage = {
  /** The table that the job scans, if any. */
  readonly table: string | undefined;
  readonly items: number;
  readonly fuel: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
};

export type LocalRun = Omit<StagedRun<JobUsage>, 'claim'> & {
  /** Set if the query ran in stages. */
  readonly claim?: Uint8Array;
};

/** Reads the tables into scratch space. Their types, and so the plan, are known only after the last row. */
export async function localTables(
  opened: OpenedQuery,
  session: LocalSession,
): Promise<readonly LoadedTable[]> {
  const tables = tableInputs(opened, opened.sources).map((input) => ({
    input,
    items: scratchItems(session.scratch),
  }));
  await readReported(
    tables.map(({ input, items }) => [input, ({ bytes }) => items.add(bytes)]),
    session,
  );
  return tables.map(({ input, items }) => ({ ...input.described(), ...items.end() }));
}

/** Keeps the items of one table in scratch space. */
export function scratchItems(scratch: Scratch): {
  readonly add: (bytes: Uint8Array) => Promise<unknown>;
  readonly end: () => ReadableItems;
} {
  const items: (StoredBytes & { readonly length: number })[] = [];
  return {
    add: async (bytes) => items.push({ ...(await scratch.store(bytes)), length: bytes.length }),
    end: () => ({
      items: items.length,
      bytes: items.reduce((sum, { length }) => sum + length, 0),
      item: async (index) => {
        const bytes = new Uint8Array(items[index]!.length);
        await items[index]!.read(bytes, 0);
        return bytes;
      },
    }),
  };
}

/** @throws SqlError */
export async function runLocally(
  run: SingleRun | StagedPlan,
  { engine, tables }: { readonly engine: Uint8Array; readonly tables: readonly ScannedTable[] },
  session: LocalSession,
): Promise<LocalRun> {
  const { files, signal, emit } = session;
  const programPath = await files.write(run.kind === 'job' ? run.program : stageProgram(engine));
  const hostFor = (stop: AbortSignal): StageHost<JobUsage> =>
    localHost({ ...session, signal: stop }, programPath);
  try {
    if (run.kind === 'job') {
      const input = tables.find(({ name }) => name === run.input.name)!;
      return await runSingle(run, input, hostFor(signal), { ...session, programPath });
    }
    const warn = (text: string): void => emit({ kind: 'warning', text });
    return await hostStages(run, tables, hostFor, { signal, warn });
  } finally {
    await files.remove(programPath);
  }
}

export function localHost(session: LocalSession, programPath: string): StageHost<JobUsage> {
  const { signal, emit, scratch, width } = session;
  const running = limit(width);
  const sandbox = { ...session, programPath };
  return {
    store: scratch.store,
    tryItem: async (parameters, item, onFuel) => {
      const mapped = await mapItem(sandbox, parameters, item, session.fuel);
      onFuel?.(mapped.measured.fuel);
      return valueOrFailure(mapped);
    },
    runJob: async (job, keep) => {
      emit({ kind: 'detail', text: `stage: ${job.label}` });
      const usage = {
        table: job.scan?.table,
        items: job.items,
        fuel: 0,
        readBytes: 0,
        writtenBytes: 0,
      };
      const runItem = async (index: number): Promise<void> => {
        const mapped = await mapItem(sandbox, job.parameters, await job.item(index), session.fuel);
        await keep(index, valueOrFailure(mapped));
        usage.fuel += Number(mapped.measured.fuel);
        usage.readBytes += mapped.measured.bytes!;
        usage.writtenBytes += mapped.measured.valueBytes!;
      };
      await mapLimit([...Array(job.items).keys()], width, (index) =>
        running(signal, () => runItem(index)),
      );
      return usage;
    },
  };
}

/** Values are folded when this many are waiting, which bounds their memory. */
const waitingCountMax = 8;

async function runSingle(
  { plan: { parameters }, onlyItem }: SingleRun,
  input: ScannedTable,
  host: StageHost<JobUsage>,
  { executor, programPath, signal }: QuerySandbox,
): Promise<LocalRun> {
  const checked = (outcome: CallOutcome): Uint8Array => {
    signal.throwIfAborted();
    if (outcome.kind === 'ok') return outcome.value;
    throw outcome.kind === 'local'
      ? notRun(outcome.reason)
      : new QueryFailure({ ...outcome, said: outcome.reason });
  };
  const waiting: Uint8Array[] = [];
  const fold = async (): Promise<Uint8Array> =>
    checked(await executor.fold(programPath, waiting.splice(0), sqlFuel, signal));
  const job: StageJob = {
    ...input,
    ...(onlyItem && { items: 1, item: async () => onlyItem }),
    label: `query ${input.name}`,
    parameters,
    isLast: true,
    scan: { table: input.name, first: 0 },
  };
  const usage = await host.runJob(job, async (_, value) => {
    if (waiting.push(value) >= waitingCountMax) waiting.push(await fold());
  });
  const result = checked(
    await executor.render(programPath, parameters, await fold(), sqlFuel.render, signal),
  );
  return { result, stages: [{ label: job.label, inputs: [], jobs: [usage] }] };
}
