/**
 * The normal case of PBFT, which orders the requests of the replicas that tables are compared with.
 *
 * Requests and votes are signed, votes are flushed to disk, seats talk over TCP, and each runs the same
 * program in the same sandbox. It has no view change, encryption, Merkle state, tokens or proofs.
 */
import { once } from 'node:events';
import { open } from 'node:fs/promises';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { nativeKeys, nativeSha256, nativeSuite } from '../../node/base/crypto.ts';
import { hex, unhex, utf8 } from '../../protocol/bytes.ts';
import { quorum } from '../../protocol/consensus/seats.ts';
import { faultyMax } from '../../protocol/params.ts';
import { devSeatSeed } from '../../protocol/receipt/trust/dev-keys.ts';

type Said = {
  readonly kind: 'propose' | 'prepare' | 'commit';
  readonly digest: string;
  readonly batch?: string[];
};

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
