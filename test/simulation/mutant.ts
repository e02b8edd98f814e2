/** Take one rule out of the replica's source and load what is left: a twin that must fail. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Machine } from './machine.ts';

/** One replacement in one file of `protocol/`. The text must occur exactly once. */
export type Cut = { readonly file: string; readonly text: string; readonly by: string };

/** Rooms that are copied, so that a cut in one of them is seen by all. */
const replicaRooms = ['consensus', 'lane', 'machine', 'ledger', 'replica'];

/** The replica without some rules. @throws if the source no longer says what is cut out. */
export async function loadMachine(cuts: readonly Cut[]): Promise<Machine> {
  const files = ['boot', 'replica', 'validate-gossip', 'sync'].map((name) => `replica/${name}.ts`);
  const { boot, step, judgeGossip, serveFromMemory } = await loadTwin<Machine>(cuts, files);
  return { boot, step, judgeGossip, serveFromMemory };
}

/** What some files of `protocol/` export, without some rules. */
export async function loadTwin<T>(
  cuts: readonly Cut[],
  files: readonly string[],
  rooms: readonly string[] = replicaRooms,
): Promise<T> {
  const protocol = new URL('../../protocol/', import.meta.url);
  const folder = mkdtempSync(join(tmpdir(), 'replica-twin-'));
  try {
    const pending = [...cuts];
    for (const room of rooms) {
      for (const name of readdirSync(new URL(`${room}/`, protocol), {
        recursive: true,
        encoding: 'utf8',
      })) {
        if (!name.endsWith('.ts')) continue;
        const file = `${room}/${name}`;
        let source = readFileSync(new URL(file, protocol), 'utf8');
        for (const cut of cuts.filter((each) => each.file === file)) {
          if (source.split(cut.text).length !== 2)
            throw new Error(`${file} does not say once: ${cut.text}`);
          source = source.replace(cut.text, () => cut.by);
          pending.splice(pending.indexOf(cut), 1);
        }
        // The copy imports other rooms from where they are.
        const linked = source.replace(/from '(\.[^']*)'/g, (all, path) => {
          const target = join(dirname(file), path);
          const isCopied = rooms.includes(target.split('/')[0]!);
          return isCopied ? all : `from '${new URL(target, protocol).href}'`;
        });
        mkdirSync(dirname(join(folder, file)), { recursive: true });
        writeFileSync(join(folder, file), linked);
      }
    }
    if (pending.length > 0) throw new Error(`no file ${pending[0]!.file}`);
    const load = (name: string) =>
      import(/* @vite-ignore */ pathToFileURL(join(folder, name)).href);
    return Object.assign({}, ...(await Promise.all(files.map(load))));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
