/**
 * A counter that all seats execute: the normal case of PBFT, as a peer for machines.
 *
 * Requests and votes are signed, votes are flushed to disk, seats talk over TCP, and each runs the same
 * program in the same sandbox. It has no view change, encryption, Merkle state, tokens or proofs.
 */
import { once } from 'node:events';
import { open, writeFile } from 'node:fs/promises';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { nativeKeys, nativeSha256, nativeSuite } from '../node/base/crypto.ts';
import type { ChildPool } from '../node/sandbox/executor/pool.ts';
import { hex, unhex, utf8 } from '../protocol/bytes.ts';
import { quorum } from '../protocol/consensus/seats.ts';
import { madeBy } from '../protocol/machine/capability.ts';
import { stepCall } from '../protocol/machine/step.ts';
import { batchFuelMax, turnBatchCountMax, turnResultCodec } from '../protocol/machine/turn.ts';
import { type CarriedValue, jsonValue, plainMessage } from '../protocol/machine/value.ts';
import { faultyMax } from '../protocol/params.ts';
import { devSeatSeed } from '../protocol/receipt/trust/dev-keys.ts';

export type TextbookParts = {
  readonly seats: number;
  readonly executor: ChildPool;
  readonly scratch: string;
  /** Whether a seat has 64 steps run in one request to its sandbox, as a turn does, or one. */
  readonly isBatched: boolean;
};

export type Textbook = {
  /** Orders a batch of increments. Returns the count once f + 1 seats have it. */
  readonly add: (requests: number) => Promise<number>;
  readonly stop: () => Promise<void>;
};

type Said = {
  readonly kind: 'propose' | 'prepare' | 'commit';
  readonly digest: string;
  readonly batch?: string[];
};

export async function startTextbook(
  { seats, executor, scratch, isBatched }: TextbookParts,
  program: Uint8Array,
): Promise<Textbook> {
  const programPath = join(scratch, 'textbook.wasm');
  await writeFile(programPath, program);
  const { publicKey: address } = nativeKeys(devSeatSeed(0));
  const step = async (count: CarriedValue): Promise<CarriedValue> => {
    const machine = address;
    const message = plainMessage(madeBy(machine, '', ''), 'add', jsonValue(1));
    const { input, read } = stepCall({
      machine,
      message,
      timeMs: 0,
      isUpgrade: false,
      entries: new Map([['count', count]]),
    });
    const ran = await executor.render(
      programPath,
      utf8(''),
      input,
      batchFuelMax,
      AbortSignal.timeout(60_000),
    );
    const output = ran.kind === 'ok' ? read(ran.value) : null;
    if (output?.kind !== 'done') throw new Error('the step fails');
    return output.update.writes[0]!.value!;
  };
  /** Returns the count after the first of so many steps, and how many those were. */
  const steps = async (count: CarriedValue, most: number): Promise<[CarriedValue, number]> => {
    if (!isBatched) return [await step(count), 1];
    const messages = [plainMessage(madeBy(address, '', ''), 'add', jsonValue(1))];
    const batch = { from: address, payer: address, budget: 10n ** 6n, messages, upgrade: null };
    const entry = () => ({ value: count, deposit: 2n, envelope: null });
    const owner = { address, isAccount: false, tokens: 10n ** 6n, entry, price: 1n };
    const batches = new Array(Math.min(most, turnBatchCountMax)).fill(batch);
    const run = { programPath, input: { owner, batches, timeMs: 0, rate: 1n }, ahead: ['count'] };
    const ran = await executor.runTurn(run, AbortSignal.timeout(60_000));
    const outcomes = ran.kind === 'ok' ? turnResultCodec.decode(ran.value) : [];
    const last = outcomes.at(-1);
    if (last?.kind !== 'applied') throw new Error('the steps fail');
    return [last.update.writes[0]!.value!, outcomes.length];
  };
  const counts = Array.from({ length: seats }, () => jsonValue(0));
  const ordering = await startOrdering(
    { seats, logs: join(scratch, `textbook-${isBatched}`) },
    async (seat, requests) => {
      for (let [left, done] = [requests.length, 0]; left > 0; left -= done)
        [counts[seat], done] = await steps(counts[seat]!, left);
      return counts[seat]!.text;
    },
  );
  let serial = 0;
  return {
    add: (requests) =>
      ordering.order(Array.from({ length: requests }, () => serial++)).then(Number),
    stop: ordering.stop,
  };
}

export type Ordering = {
  /** Orders a batch of requests. Returns the result once f + 1 seats have it. */
  readonly order: (requests: readonly unknown[]) => Promise<string>;
  readonly stop: () => Promise<void>;
};

/** @param execute - What a seat makes of a committed batch. No two batches may have the same result. */
export async function startOrdering(
  { seats, logs }: { readonly seats: number; readonly logs: string },
  execute: (seat: number, requests: readonly unknown[]) => Promise<string>,
): Promise<Ordering> {
  // The last key is the client's.
  const keys = Array.from({ length: seats + 1 }, (_, seat) => nativeKeys(devSeatSeed(seat)));
  const seal = (from: number, data: unknown): string =>
    JSON.stringify([from, data, hex(keys[from]!.sign(utf8(JSON.stringify(data))))]);
  const unseal = (line: string): unknown => {
    const [from, data, signature] = JSON.parse(line);
    if (nativeSuite.verify(keys[from]!.publicKey, utf8(JSON.stringify(data)), unhex(signature)!))
      return data;
    throw new Error('a wrong signature');
  };
  const lines: Socket[] = [];
  const broadcast = (line: string): void => {
    for (const socket of lines) socket.write(`${line}\n`);
  };
  const tally = new Map<string, number>();
  const counted = (name: string): number => tally.set(name, (tally.get(name) ?? 0) + 1).get(name)!;
  let answer = (_: string): void => undefined;

  const startSeat = async (seat: number) => {
    const log = await open(`${logs}-${seat}.log`, 'w');
    const server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    lines.push(
      connect({ host: '127.0.0.1', port: (server.address() as AddressInfo).port, noDelay: true }),
    );
    const [input] = await once(server, 'connection');
    const batches = new Map<string, readonly unknown[]>();
    const run = async (): Promise<void> => {
      for await (const line of createInterface({ input })) {
        const { kind, digest, batch } = unseal(line) as Said;
        if (batch !== undefined) batches.set(digest, batch.map(unseal));
        else if (counted(`${seat} ${kind} ${digest}`) !== quorum(seats)) continue;
        if (kind === 'commit') {
          const result = await execute(seat, batches.get(digest)!);
          batches.delete(digest);
          if (counted(result) === faultyMax(seats) + 1) answer(result);
          continue;
        }
        await log.write(line);
        await log.datasync();
        broadcast(seal(seat, { kind: kind === 'propose' ? 'prepare' : 'commit', digest }));
      }
      server.close();
      await log.close();
    };
    return { ended: run() };
  };
  const running = await Promise.all(Array.from({ length: seats }, (_, seat) => startSeat(seat)));
  return {
    order: (requests) =>
      new Promise((resolve) => {
        answer = resolve;
        const batch = requests.map((request) => seal(seats, request));
        broadcast(
          seal(0, { kind: 'propose', digest: hex(nativeSha256(utf8(batch.join()))), batch }),
        );
      }),
    stop: async () => {
      for (const socket of lines.splice(0)) socket.end();
      await Promise.all(running.map(({ ended }) => ended));
    },
  };
}
