// Goal: an archive that was stopped gets a table's whole history from another archive, even 90 days later. It
// stores nothing that a peer has made up, even with a quorum's keys, and a client accepts no false proofs of orders.
// Method: four validators and an observer in this process. Seat 1 and the observer are archives. The table is
// written with the clock set back, and the blobs are deleted, so that only the journal of seat 1 has its history.
import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type OrderProofs, orderProofsCodec } from '../../../node/api-schema/order-proofs.ts';
import { nativeKeys } from '../../../node/base/crypto.ts';
import type { Network } from '../../../node/base/interfaces.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { verify } from '../../../node/cli/verify/verify.ts';
import { nodeSource } from '../../../node/client/feed/source.ts';
import { createClient } from '../../../node/client/index.ts';
import { audited } from '../../../node/client/tables/read/read.ts';
import { openSession, tableAccountOf } from '../../../node/client/tables/tables.ts';
import { startApi } from '../../../node/validator/api/server.ts';
import type { AnwansiNode, NodeOptions } from '../../../node/validator/runtime/node.ts';
import { JumpLog } from '../../../node/validator/storage/chain/jump-log.ts';
import type { TableJournal } from '../../../node/validator/tables/journal/journal.ts';
import {
  isJournalRequest,
  journalAnswerer,
  PeerJournals,
  type PeerJournalsDeps,
} from '../../../node/validator/tables/journal/requests.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { voteMessage } from '../../../protocol/consensus/message.ts';
import type { Digest } from '../../../protocol/crypto/hash.ts';
import { headerHash } from '../../../protocol/ledger/header.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { isGroup } from '../../../protocol/ledger/tables/order-store.ts';
import { transitionCodec } from '../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { emptyMap, mapGet, mapRoot } from '../../../protocol/merkle/map.ts';
import { proveKey } from '../../../protocol/merkle/proof.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { issueTableProof, tableProofCodec } from '../../../protocol/receipt/table/proof.ts';
import { devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { testApi } from '../../support/nodes/api.ts';
import { all } from '../../support/nodes/client-answers.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';
import {
  applyAt,
  changeTableAt,
  createTableAt,
  recordAt,
  tablesAt,
} from '../../support/tables/owner.ts';
import { seatsOf } from '../../support/tables/seats.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';
import { until } from '../../support/until.ts';

reachEveryLine('storage', linesElsewhere('storage', [[49, 49]]));

const outageMs = 90 * 86_400_000;
const liar = 0;
const first = 1;
const plain = 2;
const second = 4;
const validators = [0, 1, 2, 3];
const range = (count: number): number[] => [...Array(count).keys()];
const journalOf = (node: AnwansiNode) => node.tables.journal as TableJournal;

const programAdding = (step: number): Promise<Uint8Array> =>
  buildTableProgram(`export function transact(message: any, db: Db, { key, refuse }: Transaction) {
    if (message.refuse) return refuse('no');
    db.set(key, ((db.get(key) as number | null) ?? 0) + ${step});
    return { reply: db.get(key) };
  }`);

function flipped(bytes: Uint8Array, at = bytes.length >> 1): Uint8Array {
  return bytes.map((byte, place) => (place === at ? byte ^ 1 : byte));
}

/** What a node could send in place of the proofs of a group's three orders. */
const liesAbout = (own: OrderProofs, other: OrderProofs): Readonly<Record<string, OrderProofs>> => {
  const [a, b, c] = own.entries;
  return {
    omitted: { ...own, entries: [a!, b!] },
    swapped: { ...own, entries: [b!, a!, c!] },
    repeated: { ...own, entries: [a!, b!, c!, c!] },
    changed: {
      ...own,
      entries: [a!, b!, { ...c!, value: flipped(c!.value, c!.value.length - 1) }],
    },
    'of an earlier group': other,
    'of another state': { ...own, entries: [a!, b!, { ...c!, mapProof: b!.mapProof }] },
    'with a changed receipt': { ...own, receipt: flipped(own.receipt) },
  };
};

/** A receipt with another time in its record, in a block that the validators' keys have signed afterward. */
function forged({ receipt }: OrderProofs, network: Digest) {
  const real = stateProofCodec.decode(tableProofCodec.decode(receipt).state);
  const record = transitionCodec.decode(real.value!);
  const cursor = new StateCursor(emptyMap);
  cursor.place(transitionCodec, real.key).set({ ...record, timeMs: record.timeMs - 1 });
  const map = cursor.finish();
  const final = { ...real.final, stateRoot: mapRoot(map) };
  const block = headerHash(final);
  const subject = { kind: 'final', epoch: final.epoch, view: final.view, block } as const;
  const votes = real.votes.map(({ seat }) => ({
    seat,
    signature: nativeKeys(devSeatSeed(seat)).sign(voteMessage(network, subject, seat)),
  }));
  const entry = { value: mapGet(map, real.key), mapProof: proveKey(map, real.key) };
  const state = stateProofCodec.encode({ ...real, ...entry, final, votes });
  return {
    block,
    proofs: { receipt: issueTableProof(state, { kind: 'transition' }), entries: [] },
  };
}

/** Writes 3 groups, an import that takes two pieces, a deployment and 17 more groups. */
async function writeHistory(
  node: AnwansiNode,
  table: Uint8Array,
  next: Uint8Array,
  begun: () => Promise<unknown>,
) {
  let tag = 1_000n;
  const send = async (...orders: readonly string[]): Promise<void> => {
    const { program, transitions } = tablesAt(node).head(table).get()!;
    const terms = { fuel: 2n ** 22n, rounds: 1, expected: null, budget: 10n ** 7n };
    const large = { fuelMax: 2n ** 26n, entry: 'transact' } as const;
    const order = { kind: 'order', table, program: program!, ...terms, ...large } as const;
    changeTableAt(node, ...orders.map((lines) => ({ ...order, tag: ++tag, lines: utf8(lines) })));
    await recordAt(node, table, transitions);
  };
  const call = (id: string, refuse = false): string => `${JSON.stringify(['a', { id, refuse }])}\n`;
  await send(call('early'));
  await begun();
  await send(call('trade', true));
  await send(call('x'), call('y') + call('z'), call('w'));
  const rows = range(100).map((at) => `["r${at}","${randomBytes(6_000).toString('hex')}"]\n`);
  await applyAt(node, table, { batch: utf8(rows.join('')), isEdit: true });
  const program = await node.blobs.put(next);
  changeTableAt(node, { kind: 'configure', table, program, writers: null });
  await until(
    'it is deployed',
    () => `${tablesAt(node).head(table).get()!.program}` === `${program}`,
  );
  await send('["a", {"\\u0069d": "tr\\u0061de"}]\n');
  for (const at of range(16)) await send(call(`late-${at}`));
}

test('a stopped archive fills its journal after 90 days, and believes no peer', async () => {
  const programs = await Promise.all([1, 10].map(programAdding));
  const { now } = Date;
  const past = vi.spyOn(Date, 'now').mockImplementation(() => now() - outageMs);
  const { nodes, start, stop, directoryOf, executor, scratch } = await seatsOf(4, {}, 600_000);
  const asArchive = (options: NodeOptions): NodeOptions => ({
    ...options,
    ...(options.seat === first && { archive: {} }),
  });
  const peers = { isHonest: true, lies: 0 };
  /** The liar changes the first archive's answers. Unless `isHonest`, the others refuse like an earlier release. */
  const deceived = (network: Network): Network => ({
    ...network,
    request: async (peer, protocol, body, ...rest) => {
      if (protocol !== 'blob' || !isJournalRequest(body))
        return network.request(peer, protocol, body, ...rest);
      if (Number.parseInt(peer, 10) !== liar)
        return network.request(peer, protocol, peers.isHonest ? body : Uint8Array.of(99), ...rest);
      peers.lies++;
      return flipped(await journalAnswerer(journalOf(nodes[first]!))(body));
    },
  });
  const startSecond = () =>
    start([second], (options) => ({
      ...options,
      seat: null,
      keys: null,
      archive: {},
      network: deceived(options.network),
    }));
  const serve = async (seat: number) => {
    const node = nodes[seat]!;
    const { app, deps } = testApi({ node, executor, scratch }, { stateProof: node.stateProof });
    const api = await startApi({
      app,
      host: '127.0.0.1',
      port: 0,
      allowRemote: false,
      log: deps.log,
    });
    onTestFinished(() => api.stop());
    return {
      ...(await openSession({ node: createClient({ url: api.address }) })),
      url: api.address,
    };
  };
  const command = (line: string, { url }: { readonly url: string }) =>
    runWords([...tableCommands, verify], `${line} --json --trust dev`.split(' '), {
      directory: scratch,
      environment: { ANWANSI_DATA_DIR: scratch, ANWANSI_API: url },
    });

  await start(validators, asArchive);
  await startSecond();
  const table = await createTableAt(nodes[0]!, 'shop', programs[0]!, 9, { separator: null });
  await writeHistory(nodes[0]!, table, programs[1]!, async () => {
    await until('it has the first call', () => journalOf(nodes[second]!).next(table) === 1);
    await stop(second);
  });
  const { transitions, version } = tablesAt(nodes[0]!).head(table).get()!;
  const records = range(transitions).map((at) => tablesAt(nodes[0]!).transition(table, at).get()!);
  const holesOf = (seat: number) => journalOf(nodes[seat]!).holes(table);
  const hasCaughtUp = (seat: number): boolean =>
    journalOf(nodes[seat]!).next(table) === transitions;
  const isComplete = (seat: number): boolean => hasCaughtUp(seat) && holesOf(seat).length === 0;
  await until('the journals are complete', () => isComplete(first) && isComplete(plain));

  // Every node has the proofs for now: in its journal, or else in its state.
  const fromJournal = await nodes[plain]!.tables.orderProofs(table, 1);
  vi.spyOn(journalOf(nodes[plain]!), 'proofs').mockResolvedValueOnce(null);
  const fromState = await nodes[plain]!.tables.orderProofs(table, 1);
  expect(fromJournal!.entries).toHaveLength(1);
  expect(fromState!.entries.map(({ value }) => value)).toEqual([fromJournal!.entries[0]!.value]);

  await stop(...validators);
  past.mockRestore();
  // The outage stands for 90 days in which the network ran, so it counts toward the life of journals.
  vi.spyOn(JumpLog.prototype, 'follow').mockResolvedValue();
  for (const seat of [...validators, second])
    rmSync(join(directoryOf(seat), 'blobs'), { recursive: true });
  await start(validators, asArchive);
  await until('the state forgets the orders', async () => {
    const found = await Promise.all(
      range(transitions).map((at) => nodes[plain]!.tables.orderProofs(table, at)),
    );
    return found.every((proofs) => proofs === null);
  });

  // With only lies, the second archive has nothing but the records in its own state.
  peers.isHonest = false;
  await startSecond();
  await until(
    'it has tried every hole',
    () => hasCaughtUp(second) && holesOf(second).every(({ tries }) => tries > 0),
  );
  // A liar is left out for a while after each lie, so the first attempts can skip it.
  await until('it has heard many lies', () => peers.lies > transitions);
  const lonely = journalOf(nodes[second]!);
  const imported = records.find(({ isEdit }) => isEdit)!;
  expect(peers.lies).toBeGreaterThan(transitions);
  expect(await lonely.input(table, imported.number)).toBeNull();
  expect(await lonely.program(blobCid(programs[1]!))).toBeNull();
  expect(await lonely.input(table, 1)).toBeNull();
  expect((await lonely.proofs(table, transitions - 1))!.entries).toEqual([]);
  const unfound = await command(`table prove ${hex(table)} --id trade`, await serve(second));
  expect(unfound.document.errors).toMatchObject([
    { code: 'TABLE_CALL_UNKNOWN', message: expect.stringContaining('lacks all or part of') },
  ]);

  // A restart tries the holes again.
  await stop(second);
  peers.isHonest = true;
  await startSecond();
  await until('it has filled its holes', () => isComplete(second));
  await stop(first);
  const session = await serve(second);
  const tables = tableAccountOf(session);
  const source = nodeSource(session, table);
  const name = hex(table);
  const watched = await all(tables.watch(name, { since: 0, once: true }));
  expect(watched.map((one) => one.version)).toEqual(range(version).map((at) => at + 1));
  const counts: number[] = [];
  for (const record of records) {
    expect(await journalOf(nodes[second]!).receipt(table, record.number)).not.toBeNull();
    const states = (await source.orders(record))!;
    expect(
      states.map((state) => audited(session, table, issueTableProof(state, { kind: 'order' }))),
    ).toMatchObject(
      states.map((_, place) => ({
        record: { number: record.number },
        order: { place, count: states.length },
      })),
    );
    expect(states.length > 0).toBe(isGroup(record));
    counts.push(states.length);
  }
  expect(counts.reduce((sum, count) => sum + count)).toBe(22);
  expect(await session.ask.callsWithId(table, 'trade')).toEqual({
    candidates: [1, imported.number + 1],
    incomplete: 0,
  });
  expect(await session.ask.callsWithId(table, 'never')).toEqual({ candidates: [], incomplete: 0 });
  expect(await tables.proveCall(name, { id: 'z' })).toMatchObject({ outcome: { position: 2 } });
  expect(await tables.proveCall(name, { id: 'early' })).toMatchObject({ version: 1 });
  // The first call with this id was refused, and the second one spells it with escapes.
  const proved = await command(`table prove ${name} --id trade --proof trade.proof`, session);
  const trade = {
    version: imported.version + 2,
    refused: 0,
    outcome: { message: { id: 'trade' } },
  };
  expect(proved).toMatchObject({ exitCode: 0, document: { data: trade } });
  const verified = await command('verify trade.proof', session);
  expect(verified.exitCode, verified.out).toBe(0);
  expect(verified.out).toContain('"trade"');
  expect((await command(`table prove ${name} --id never`, session)).document.errors).toMatchObject([
    { code: 'TABLE_CALL_UNKNOWN', message: expect.stringMatching(/found in the archive$/) },
  ]);

  const other = await serve(plain);
  expect(await nodeSource(other, table).orders(records[1]!)).toBeNull();
  expect(await nodeSource(other, table).input(imported)).toBeNull();
  expect(await journalOf(nodes[plain]!).nextRecord(table, 0)).toBeNull();
  await expect(other.ask.callsWithId(table, 'trade')).rejects.toMatchObject({
    code: 'API_NOT_ARCHIVE',
  });

  const group = records[counts.indexOf(3)]!;
  const [own, earlier] = await Promise.all(
    [group.number, 0].map((at) => nodes[second]!.tables.orderProofs(table, at)),
  );
  const ownHash: PeerJournalsDeps['blockHash'] = async (height) =>
    headerHash((await nodes[second]!.block(height))!.block.header);
  const { rules } = nodes[second]!;
  const readers = (proofs: OrderProofs, blockHash = ownHash) => {
    const answer = async () => orderProofsCodec.encode(proofs);
    const network = { peers: () => ['peer'], request: answer };
    const { signal } = new AbortController();
    return {
      node: () =>
        new PeerJournals({ network, rules, blockHash, signal }).evidence(table, group.number),
      client: () =>
        nodeSource({ ...session, ask: { ...session.ask, orderProofs: answer } }, table).orders(
          group,
        ),
    };
  };
  expect((await readers(own!).node())!.entries).toHaveLength(3);
  expect(await readers(own!).client()).toHaveLength(3);
  for (const [lie, proofs] of Object.entries(liesAbout(own!, earlier!))) {
    expect(await readers(proofs).node(), lie).toBeNull();
    await expect(readers(proofs).client(), lie).rejects.toMatchObject({ name: 'TableError' });
  }
  await expect(readers({ ...own!, entries: [] }).client()).rejects.toMatchObject({
    name: 'TableError',
  });

  const fork = forged(own!, rules.network);
  expect(await readers(fork.proofs).node(), 'of another chain').toBeNull();
  expect(await readers(own!, async () => null).node(), 'of an unknown block').toBeNull();
  expect(await readers(fork.proofs, async () => fork.block).node(), 'the twin').toMatchObject({
    record: { number: group.number, timeMs: group.timeMs - 1 },
  });
});
