/** A table in memory to which definitions are deployed, with control over what happens between the pieces. */
import {
  emptyState,
  type MemoryProgram,
  memoryAccess,
} from '../../../node/authoring/memory-table/memory-access.ts';
import { sourceProgram } from '../../../node/authoring/memory-table/source-sandbox.ts';
import { type DeploymentTarget, prepareDeployment } from '../../../node/client/deploy/deploy.ts';
import { checkEdit, repairEdit } from '../../../node/client/deploy/edit.ts';
import { typedClient } from '../../../node/client/typed/client.ts';
import type { TableDefinition } from '../../../node/definition/types.ts';
import { oneBatch } from '../../../node/verifier/tables/batch.ts';
import { TableError } from '../../../node/verifier/tables/error.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { grains, spanQuery } from '../../../protocol/table/trie/view.ts';
import type { Untyped } from './untyped.ts';

type Interference = {
  readonly beforeInstall?: () => Promise<unknown>;
  readonly afterInstall?: () => void;
  /** Runs before each transaction of the deployment. It interrupts the deployment if it throws. */
  readonly beforeSend?: (message: unknown) => Promise<unknown>;
  /** Pretends that the table cannot pay for a scan. */
  readonly isStalled?: boolean;
  readonly rowsPerShare?: number;
  readonly isDevelopment?: boolean;
  /** Who deploys. Default: the first owner. */
  readonly writer?: Uint8Array;
};

export async function deploymentScene(first: TableDefinition, otherOwners: Uint8Array[] = []) {
  const owner = devAccount(0).publicKey;
  const stranger = devAccount(1).publicKey;
  const programs = new Map<TableDefinition, MemoryProgram>();
  const programOf = async (definition: TableDefinition) => {
    if (!programs.has(definition)) programs.set(definition, await sourceProgram(definition));
    return programs.get(definition)!;
  };
  const prepare = async (definition: TableDefinition, options = {}) => {
    const program = await programOf(definition);
    return prepareDeployment(access, { ...program, programId: program }, options);
  };
  const empty = emptyState(owner, await programOf(first), Date.UTC(2027, 0, 1));
  const state = { ...empty, owners: [owner, ...otherOwners] };
  const access = memoryAccess(state, owner);
  const clientOf = (own: TableDefinition): Untyped => typedClient(own, access);
  /** The bulk batches that deployments have sent. */
  const counts = { batches: 0 };
  const targetOf = (own: Interference, definition: TableDefinition) => {
    const { writer = owner, beforeSend, isStalled = false } = own;
    const sender = memoryAccess(state, writer);
    let queue: Promise<unknown> = Promise.resolve();
    const send: DeploymentTarget['send'] = (line) => {
      const sent = queue.then(async () => {
        await beforeSend?.(line.message);
        if (state.program !== programs.get(definition))
          throw new TableError('TABLE_OTHER_PROGRAM', 'the table has another program');
        return sender.send(line, {});
      });
      queue = sent;
      return sent;
    };
    const apply: typeof sender.apply = (...given) => {
      counts.batches++;
      return sender.apply(...given);
    };
    return { access: { ...sender, apply }, send, isStalled: async () => isStalled };
  };
  const deploy = async (definition: TableDefinition, own: Interference = {}) => {
    const { rowsPerShare = 1_000_000, isDevelopment } = own;
    const { run, ...plan } = await prepare(definition, { rowsPerShare, isDevelopment });
    await run({
      ...targetOf(own, definition),
      install: async (checked) => {
        await own.beforeInstall?.();
        if (state.program !== checked.programId)
          throw new TableError('TABLE_SETTINGS_CHANGED', 'another program was installed');
        state.program = await programOf(definition);
        own.afterInstall?.();
        return access.latest({});
      },
    });
    return plan;
  };
  /** Checks and makes an edit. Returns the function that repairs the indexes. */
  const edit = async (rows: Record<string, unknown>, each: 'null' | null = null) => {
    const given = await oneBatch(Object.entries(rows).map(([key, value]) => ({ key, value })));
    const batch = await checkEdit(await access.latest({}), { batch: given, each });
    await access.apply(batch, { isEdit: true, ...(each && { each: null }) });
    const [definition] = [...programs].find(([, program]) => program === state.program)!;
    return async (own: Interference = {}) =>
      repairEdit(targetOf(own, definition), await access.latest({}));
  };
  return {
    access,
    counts,
    stranger: memoryAccess(state, stranger),
    table: clientOf(first),
    clientOf,
    deploy,
    edit,
    plan: prepare,
    /** From now on, a requested scan does not run. */
    holdScans: () => void state.schedule.holds.add({}),
    /** As `table configure --unchecked` does, without any check. */
    install: async (definition: TableDefinition) => {
      state.program = await programOf(definition);
      return clientOf(definition);
    },
    rows: (): Record<string, unknown> =>
      Object.fromEntries(
        state.view.pieces(spanQuery(grains.rows)).map(({ line }) => JSON.parse(line!)),
      ),
  };
}

/** A definition with the same few operations for any data. */
export function withPlainOperations(data: Untyped): Untyped {
  const any = { '~standard': { version: 1, validate: (value: unknown) => ({ value }) } };
  const call = ({ db }: Untyped, [name, method, ...given]: Untyped[]) => db[name][method](...given);
  const allow = (): boolean => true;
  const [first] = Object.keys(data.data.rows);
  return {
    data: data.data,
    options: {},
    operations: {
      write: data.transaction(any, call),
      read: data.query(any, call),
      patch: data.transaction(any, ({ db }: Untyped, [name, id, fields]: Untyped[]) =>
        db[name].update(id, (row: object) => ({ ...row, ...fields })),
      ),
      patchAll: data.bulk({
        over: first,
        allow,
        input: any,
        run: ({ row }: Untyped, fields: object | null) => (fields ? { ...row, ...fields } : row),
      }),
      load: data.import({ allow }),
    },
  };
}
