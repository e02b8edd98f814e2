/** Follows a page whose `diff` blocks change the reader's `source/program.ts`. */
import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import type { Block } from './page.ts';
import type { Terminal } from './terminal.ts';

/** Empty lines separate the hunks. Each changes the last place that has its old lines. */
function patched(source: string, diff: string): string {
  return diff
    .trimEnd()
    .split('\n\n')
    .reduce((text, hunk) => {
      const without = (sign: string): string =>
        hunk
          .split('\n')
          .flatMap((line) => (line.startsWith(sign) ? [] : [`${line.slice(1)}\n`]))
          .join('');
      const before = without('+');
      const at = text.lastIndexOf(before);
      expect(at, `the source lacks:\n${before}`).not.toBe(-1);
      return text.slice(0, at) + without('-') + text.slice(at + before.length);
    }, source);
}

/** Returns how many comments and outputs it compared. */
export async function followWithEdits(
  terminal: Terminal,
  blocks: readonly Block[],
): Promise<number> {
  let count = 0;
  for (const block of blocks) {
    const file = terminal.at('source/program.ts');
    if (block.language === 'diff') {
      terminal.save('source/program.ts', patched(readFileSync(file, 'utf8'), block.text));
      await terminal.loop?.next('installed');
    } else count += await terminal.follow([block]);
  }
  return count;
}
