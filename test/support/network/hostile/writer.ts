/** A funded account that writes to its own tables, and reads them, in the ways that cost validators the most. */

import { cborType } from '../../../../node/api-schema/schemas.ts';
import type { TransitionView } from '../../../../node/api-schema/table-views.ts';
import { poll } from '../../../../node/base/async.ts';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import { transact } from '../../../../node/client/accounts/transaction.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { networkId } from '../../../../protocol/ledger/genesis.ts';
import { devAccountSeed } from '../../../../protocol/receipt/trust/dev-keys.ts';
import {
  type TableChange,
  type TableChangeOf,
  tableAddress,
} from '../../../../protocol/table/encoding/change.ts';
import { grains, spanQuery } from '../../../../protocol/table/trie/view.ts';
import { queriesCodec } from '../../../../protocol/table/trie/witness.ts';
import { i32, i64, op, program, unsigned } from '../../../fixtures/programs/assemble.ts';
import type { Fleet } from '../../nodes/process-network.ts';
import { linesOf } from '../../tables/model.ts';
import { buildTableProgram } from '../../tables/transactions.ts';
import { deepChain } from '../../tables/trie-model.ts';
import { token } from './target-network.ts';

/** `run` resolves to `done`, to `expired`, or to the code of another failure. */
export type HostileWrite = {
  readonly name: string;
  readonly run: () => Promise<string>;
  readonly expected: string;
  /** It takes far longer than its declared fuel suggests, so from rules 7 it can miss its deadline (CT14). */
  readonly mayExpire?: true;
};

const keys = nativeKeys(devAccountSeed(7));
const stepMsMax = 240_000;
const terms = { tag: 0n, fuel: 2n ** 20n, rounds: 2, expected: null, budget: 10n ** 9n };

const transactSource = `export function transact(verb, db, { key }) {
  if (verb === 'range') return db.range('p/', { limit: 1000 }).length;
  for (let at = 0; at < 1000; at++) verb === 'get' ? db.get(at + key) : db.set('p/' + at + key, 1);
}`;

/** A step whose output is 1,024 copies of a string. */
function stepRepeating(text: string): Uint8Array {
  const at = 65_536;
  const bytes = utf8(text);
  const memoryCopy = [0xfc, 10, 0, 0];
  const body: number[] = [];
  let { length } = bytes;
  for (; length < 1_024 * bytes.length; length *= 2)
    body.push(...op.i32(at + length), ...op.i32(at), ...op.i32(length), ...memoryCopy);
  body.push(...op.i64((BigInt(at) << 32n) | BigInt(length)));
  const render = { name: 'anw_render', params: [i32, i32, i32, i32], results: [i64], body };
  const pages = unsigned(2 + (length >> 16));
  const content = [1, 0, ...op.i32(at), 0x0b, ...unsigned(bytes.length), ...bytes];
  return program({}, [render], { memory: [1, ...pages, ...pages], raw: [{ id: 11, content }] });
}

