/** Writes and reads the fixture of a release: an archive of its files, its answers and its interface. */

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib';
import { hex } from '../../../protocol/bytes.ts';
import { groupWriter } from '../../../protocol/ledger/tables/order-store.ts';
import type { Surface } from './surface.ts';

/** Splits a command at its spaces, except between backticks. */
export const words = (line: string): string[] =>
  line.match(/`[^`]*`|\S+/g)!.map((word) => word.replaceAll('`', ''));

/** The words of a command that talks to the network at `{api}`. */
export const online = (line: string): string[] => words(line.replace(/( -- |$)/, ' --api {api}$1'));

/** @param excluded - Patterns of files to leave out, besides the logs of the databases. */
export function packFiles(fixture: string, directory: string, ...excluded: string[]): void {
  const excludes = ['LOG*', ...excluded].map((pattern) => `--exclude=${pattern}`);
  const archive = execFileSync('tar', ['-c', '--owner=0', '--group=0', ...excludes, '.'], {
    cwd: directory,
    maxBuffer: 2 ** 30,
  });
  // The window spans all copies of a program.
  const params = {
    [constants.BROTLI_PARAM_LARGE_WINDOW]: 1,
    [constants.BROTLI_PARAM_LGWIN]: 28,
    [constants.BROTLI_PARAM_QUALITY]: 9,
  };
  writeFileSync(join(fixture, 'files.tar.br'), brotliCompressSync(archive, { params }));
}

/** @param excluded - Patterns of files to leave out. */
export function unpackFiles(fixture: string, directory: string, ...excluded: string[]): void {
  const excludes = excluded.map((pattern) => `--exclude=${pattern}`);
  const params = { [constants.BROTLI_DECODER_PARAM_LARGE_WINDOW]: 1 };
  const input = brotliDecompressSync(readFileSync(join(fixture, 'files.tar.br')), { params });
  execFileSync('tar', ['-x', ...excludes], { cwd: directory, input });
}

/** @param directory - Where the commands ran. @param root - The checkout of the release. */
export function writeAnswers(
  fixture: string,
  recorded: { readonly commit: string; readonly answers: object },
  directory: string,
  root: string,
): void {
  const text = JSON.stringify(recorded, null, 1)
    .replaceAll(directory, '{place}')
    .replaceAll(root, '{checkout}');
  writeFileSync(join(fixture, 'answers.json'), `${text}\n`);
}

/** The answers, with paths as they are after `unpackFiles` into `directory`. */
export function readAnswers<Answers>(fixture: string, directory: string): Answers {
  const text = readFileSync(join(fixture, 'answers.json'), 'utf8')
    .replaceAll('{place}', directory)
    // This field depends on the clock: the trust file was only seconds old at the time.
    .replaceAll('"mayHaveLeft": false', '"mayHaveLeft": true');
  const recorded = JSON.parse(text, (_, value) => withChangesOf09(value));
  // The fixtures of frozen rules name no commit, and have their answers at the top level.
  return recorded.answers ?? recorded;
}

/**
 * Release 0.9 gives a failure or a refusal its own verdict and exit code, and names no writer of a group.
 * What the earlier release printed decides where that applies.
 */
// biome-ignore lint/suspicious/noExplicitAny: any part of a recorded document
function withChangesOf09(value: any): unknown {
  if (value?.verdict === 'verified' && 'findings' in value) {
    const { record, cause, request = { status: 'done' } } = value.proved ?? {};
    if (record?.writer === hex(groupWriter)) record.writer = null;
    const hasFailed =
      value.about === 'outcome'
        ? cause !== null || request.status !== 'done'
        : value.failure || record?.refused > 0 || record?.outcome.kind === 'failed';
    return hasFailed ? { ...value, verdict: 'failure-proved' } : value;
  }
  if (value?.exitCode !== 0 || value.words === undefined) return value;
  const { data } = value.documents.at(-1) ?? {};
  const isApply = value.words[1] === 'apply' && !value.words.includes('--refusals');
  const hasFailed = data?.verdict === 'failure-proved' || (isApply && data?.refused > 0);
  if (!hasFailed) return value;
  value.documents.at(-1).success = false;
  return { ...value, exitCode: 8 };
}

export function writeSurface(fixture: string, surface: Surface): void {
  writeFileSync(join(fixture, 'surface.json'), `${JSON.stringify(surface, null, 1)}\n`);
}

export const readSurface = (fixture: string): Surface =>
  JSON.parse(readFileSync(join(fixture, 'surface.json'), 'utf8'));
