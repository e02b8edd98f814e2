/** Compares the dependencies in a script's header (PEP 723) with its added modules. */
import { unpackModules } from '../../../engines/python/modules.ts';
import type { SideFile } from '../../../engines/wasi/origin.ts';

const normalized = (name: string): string => name.toLowerCase().replace(/[-_.]+/g, '-');

/** Compares names, not versions. A dependency with a marker is left out, since it may not apply. */
export async function missingDependencies(
  source: string,
  added: readonly SideFile[],
): Promise<string[]> {
  // A block without an end matches too, so that it is scanned only once.
  const blocks = /^# \/\/\/ script\n((?:#(?: .*)?\n)+?)(?:(# \/\/\/$)|(?!#(?: .*)?\n))/gm;
  const header = [...source.matchAll(blocks)].find(([, , end]) => end)?.[1] ?? '';
  const list =
    /^[^\S\n\r\u2028\u2029]*dependencies\s*=\s*\[(.*)/ms.exec(header.replace(/^#/gm, ''))?.[1] ??
    '';
  const tokens: string[] = list.match(/"(?:\\.|[^"\\])*"?|'[^']*'|#.*|\]/g) ?? [];
  const wanted = tokens
    .slice(0, tokens.indexOf(']'))
    .filter((token) => !token.includes(';'))
    .flatMap((token) => /^["']\s*([\w.-]+)/.exec(token)?.[1] ?? []);
  if (wanted.length === 0) return [];
  const present = new Set(
    (await unpackModules(added)).map(({ name }) =>
      normalized(name.split('/')[0]!.replace(/-[^-]*\.dist-info$|\.py$/, '')),
    ),
  );
  return wanted.filter((name) => !present.has(normalized(name)));
}
