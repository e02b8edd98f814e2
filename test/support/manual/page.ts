/** Reads the code blocks and the commands of a page. `terminal.ts` runs them. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { packageRoot } from '../cli/anwansi-process.ts';

export type Block = {
  readonly language: string;
  /** What follows the language: the name of a file, or a note on commands, such as `exits 4`. */
  readonly label: string;
  readonly text: string;
  /** For commands, the block that shows their output. */
  output?: Block;
};

export type Command = { readonly text: string; readonly comment: string };

export const readPage = (page: string): string => readFileSync(resolve(packageRoot, page), 'utf8');

export const blocksOf = (page: string): Block[] => parseBlocks(readPage(page));

/** A block shows output if it has no language, or if it is data that directly follows commands. */
export function parseBlocks(markdown: string): Block[] {
  const blocks: Block[] = [];
  for (const found of markdown.matchAll(/^( *)```(\w*) ?(.*)\n([\s\S]*?)^\1```$/gm)) {
    const [, , language = '', label = '', text = ''] = found;
    const block = { language, label, text };
    const commands = blocks.findLast((one) => one.language === 'sh');
    const follows = commands === blocks.at(-1) && markdown.endsWith('```\n\n', found.index);
    const isData = label === '' && ['text', 'csv', 'json'].includes(language);
    if (commands && (language === '' || (follows && isData))) commands.output = block;
    blocks.push(block);
  }
  return blocks;
}

export const codeBlocks = (page: string, language: string): string[] =>
  blocksOf(page).flatMap((block) => (block.language === language ? [block.text] : []));

/** The first block in a language that contains `part`. */
export function codeBlock(page: string, language: string, part = ''): string {
  const found = codeBlocks(page, language).find((text) => text.includes(part));
  if (found === undefined) throw new Error(`${page} has no ${language} block with "${part}"`);
  return found;
}

/** The blocks that are files whose names start with `prefix`, by the rest of their names. */
export const filesOf = (page: string, prefix = ''): Record<string, string> =>
  Object.fromEntries(
    blocksOf(page)
      .filter(({ language, label }) => language !== 'sh' && label && label.startsWith(prefix))
      .map(({ label, text }) => [label.slice(prefix.length), text]),
  );

/** A command ends with its line, except in quotes, in a here-document, and after `\` or `|`. */
export function parseCommands(script: string): Command[] {
  const command = /(?=\S)((?:<<END\n.*?\nEND|'[^']*'|"[^"]*"|\\.|\|\n|.)+?)(?: +# ([^\n]*))?$/gms;
  return [...script.matchAll(command)].map(([, text = '', comment = '']) => ({ text, comment }));
}

/** The commands of the shell blocks that have this label. */
export const commandsOf = (page: string, label = ''): Command[] =>
  blocksOf(page)
    .filter((block) => block.language === 'sh' && block.label === label)
    .flatMap(({ text }) => parseCommands(text));

/** The flags with which a page tells its reader to start `anwansi dev`. */
export const devFlags = (page: string): string => /anwansi dev ([^`\n]*)/.exec(readPage(page))![1]!;

/** Runs a script with a stub for `anwansi`, and returns the arguments that the stub received. */
export function wordsOf(script: string, directory: string): string[] {
  const stubbed = `anwansi() { printf '%s\\0' "$@"; }\n${script}`;
  return `${execFileSync('bash', ['-euc', stubbed], { cwd: directory })}`.split('\0').slice(0, -1);
}