/** A table that is created for its only write. It does not use the library, which would refuse some of the writes. */
async function newTable(fleet: Fleet, name: string, code: Uint8Array | null, format: 1 | 2 = 2) {
  const node = fleet.client(0);
  const table = tableAddress(networkId(fleet.layout.genesis), keys.publicKey, name);
  const url = `http://127.0.0.1:${fleet.layout.seats[0]!.ports.api}/v1/tables/${hex(table)}`;
  const ask = async (path: string, body?: Uint8Array): Promise<string> => {
    const response = await fetch(`${url}/${path}`, {
      headers: { authorization: `Bearer ${token}`, 'content-type': cborType },
      signal: AbortSignal.timeout(stepMsMax),
      ...(body && { method: 'POST', body: body.slice() }),
    });
    const text = await response.text();
    // A node may give up a read that takes too long.
    if (!response.ok && response.status !== 504) throw new Error(`${path}: ${text}`);
    return text;
  };
  const send = async (change: TableChange): Promise<void> => {
    const signal = AbortSignal.timeout(stepMsMax);
    const { state, reason } = await transact({
      node,
      keys,
      actions: [{ kind: 'table', change }],
      signal,
    });
    if (state !== 'ordered') throw new Error(`${name}: ${change.kind} is ${state}: ${reason}`);
  };
  const cid = code && (await node.putBlob(code));
  const write = async (change: TableChange): Promise<string> => {
    await send({
      kind: 'create',
      name,
      program: cid,
      writers: null,
      lossExponent: 9,
      adversary: 'max',
      ...(format === 2 && { separator: '/' }),
    });
    await send(change);
    const latest = async (): Promise<TransitionView | undefined> =>
      JSON.parse(await ask('transitions')).data?.[0];
    const record = await poll(latest, { intervalMs: 250, signal: AbortSignal.timeout(stepMsMax) });
    if (record.failure?.detail === 'JOB_OUT_OF_TIME') return 'expired';
    return record.failure?.code ?? 'done';
  };
  return {
    ask,
    order: (lines: readonly unknown[], own: Partial<TableChangeOf<'order'>>) =>
      write({ kind: 'order', table, ...terms, program: cid!, lines: linesOf(lines), ...own }),
    edit: async (lines: Uint8Array) => {
      const batch = { cid: await node.putBlob(lines), bytes: lines.length };
      return write({
        kind: 'apply',
        table,
        ...terms,
        program: null,
        batch,
        each: null,
        isEdit: true,
      });
    },
  };
}

function numbered(count: number, message: unknown): unknown[] {
  return Array.from({ length: count }, (_, at) => [`k${at}`, message]);
}

export async function hostileWrites(fleet: Fleet): Promise<readonly HostileWrite[]> {
  const transactions = await buildTableProgram(transactSource);
  const large = { entry: 'transact', fuel: 2n ** 28n, fuelMax: 2n ** 33n } as const;
  // An escape in the name of a field makes JSON slow to parse.
  const slowValue = (count: number) => ({ '\n': new Array(count).fill({}) });
  const output = await newTable(
    fleet,
    'output',
    stepRepeating(`>${JSON.stringify(['k', slowValue(5_400)])}\n`),
  );
  const slowLine = await newTable(fleet, 'slow-line', null);
  const longLine = await newTable(fleet, 'long-line', null);
  const longRows = await newTable(fleet, 'long-rows', null, 1);
  const deep = await newTable(fleet, 'deep', null);
  const reads = await newTable(fleet, 'reads', transactions);
  const writes = await newTable(fleet, 'writes', transactions);
  const chain = [...deepChain().rows.keys()].filter((key) => key.length < 200);
  const readDeepKeys = async (): Promise<string> => {
    const end = await deep.edit(
      linesOf([...'abcdefghijkl'].flatMap((one) => chain.map((key) => [one + key, 1]))),
    );
    const queries = queriesCodec.encode([spanQuery(grains.rows)]);
    await deep.ask('versions/1/pages?limit=4096');
    await Promise.all(Array.from({ length: 16 }, () => deep.ask('versions/1/witness', queries)));
    return end;
  };
  return [
    {
      name: 'an unpaid output of 16 MiB',
      run: () => output.order(numbered(1, 0), { budget: 10n }),
      expected: 'STEP_OUTPUT',
      mayExpire: true,
    },
    {
      name: 'the longest line that is parsed',
      run: () => slowLine.edit(linesOf(numbered(1, slowValue(43_000)))),
      expected: 'TABLE_BATCH',
    },
    {
      name: 'one line of 16 MiB',
      run: () => longLine.edit(utf8(`${'é'.repeat(2 ** 23)}\n`)),
      expected: 'TABLE_BATCH',
    },
    {
      name: 'long rows in format 1',
      run: () => longRows.edit(linesOf(numbered(1_000, 'é'.repeat(8_000)))),
      expected: 'done',
    },
    { name: 'deep keys, their pages and witnesses', run: readDeepKeys, expected: 'done' },
    {
      name: 'more reads than it pays for',
      run: () => reads.order(numbered(514, 'get'), { ...large, budget: 200n }),
      expected: 'TABLE_ORDERS_FAILED',
    },
    {
      name: '30,000 writes and a range',
      run: () => writes.order([...numbered(30, 'set'), ['k', 'range']], large),
      expected: 'done',
    },
  ];
}
