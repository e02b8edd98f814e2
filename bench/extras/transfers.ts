/** Records from one peer to another over loopback TCP: by collections, by Yjs and by Autobase. */
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as Y from 'yjs';
import { latest, memoryStore } from '../../node/extras/collections/index.ts';
import { folderStore, nodeStreams, openNodePeer } from '../../node/extras/collections/node.ts';

export const recordCount = 10_000;
export const recordOf = (at: number) => ({
  sensor: at % 12,
  value: 200 + (at % 97),
  note: `reading ${at}`,
});

/**
 * `stream`: one call a record, none waits for the one before. `each`: each call is awaited.
 * `bulk`: all is written before the peers meet, which is not timed.
 */
export type Pace = 'stream' | 'each' | 'bulk';
export type Transfer = { readonly perSecond: number; readonly bytesEach: number };

type Sides = {
  readonly link: (near: Socket, far: Socket) => Promise<unknown> | undefined;
  readonly write: (at: number) => unknown;
  readonly arrived: Promise<unknown>;
  readonly close: () => unknown;
};

async function transfer(pace: Pace, open: (folder: string) => Promise<Sides>): Promise<Transfer> {
  const folder = mkdtempSync(join(tmpdir(), 'anwansi-transfer-'));
  const server = createServer({ noDelay: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const near = connect({ port, host: '127.0.0.1', noDelay: true });
  const [far] = (await once(server, 'connection')) as [Socket];
  const { link, write, arrived, close } = await open(folder);
  const writeAll = async (): Promise<void> => {
    const writes: unknown[] = [];
    for (let at = 0; at < recordCount; at++)
      writes.push(pace === 'each' ? await write(at) : write(at));
    await Promise.all(writes);
  };
  try {
    await (pace === 'bulk' ? writeAll() : link(near, far));
    const start = performance.now();
    await Promise.all([pace === 'bulk' ? link(near, far) : writeAll(), arrived]);
    const perSecond = (1_000 * recordCount) / (performance.now() - start);
    return { perSecond, bytesEach: (near.bytesRead + far.bytesRead) / recordCount };
  } finally {
    await close();
    for (const socket of [near, far]) socket.destroy();
    server.close();
    rmSync(folder, { recursive: true, force: true });
  }
}

export function byCollection(pace: Pace, isOnDisk: boolean): Promise<Transfer> {
  return transfer(pace, async (folder) => {
    const peers = ['a', 'b'].map((name) =>
      openNodePeer({ store: isOnDisk ? folderStore(join(folder, name)) : memoryStore() }),
    );
    const [from, to] = peers.map((peer) => peer.collection('records', latest));
    await Promise.all([from!.status(), to!.status()]);
    return {
      link: (near, far) => {
        peers[0]!.connect(nodeStreams(near));
        peers[1]!.connect(nodeStreams(far));
        return pace === 'bulk' ? undefined : from!.stored();
      },
      write: (at) => from!.put(`${at}`, recordOf(at)),
      arrived: new Promise((resolve) => {
        to!.watchStatus(({ entries }) => entries === recordCount && resolve(null));
      }),
      close: () => Promise.all(peers.map((peer) => peer.close())),
    };
  });
}

/** In memory and without signatures. Each update is one frame; a burst of them shares its system calls. */
export function byYjs(pace: Pace): Promise<Transfer> {
  return transfer(pace, async () => {
    const [from, to] = [new Y.Doc(), new Y.Doc()];
    return {
      link: (near, far) => {
        const send = (update: Uint8Array): void => {
          const frame = Buffer.concat([Buffer.alloc(4), update]);
          frame.writeUInt32BE(update.length);
          near.write(frame);
        };
        let rest: Buffer = Buffer.alloc(0);
        far.on('data', (chunk: Buffer) => {
          rest = Buffer.concat([rest, chunk]);
          while (rest.length >= 4 && rest.length >= 4 + rest.readUInt32BE()) {
            const end = 4 + rest.readUInt32BE();
            Y.applyUpdate(to, rest.subarray(4, end));
            rest = rest.subarray(end);
          }
        });
        if (pace === 'bulk') send(Y.encodeStateAsUpdate(from));
        else from.on('update', send);
        return undefined;
      },
      write: (at) => from.getMap().set(`${at}`, recordOf(at)),
      arrived: new Promise((resolve) => {
        to.getMap().observe(
          ({ keysChanged }) => keysChanged.has(`${recordCount - 1}`) && resolve(null),
        );
      }),
      close: () => {},
    };
  });
}

/** After `npm install --prefix bench/peers`. */
export const hasAutobase = existsSync(new URL('../peers/node_modules/autobase', import.meta.url));

/** On disk, signed and encrypted; its view is a log of the records. */
export function byAutobase(pace: Pace): Promise<Transfer> {
  const load = createRequire(new URL('../peers/', import.meta.url));
  const [Autobase, Corestore] = [load('autobase'), load('corestore')];
  type Log = { append(values: unknown[]): Promise<void> };
  return transfer(pace, async (folder) => {
    const { promise: arrived, resolve } = Promise.withResolvers();
    const open = async (name: string, key: unknown, applied: (last: unknown) => void) => {
      const base = new Autobase(new Corestore(join(folder, name)), key, {
        valueEncoding: 'json',
        open: (store: { get(...options: unknown[]): Log }) =>
          store.get('view', { valueEncoding: 'json' }),
        apply: async (nodes: { value: unknown }[], view: Log) => {
          await view.append(nodes.map(({ value }) => value));
          applied(nodes.at(-1)!.value);
        },
      });
      await base.ready();
      return base;
    };
    const from = await open('a', null, () => {});
    const { note } = recordOf(recordCount - 1);
    const to = await open('b', from.key, (last) => Object(last).note === note && resolve(null));
    return {
      link: (near, far) => {
        for (const [base, socket] of [
          [from, near],
          [to, far],
        ])
          socket
            .on('error', () => {})
            .pipe(base.replicate(base === from).on('error', () => {}))
            .pipe(socket);
        return undefined;
      },
      write: (at) => from.append(recordOf(at)),
      arrived,
      close: () => Promise.all([from.close(), to.close()]),
    };
  });
}
