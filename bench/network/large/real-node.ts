/** `real-node.ts CHECKOUT DIRECTORY`: runs seat 0 with the code of a checkout, and reports each final block. */

import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { importFrom } from '../../support/import-from.ts';

/** `cpuMs` is the processor time of this process so far, without its sandboxes. */
export type NodeReport = {
  readonly address: string;
  readonly height: number;
  readonly cpuMs: number;
};

const [root, directory] = process.argv.slice(2) as [string, string];
const load = <T>(path: string): Promise<T> => importFrom(root, path);
const heap = await load<typeof import('../../../node/base/heap.ts')>('node/base/heap.ts');
const crypto = await load<typeof import('../../../node/base/crypto.ts')>('node/base/crypto.ts');
const pool = await load<typeof import('../../../node/sandbox/executor/pool.ts')>(
  'node/sandbox/executor/pool.ts',
);
const p2p = await load<typeof import('../../../node/validator/network/network.ts')>(
  'node/validator/network/network.ts',
);
const runtime = await load<typeof import('../../../node/validator/runtime/node.ts')>(
  'node/validator/runtime/node.ts',
);
const ledger = await load<typeof import('../../../protocol/ledger/genesis.ts')>(
  'protocol/ledger/genesis.ts',
);
const read = async (name: string) => new Uint8Array(await readFile(join(directory, name)));

heap.tuneHeap();
const genesis = ledger.genesisCodec.decode(await read('genesis'));
const seed = await read('seed');
const blobs = runtime.blobDirectoryOf(directory);
await mkdir(blobs, { recursive: true });
const executor = await pool.createExecutor({ readable: [blobs] });
const network = await p2p.createLibp2pNetwork({
  network: ledger.networkId(genesis),
  privateKeySeed: seed,
});
const node = await runtime.startNode({
  genesis,
  seat: 0,
  keys: crypto.nativeKeys(seed),
  network,
  executor,
  directory,
  blobQuotaBytes: 2 ** 30,
});
await node.blobs.put(await read('program'));
const address = network.addresses()[0]!;

function report(): void {
  const { user, system } = process.cpuUsage();
  const { height } = node.state().final.header;
  process.send!({ address, height, cpuMs: (user + system) / 1_000 } satisfies NodeReport);
}

node.watch((event) => {
  if (event.kind === 'final') report();
  if (event.kind === 'failed') console.error(event.reason);
});
process.on('message', report);
process.on('disconnect', () => void executor.close().finally(() => process.exit()));
report();
