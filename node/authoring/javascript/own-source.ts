/** Tells the author's code and packages in a bundle from the modules that Anwansi provides. */
import { hash } from 'node:crypto';
import type { OwnSource } from '../../program/build-hint.ts';
import { type Bundle, rebundle } from './bundle.ts';
import { withoutProvidedModules } from './provided-modules.ts';

type CodeRun = { readonly isProvided: boolean; readonly start: number; end: number };

/** Divides the script into runs that are alternately the author's and provided. */
export function codeRuns({ code, files, pieces }: Bundle): readonly CodeRun[] {
  const lineStarts = [0, ...Array.from(code.matchAll(/\n/g), ({ index }) => index + 1)];
  const runs: CodeRun[] = [{ isProvided: false, start: 0, end: code.length }];
  let row = 0;
  let column = 0;
  let file = -1;
  for (let at = 0; at < pieces.length; at += 4) {
    row += pieces[at]!;
    column = pieces[at + 1]! + (pieces[at]! > 0 ? 0 : column);
    file += pieces[at + 2]!;
    const isProvided = files[file]!.startsWith('anwansi:');
    const last = runs.at(-1)!;
    if (isProvided === last.isProvided) continue;
    last.end = lineStarts[row]! + column;
    runs.push({ isProvided, start: last.end, end: code.length });
  }
  return runs;
}

export async function ownSourceOf(bundle: Bundle, entry: string): Promise<OwnSource> {
  const start = { entryPoints: [`./${entry}`] };
  // The bundler renames the author's variables if a provided module has the same names.
  const { code } = await rebundle({ ...bundle, start }, { plugins: [withoutProvidedModules] });
  const own = codeRuns(bundle).filter((run) => !run.isProvided && run.start < run.end);
  return { hash: hash('sha256', code), ranges: own.map((run) => [run.start, run.end]) };
}
