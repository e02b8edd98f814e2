/** Loads mutants of the replica, each with one rule removed, that the checks must catch. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Machine } from './machine.ts';

/** One replacement in one file of `protocol/`. The text must occur exactly once. */
export type Cut = { readonly file: string; readonly text: string; readonly by: string };

/** The folders that are copied, so that all of them see a replacement in any of them. */
const replicaFolders = ['consensus', 'lane', 'machine', 'ledger', 'replica'];

/** The files that export the functions of a machine. */
export const machineFiles = ['boot', 'replica', 'validate-gossip', 'sync'].map(
  (name) => `replica/${name}.ts`,
);

/**
 * Loads the replica with the replacements applied.
 * @throws if the source no longer contains the text to replace.
 */
export async function loadMachine(
  cuts: readonly Cut[],
  layers: readonly string[] = replicaFolders,
): Promise<Machine> {
  const { boot, step, judgeGossip, serveFromMemory } = await loadTwin<Machine>(
    cuts,
    machineFiles,
    layers,
  );
  return { boot, step, judgeGossip, serveFromMemory };
}

/** Loads the exports of some files of `protocol/`, with the replacements applied. */
export async function loadTwin<T>(
  cuts: readonly Cut[],
  files: readonly string[],
  layers: readonly string[] = replicaFolders,
): Promise<T> {
  const protocol = new URL('../../protocol/', import.meta.url);
  const folder = mkdtempSync(join(tmpdir(), 'replica-twin-'));
  try {
    const pending = [...cuts];
    for (const layer of layers) {
      for (const name of readdirSync(new URL(`${layer}/`, protocol), {
        recursive: true,
        encoding: 'utf8',
      })) {
        if (!name.endsWith('.ts')) continue;
        const file = `${layer}/${name}`;
        let source = readFileSync(new URL(file, protocol), 'utf8');
        for (const cut of cuts.filter((each) => each.file === file)) {
          if (source.split(cut.text).length !== 2)
            throw new Error(`${file} does not say once: ${cut.text}`);
          source = source.replace(cut.text, () => cut.by);
          pending.splice(pending.indexOf(cut), 1);
        }
        // The copy imports all other folders from their original location.
        const linked = source.replace(/from '(\.[^']*)'/g, (all, path) => {
          const target = join(dirname(file), path);
          const isCopied = layers.includes(target.split('/')[0]!);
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
