/** The examples of docs/guides/contracts.md. */
import { readFileSync } from 'node:fs';

const guide = readFileSync(new URL('../../../docs/guides/contracts.md', import.meta.url), 'utf8');

/** The first block of code in a language. */
export const guideBlock = (language: string): string =>
  guide.split(`\`\`\`${language}\n`)[1]!.split('```')[0]!;

/** The first command that contains this text, without `anwansi`. */
export const guideCommand = (text: string): string =>
  guide.match(/(?<=^anwansi ).*/gm)!.find((line) => line.includes(text))!;
