/** A table of a ledger example that takes one message at a time. */

import { readdirSync, readFileSync } from 'node:fs';
import { stripTypeScriptTypes } from 'node:module';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { driveTable, TableBlobs } from '../../../node/program/local-table.ts';
import { LocalTries } from '../../../node/program/local-tries.ts';
import { threadExecutor } from '../../../node/sandbox/executor/thread.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import {
  type GroupTerms,
  groupLogCodec,
  type TableOrder,
} from '../../../protocol/table/encoding/orders.ts';
import { runGroup } from '../../../protocol/table/group.ts';
import { largeOrderLimits } from '../../../protocol/table/limits.ts';
import { canonicalText, linesOfBytes } from '../../../protocol/table/row.ts';
import { grains, spanQuery } from '../../../protocol/table/trie/view.ts';
import { linesOf } from './model.ts';
import { stepLedger } from './step-ledger.ts';
import { viewOfLines } from './trie-model.ts';

export type Json = ReturnType<typeof JSON.parse>;
export type Rows = Record<string, Json>;

/** Keys are in hexadecimal. */
export type Sender = {
  readonly writer: string;
  readonly owners: readonly string[];
  readonly timeMs: number;
};

/** `reply` is `{ refused: REASON }` for a refusal, and null for any other message to a step. */
export type Delivery = { readonly reply: Json; readonly rows: Rows; readonly fuel: number };
export type Ledger = (rows: Rows, key: string, message: unknown, by: Sender) => Promise<Delivery>;

/** Runs the built program in the sandbox, with each message as a group of one order. */
export async function builtLedger(name: 'ledger' | 'ledger2'): Promise<Ledger> {
  const executor = threadExecutor();
  const program = name === 'ledger' ? stepLedger() : await buildExample(name);
  const programPath = await executor.files.write(program);
  const sandbox = { executor, programPath, signal: new AbortController().signal };
  const bytesOf = (key: string) => new Uint8Array(Buffer.from(key, 'hex'));
  return async (rows, key, message, { writer, owners, timeMs }) => {
    // A converted table has no separator.
    const view = viewOfLines(Object.entries(rows).map(canonicalText), null);
    const [blobs, tries] = [new TableBlobs(), new LocalTries()];
    tries.add(view);
    const order: TableOrder = {
      writer: bytesOf(writer),
      tag: 0n,
      lines: linesOf([[key, message]]),
      fuel: 2n ** 26n,
      rounds: 8,
      program: blobCid(utf8('')),
      expected: null,
      budget: 0n,
      fuelMax: largeOrderLimits.fuel,
      size: 'large',
      ...(name === 'ledger2' ? { entry: 'transact', hints: null } : { entry: 'step' }),
    };
    const terms: GroupTerms = {
      allows: 'transactions',
      rules: null,
      isSealed: false,
      table: new Uint8Array(32),
      root: view.root,
      version: 1,
      timeMs,
      rate: 0n,
      price: 0n,
      room: 2 ** 40,
      format: 2,
      patch: null,
      owners: owners.map(bytesOf),
      createdMs: 0,
    };
    const group = await driveTable(runGroup({ terms, orders: [order] }), { blobs, tries, sandbox });
    const { failure, refusals, fuel } = group.results[0]!;
    if (failure !== null) throw new Error(`the order failed: ${JSON.stringify(failure)}`);
    const firstLine = (bytes: Uint8Array): Json => JSON.parse(linesOfBytes(bytes)[0]!);
    const { outcomes } = groupLogCodec.decode(blobs.get(group.log.cid)!);
    let outcome = refusals ? ['refused', firstLine(blobs.get(refusals)!).at(-1)] : ['done', null];
    if (outcomes) outcome = firstLine(outcomes[0]!);
    const [kind, value] = outcome;
    if (kind !== 'done' && kind !== 'refused') throw new Error(`the message ended as ${outcome}`);
    const nodes = tries.get(group.root)!.pieces(spanQuery(grains.rows));
    return {
      reply: kind === 'done' ? value : { refused: value },
      rows: Object.fromEntries(nodes.map(({ line }) => JSON.parse(line!))),
      fuel: Number(fuel),
    };
  };
}

const folder = new URL('../../../programs/tables/ledger2/source/', import.meta.url);

/** The files of `ledger2` as one script. */
export function ledgerScript(): string {
  return readdirSync(folder)
    .map((file) => stripTypeScriptTypes(readFileSync(new URL(file, folder), 'utf8')))
    .join('\n')
    .replaceAll(/^import [^;]*;|^export /gm, '');
}

/** Runs such a script in this process, which is fast enough to try many mutants. */
export function scriptedLedger(script: string): Ledger {
  const transact = new Function(`${script}; return transact;`)();
  const copy = (value: unknown): Json =>
    JSON.parse(canonicalText(JSON.parse(JSON.stringify(value))));
  return async (before, key, message, { writer, ...terms }) => {
    const rows = { ...before };
    const db = {
      get: (name: string) => copy(rows[name] ?? null),
      set: (name: string, value: unknown) => Object.assign(rows, { [name]: copy(value) }),
      delete: (name: string) => delete rows[name],
    };
    const refuse = (refused: string): never => {
      throw { refused };
    };
    try {
      const reply = transact(copy(message), db, { key, from: { writer }, refuse, ...terms });
      return { reply: copy(reply), rows, fuel: 0 };
    } catch (thrown) {
      if (thrown instanceof Error) throw thrown;
      return { reply: thrown, rows: before, fuel: 0 };
    }
  };
}
