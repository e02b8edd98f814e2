/** Measures the disk and the memory of a validator's process. */
import { readdir, stat } from 'node:fs/promises';
import { join, relative } from 'node:path';
import type { Fleet } from '../nodes/process-network.ts';
import { until } from '../until.ts';
import type { ChainSample } from './checks.ts';

const folders = {
  store: 'store/',
  tries: 'tables/tries/',
  pages: 'tables/pages/',
  leases: 'tables/',
  journal: 'journal/',
  blobs: 'blobs/',
  rest: '',
};
export type DiskFolder = keyof typeof folders;
export const diskParts = Object.keys(folders) as DiskFolder[];

/** Sizes are in bytes. `live` is the memory that a garbage collection leaves. */
export type Usage = ChainSample &
  Record<DiskFolder | 'live' | 'resident', number> & { readonly height: number };

async function diskOf(directory: string): Promise<Record<DiskFolder, number>> {
  const bytes = Object.fromEntries(diskParts.map((part) => [part, 0])) as Record<
    DiskFolder,
    number
  >;
  for (const entry of await readdir(directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    const part = diskParts.find((one) => relative(directory, path).startsWith(folders[one]))!;
    // The node may have deleted the file meanwhile.
    bytes[part] += (await stat(path).catch(() => null))?.size ?? 0;
  }
  return bytes;
}

/** Start the fleet with `nodeOptions` and `onLog`. */
export function usageProbe() {
  const live = new Map<number, number>();
  const probe = new URL('../network/hostile/memory-probe.ts', import.meta.url).href;
  const nodeOptions = ['--expose-gc', '--import', probe];
  const onLog = (seat: number, line: string): void => {
    if (line.startsWith('{"msg":"memory"')) live.set(seat, JSON.parse(line).liveBytes);
  };
  /** Rejects if the validator does not answer. */
  const measure = async (fleet: Fleet, seat: number): Promise<Usage> => {
    // The signal would end a new process that has not loaded the probe yet. One that answers has loaded it.
    const pid = fleet.pid(seat);
    const { final, historyStart = 1 } = await fleet.client(seat).status();
    const resident = await fleet.memory(seat);
    live.delete(seat);
    process.kill(pid, 'SIGUSR2');
    await until('the memory is measured', () => live.has(seat), 20_000);
    const { number: epoch } = await fleet.client(seat).epoch();
    const disk = await diskOf(fleet.machines[seat]!.directory);
    return { height: final.height, epoch, historyStart, ...disk, live: live.get(seat)!, resident };
  };
  return { nodeOptions, onLog, measure };
}
