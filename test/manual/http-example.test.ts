// Goal: every value in the worked example of the HTTP reference is what the product computes.
// Method: read the inputs from the page, recompute the other values, and audit the example's receipt.
import { createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { createBidder } from '../../node/api-schema/bids.ts';
import { attemptTag } from '../../node/client/tables/batches/ids.ts';
import { oneBatch } from '../../node/verifier/tables/batch.ts';
import {
  type Action,
  signedTransactionCodec,
  transactionCodec,
  transactionId,
  transactionMessage,
} from '../../protocol/account/transaction.ts';
import { hex, unhex } from '../../protocol/bytes.ts';
import { portableKeys } from '../../protocol/crypto/signature.ts';
import { genesisCodec } from '../../protocol/ledger/genesis.ts';
import { headerHash } from '../../protocol/ledger/header.ts';
import { orderEntryCodec, orderKeys } from '../../protocol/ledger/tables/order-store.ts';
import { blobCid } from '../../protocol/merkle/blob.ts';
import { parseCid } from '../../protocol/merkle/cid.ts';
import { stateProofCodec } from '../../protocol/receipt/state/proof.ts';
import { auditTableProof } from '../../protocol/receipt/table/audit.ts';
import { tableProofCodec } from '../../protocol/receipt/table/proof.ts';
import { devAccount } from '../../protocol/receipt/trust/dev-keys.ts';
import { devPolicy } from '../../protocol/receipt/trust/trust.ts';
import { tableAddress } from '../../protocol/table/encoding/change.ts';
import {
  orderCharges,
  orderFuelMax,
  orderGrowthMax,
} from '../../protocol/table/encoding/orders.ts';

const read = (name: string) =>
  readFileSync(new URL(`../../docs/reference/${name}`, import.meta.url));
const receipt = new Uint8Array(read('http-example.receipt'));
const state = stateProofCodec.decode(tableProofCodec.decode(receipt).state);

type ExampleValues = Record<string, string>;

/** A value follows its name after two or more spaces, and continues on indented lines. */
const shown: ExampleValues = Object.fromEntries(
  [...`${read('http-example.md')}`.matchAll(/^(\w+) {2,}([^ =].*(?:\n +\S+$)*)/gm)].map(
    ([, name, value]) => [name!, value!.replaceAll(/\n +/g, '')],
  ),
);

async function recomputed(given: ExampleValues): Promise<ExampleValues> {
  const { seed, name, timeMs, transactionPrice, seats, pages, program, line, id, attempt, nonce } =
    given;
  const inputs = { seed, name, timeMs, transactionPrice, seats, pages, program, line, id, attempt };
  const keys = portableKeys(unhex(seed!)!);
  const genesis = genesisCodec.decode(state.genesis);
  const { network } = state.final;
  const owner = devAccount(0).publicKey;
  const table = tableAddress(network, owner, name!);
  const [key, message] = JSON.parse(line!);
  const lines = (await oneBatch([{ key, message }]))!.bytes;
  const tag = attemptTag(id!, Number(attempt));
  const price = BigInt(transactionPrice!);
  const { work, deposit } = orderCharges(
    { price, rate: price * BigInt(Math.ceil(Number(seats) / 3)) },
    { fuel: orderFuelMax + 1_024n * BigInt(pages!), growth: orderGrowthMax },
  );
  const terms = { fuel: orderFuelMax, rounds: 8, expected: null, budget: work + deposit };
  const programBytes = parseCid(program!)!;
  const actions: Action[] = [
    {
      kind: 'table',
      change: { kind: 'order', table, tag, lines, program: programBytes, ...terms },
    },
  ];
  const status = {
    rules: genesis.version,
    transactionPrice: transactionPrice!,
    final: { timeMs: Number(timeMs) },
  };
  const bid = createBidder({ actions, account: keys.publicKey }, genesis, status).first;
  const transaction = { ...bid, nonce: BigInt(nonce!) };
  const signature = keys.sign(transactionMessage(transaction));
  const entry = orderEntryCodec.decode(state.value!);
  const values = {
    ...inputs,
    privateKey: createHmac('sha256', unhex(seed!)!).update('anwansi/1/secret/signing\0').digest(),
    account: keys.publicKey,
    network,
    owner,
    table,
    programBytes,
    lines,
    tag,
    budget: terms.budget,
    price: bid.price,
    priceMax: bid.priceMax,
    nonce,
    latestMs: bid.latestMs,
    transaction: transactionCodec.encode(transaction),
    message: transactionMessage(transaction),
    signature,
    body: signedTransactionCodec.encode({ transaction, signature }),
    transactionId: transactionId(transaction),
    seatSetHash: state.final.seatSetHash,
    blockId: headerHash(state.final),
    key: orderKeys.order(table, { writer: keys.publicKey, tag }),
    stateRoot: state.final.stateRoot,
    batchCid: blobCid(lines),
    refused: entry.kind === 'ended' && entry.record.refused,
  };
  return Object.fromEntries(
    Object.entries(values).map(([label, value]) => [
      label,
      value instanceof Uint8Array ? hex(value) : `${value}`,
    ]),
  );
}

test('the values of the page follow from its inputs', async () => {
  expect(await recomputed(shown)).toEqual(shown);
  expect((await recomputed({ ...shown, id: 'another' })).body).not.toBe(shown.body);
});

test('the receipt is verified, and is that of the order on the page', () => {
  const audit = (bytes: Uint8Array) => auditTableProof(bytes, { kind: 'dev', policy: devPolicy });
  expect(hex(state.key)).toBe(shown.key);
  expect(audit(receipt).proved).toMatchObject({
    record: { batch: { cid: unhex(shown.batchCid!) }, outcome: { kind: 'done' } },
  });
  const altered = stateProofCodec.encode({ ...state, value: state.value!.with(-1, 1) });
  const forged = tableProofCodec.encode({ ...tableProofCodec.decode(receipt), state: altered });
  expect(audit(forged).verdict).toBe('refuted');
});
