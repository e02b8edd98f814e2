/** Reads the commands on a documentation page, each with its documented output. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../cli/anwansi-process.ts';

export type PageCommand = {
  /** The command lines, as a reader would copy them from the page. */
  readonly text: string;
  /** The output that the page documents. */
  readonly expected: string;
};

/** The command blocks that are directly followed by an output block. */
export function pageCommands(page: string): readonly PageCommand[] {
  const text = readFileSync(join(packageRoot, 'docs', page), 'utf8');
  const found = text.matchAll(/^```sh\n([\s\S]*?)^```\n\n```json\n([\s\S]*?)\n```$/gm);
  return [...found].map(([, commands, expected]) => ({ text: commands!, expected: expected! }));
}

/**
 * Runs a command block in a real shell, with `npm run -s anwansi --` and `anwansi` replaced by stubs.
 * @returns The arguments that `anwansi` received, as the shell parsed them.
 */
export function wordsOf({ text }: Pick<PageCommand, 'text'>, directory: string): string[] {
  const printArguments = `printf '%s\\0' "$@"`;
  const script = `npm() { shift 4; ${printArguments}; }\nanwansi() { ${printArguments}; }\n${text}`;
  const out = execFileSync('sh', ['-euc', script], { cwd: directory, encoding: 'utf8' });
  return out.split('\0').slice(0, -1);
}
