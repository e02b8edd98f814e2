/** Gives a typed client its access to a table on a network. */
import { hex } from '../../../protocol/bytes.ts';
import { poll } from '../../base/async.ts';
import { spanText } from '../../base/text.ts';
import { separator } from '../../definition/keys.ts';
import { definitionRuntime, isDefinitionProgram } from '../../program/kind.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { awaitOutcome } from '../requests/outcome.ts';
import { provedRange } from '../tables/read/range.ts';
import { provedRow } from '../tables/read/read.ts';
import { remoteTrie } from '../tables/read/trie-version.ts';
import { type TableSession, withSignal } from '../tables/session.ts';
import { tableAccountOf } from '../tables/tables.ts';
import { applyBatch } from '../tables/write/apply.ts';
import { programOf } from '../tables/write/entry.ts';
import type { OpenedVersion, ReadPoint, RecencyOptions, TableAccess } from './access.ts';

/** How long a read waits for a node that is behind. */
const catchUp = { intervalMs: 200, timeoutMs: 10_000 };

function noDefinition(name: string): TableError {
  const message = `the table ${name} needs the program of a definition, and the separator ${separator}`;
  return new TableError('TABLE_NO_DEFINITION', message);
}

async function openLatest(session: TableSession, table: Uint8Array): Promise<OpenedVersion> {
  const latest = await provedRow(session, table, '-');
  const { head, blockTimeMs } = latest;
  const { name, program, createdMs } = head;
  if (program === null || createdMs === undefined || head.separator !== separator)
    throw noDefinition(name);
  return {
    version: head.version,
    timeMs: blockTimeMs,
    scope: { table: hex(table), createdMs },
    rowCount: head.rows,
    open: remoteTrie(session.ask, table, head),
    proveRange: async (prefix) => (await provedRange(session, table, prefix, {}, latest)).proof,
    runtime: async () => definitionRuntime((await programOf(session, program)).bytes),
    withProgram: async (use) => {
      const { bytes } = await programOf(session, program);
      if (!isDefinitionProgram(bytes)) throw noDefinition(name);
      const executor = await session.executor();
      const programPath = await executor.files.write(bytes);
      return use({ executor, programPath, signal: session.signal }).finally(() =>
        executor.files.remove(programPath),
      );
    },
  };
}

/** Why a version is too old, or null. */
function stalenessOf(found: ReadPoint, seen: ReadPoint, wanted: RecencyOptions): string | null {
  const version = Math.max(seen.version, wanted.minVersion ?? 0);
  const ageMs = Date.now() - found.timeMs;
  if (found.version < version) return `version ${found.version}, but ${version} is needed`;
  if (found.timeMs < seen.timeMs) return 'an earlier block than before';
  return ageMs > (wanted.maxAgeMs ?? Infinity) ? `a block that is ${spanText(ageMs)} old` : null;
}

/** @throws TableError TABLE_UNKNOWN, TABLE_NO_DEFINITION */
export async function networkAccess(
  session: TableSession,
  table: Uint8Array,
  fuel?: bigint,
): Promise<TableAccess> {
  const address = hex(table);
  const tables = tableAccountOf(session);
  const writer = tables.writer(address, { entry: 'transact', fuel });
  let seen: ReadPoint = { version: 0, timeMs: 0 };
  const advance = (version: number, timeMs = 0): void => {
    seen = { version: Math.max(seen.version, version), timeMs: Math.max(seen.timeMs, timeMs) };
  };
  const latest: TableAccess['latest'] = async (wanted) => {
    const own = wanted.signal ? withSignal(session, wanted.signal) : session;
    // Concurrent writes keep raising `seen`, and a read need not include those.
    const before = seen;
    let flaw: string | null = null;
    const read = async (): Promise<OpenedVersion | undefined> => {
      const found = await openLatest(own, table);
      flaw = stalenessOf(found, before, wanted);
      return flaw === null ? found : undefined;
    };
    const found = await poll(read, { ...catchUp, signal: own.signal });
    if (found === undefined) throw new TableError('TABLE_READ_STALE', `the node serves ${flaw}`);
    advance(found.version, found.timeMs);
    return found;
  };
  // A plain program could give a meaning of its own to the messages of a definition.
  await (await latest({})).withProgram(async () => undefined);
  return {
    address,
    writer: hex(session.account),
    latest,
    send: async (line, deadline) => {
      const outcome = await writer.send(line, deadline);
      advance(outcome.version);
      const prove = async (): Promise<Uint8Array> =>
        (await tables.proveOutcome(address, outcome.receipt, { position: outcome.line })).proof;
      return { ...outcome, prove };
    },
    apply: async (batch, options) => {
      const applied = await applyBatch(session, table, batch, { ...options, entry: 'step' });
      advance(applied.version);
      return { ...applied, applied };
    },
    outcome: async (request, options) => {
      const outcome = await awaitOutcome(session, table, request, options);
      if (outcome.status !== 'unknown') advance(outcome.version);
      return outcome;
    },
    close: writer.close,
  };
}
