/** A table of `coupons/program.ts` on a development network with rules 8, and the cash that its coupons must pay. */
import { join } from 'node:path';
import { buildProgram } from '../../../node/authoring/build.ts';
import { memoryTable } from '../../../node/authoring/memory-table/memory-table.ts';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { type Client, openTable, openTables, transact } from '../../../node/client/index.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { devAccountSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import definition from './coupons/program.ts';

export type CouponTableShape = {
  readonly name: string;
  /** Those of the bond `isin`, and those of another bond. */
  readonly holdings: number;
  readonly otherHoldings?: number;
  readonly adversary?: 'quorum';
};
export type CouponTable = Awaited<ReturnType<typeof openCouponTable>>;

export const isin = 'XS1';
const keys = nativeKeys(devAccountSeed(0));
const banks = ['north', 'south', 'west'];
/** One unit gets 50 cents. */
const bond = { face: '1000', couponBps: 500, paid: 0, cursor: null };
const holdingAt = (at: number) => ({ custodian: banks[at % banks.length]!, units: 1 + (at % 997) });
/** A page of holdings, or a hundred new calls, need more than the default limit. */
const fuel = 2n ** 28n;

let program: Promise<Uint8Array> | undefined;

function buildCoupons(): Promise<Uint8Array> {
  program ??= buildProgram({
    name: 'coupons',
    version: '1',
    language: 'ts',
    cut: { kind: 'lines' },
    sources: [join(import.meta.dirname, 'coupons')],
    entry: 'program.ts',
    isOwn: true,
    isTable: true,
  });
  return program;
}

/** Its balance is empty until `fund` is called. */
export async function openCouponTable(node: Client, shape: CouponTableShape) {
  const { name, holdings, otherHoldings = 0, adversary } = shape;
  const { $rows } = await memoryTable(definition);
  const rows = function* () {
    yield { key: $rows.bonds.key(isin), value: bond };
    for (let at = 0; at < holdings + otherHoldings; at++)
      yield {
        key: $rows.holdings.key([at < holdings ? isin : 'XS2', `a${at}`]),
        value: holdingAt(at),
      };
  };
  const owner = await openTables({ node, keys });
  const settings = { program: await buildCoupons(), separator: '/', adversary };
  const { address } = await owner.create(name, { ...settings, rows });
  const table = await openTable(definition, { node, trust: 'dev', table: address, keys, fuel });
  return {
    table,
    fund: async (): Promise<void> => {
      const tokens = BigInt((await node.account(keys.publicKey)).tokens) / 8n;
      await transact({ node, keys, actions: [{ kind: 'transfer', to: unhex(address)!, tokens }] });
    },
    rings: async (alarm: string): Promise<number> =>
      (await table.$rows.alarms.get(alarm)).value?.rings ?? 0,
    /** @throws unless exactly this many coupons have been paid, each in full */
    check: async (coupons: number): Promise<void> => {
      const { paid } = (await table.$rows.bonds.get(isin)).value!;
      if (paid !== coupons) throw new Error(`${paid} coupons were paid, and not ${coupons}`);
      for (const [first, bank] of banks.entries()) {
        let cents = 0;
        for (let at = first; at < holdings; at += banks.length) cents += 50 * holdingAt(at).units;
        const balance = (await table.$rows.cash.get(bank)).value?.balance ?? '0';
        if (balance !== `${coupons * cents}`)
          throw new Error(`${bank} has ${balance} cents, and not ${coupons * cents}`);
      }
    },
  };
}
