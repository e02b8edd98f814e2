/** Loads mutants of the consensus engine, each with one rule removed, that the checks must catch. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Engine } from './host.ts';

/** One replacement in one file of protocol/consensus/. The text must occur exactly once. */
export type Cut = { readonly file: string; readonly text: string; readonly by: string };

export type Mutant = { readonly name: string; readonly cuts: readonly Cut[] };

/** Each mutant removes a rule on which one theorem depends. */
export const mutants = {
  smallQuorum: {
    name: 'a quorum of 2f',
    cuts: [
      { file: 'seats.ts', text: 'Math.floor((2 * n) / 3) + 1', by: '2 * Math.floor((n - 1) / 3)' },
    ],
  },
  withoutI2: {
    name: 'without VR2: Final beside Skip',
    cuts: [
      { file: 'sign-vote.ts', text: "kind !== 'final' || own.skip === null", by: 'true' },
      { file: 'sign-vote.ts', text: "kind !== 'skip' || own.final === null", by: 'true' },
      { file: 'view-timeout.ts', text: 'skip !== null || final !== null', by: 'skip !== null' },
      {
        file: 'vote-and-finalize.ts',
        text: 'self === null || skip !== null || final !== null',
        by: 'self === null || final !== null',
      },
    ],
  },
  withoutGapRule: {
    name: 'without the gap rule of VR3',
    cuts: [
      {
        file: 'chain.ts',
        text: 'return supported(state, parent, parentView) && gapSkipped(state, parentView, view);',
        by: 'return supported(state, parent, parentView) && gapSkipped(state, view - 1, view);',
      },
    ],
  },
  withoutI1: {
    name: 'without VR1: a Notar vote for every block',
    cuts: [
      {
        file: 'sign-vote.ts',
        text: 'own[kind] === null',
        by: "kind === 'notar' || own[kind] === null",
      },
      {
        file: 'engine.ts',
        text: [
          'if (rules.self === null || ownVotes(state, view).notar !== null) return;',
          '  const id = recordOf(state, view).blocks.find(',
        ].join('\n'),
        by: [
          'const last = ownVotes(state, view).notar;',
          '  const id = recordOf(state, view).blocks',
          '    .filter((other) => last === null || other !== hex(last.block)).find(',
        ].join('\n'),
      },
    ],
  },
  withoutRepeats: {
    name: 'without saying everything again',
    cuts: [{ file: 'engine.ts', text: '  repeat(draft);\n  const { root', by: '  const { root' }],
  },
} as const satisfies Readonly<Record<string, Mutant>>;

/**
 * Loads the engine with the mutant's replacements applied.
 * @throws if the source no longer contains the text to replace.
 */
export async function load({ name, cuts }: Mutant): Promise<Engine> {
  const sourceFolder = new URL('../../../protocol/consensus/', import.meta.url);
  const lower = new URL('../', sourceFolder);
  const folder = mkdtempSync(join(tmpdir(), 'mutant-'));
  try {
    const pending = [...cuts];
    for (const file of readdirSync(sourceFolder)) {
      let source = readFileSync(new URL(file, sourceFolder), 'utf8');
      for (const cut of cuts.filter((each) => each.file === file)) {
        if (source.split(cut.text).length !== 2)
          throw new Error(`${name}: ${file} does not say once: ${cut.text}`);
        source = source.replace(cut.text, () => cut.by);
        pending.splice(pending.indexOf(cut), 1);
      }
      // The copy imports lower layers from their original location, and its own files from the copy.
      writeFileSync(
        join(folder, file),
        source.replaceAll("from '../", () => `from '${lower.href}`),
      );
    }
    if (pending.length > 0) throw new Error(`${name}: no file ${pending[0]!.file}`);
    const url = pathToFileURL(join(folder, 'engine.ts')).href;
    return (await import(/* @vite-ignore */ url)) as Engine;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
