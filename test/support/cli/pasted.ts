/** Runs the code blocks of a page as a reader would paste them. */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { packageRoot, script } from './anwansi-process.ts';

export function codeBlocks(page: string, language: string): string[] {
  const pattern = new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, 'gms');
  const text = readFileSync(join(packageRoot, page), 'utf8');
  return [...text.matchAll(pattern)].map(([, block]) => block!);
}

/** Runs a block with `anwansi` on the path. Each comment after a command must appear in its output. */
export async function paste(block: string, { cwd, env }: { cwd: string; env: NodeJS.ProcessEnv }) {
  const bin = join(cwd, 'bin');
  mkdirSync(bin, { recursive: true });
  const command = `#!/bin/sh\nexec "${process.execPath}" "${script}" "$@"\n`;
  writeFileSync(join(bin, 'anwansi'), command, { mode: 0o755 });
  const { stdout } = await promisify(execFile)(
    'bash',
    ['-ec', block.replaceAll(/ +# .*/g, ' 2>&1; echo @@')],
    { cwd, env: { ...env, PATH: `${bin}:${env.PATH}`, INIT_CWD: undefined } },
  ).catch((error) => Promise.reject(new Error(`${error.message}\n${error.stdout}`)));
  const comments = [...block.matchAll(/ # (.*)/g)].map(([, text]) =>
    expect.stringContaining(text!),
  );
  expect(stdout.replace(/\s+/g, ' ').split('@@').slice(0, -1)).toEqual(comments);
}
