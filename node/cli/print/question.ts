/** Words for what a receipt's job asked and how sure its answer is, in commands and in pages. */

import { plainAssurance } from '../../../protocol/receipt/assurance.ts';
import type { Audit } from '../../../protocol/receipt/audit.ts';
import type { ProgramIdentity, Question } from '../../../protocol/receipt/question.ts';
import { signerSentences } from '../../../protocol/receipt/signers.ts';
import { summedFiles } from '../../program/kept-outputs.ts';
import { hasFiles } from '../../program/output.ts';
import { sqlQuestionOf } from '../../sql/question.ts';
import { oneLine } from '../../text.ts';
import { commandRows } from '../../wasi/rows.ts';
import { sqlRows } from './sql.ts';

/** The name of a program, which is only believed of those that Anwansi released. */
export function programWords({ bundled, name, version }: ProgramIdentity): string {
  if (bundled !== null) return `${bundled}, an example program of Anwansi`;
  if (name === '') return 'an unknown program without a name';
  return `an unknown program that calls itself ${claimedName({ name, version })}`;
}

function claimedName({ name, version }: Pick<ProgramIdentity, 'name' | 'version'>): string {
  return oneLine(JSON.stringify(`${name} ${version}`.trimEnd()));
}

/** The names of the reader's copies, and how he gives one where he has not. */
export type CopyWords = {
  readonly input: string | null;
  readonly program: string | null;
  readonly howToGive: { readonly input: string; readonly program: string };
};

/** A part of the question. One that is `doubtful` may not be what the reader takes it for. */
export type QuestionRow = {
  readonly name: string;
  readonly text: string;
  readonly details: readonly string[];
  readonly doubtful: boolean;
};

export function questionRows(
  question: Question,
  program: Uint8Array,
  copies: CopyWords,
): readonly QuestionRow[] {
  const sql = sqlQuestionOf(program, question.parameters);
  const parameters = oneLine(new TextDecoder().decode(question.parameters));
  const same = question.program.comparison === 'same' ? copies.program : null;
  const command = commandRows(program, question.parameters, { program: same });
  const plain = { details: [], doubtful: false };
  return [
    ...(sql === null || question.program.comparison !== null ? [programRow(question, copies)] : []),
    ...(sql === null
      ? (command ?? [{ name: 'parameters', text: parameters || 'none', ...plain }])
      : sqlRows(sql)),
    inputRow(question, copies),
    { name: 'date', text: dateText(question.timeMs), ...plain },
  ];
}

function programRow({ program }: Question, copies: CopyWords): QuestionRow {
  const { comparison, bundled, id } = program;
  const [what, copy] = [programWords(program), oneLine(copies.program ?? '')];
  const text = {
    none: bundled === null ? `${what}; ${copies.howToGive.program}` : what,
    same: bundled === null ? `the same as ${copy}` : `${what}; the same as ${copy}`,
    'other-build': `${what}; another build than ${copy}, with the same source inside`,
    other: `${what}; NOT the same as ${copy}`,
  }[comparison ?? 'none'];
  const doubtful = comparison === null ? bundled === null : comparison !== 'same';
  return { name: 'program', text, details: [`content id ${id}`], doubtful };
}

function inputRow(
  { input: { items, root, comparison, notes } }: Question,
  copies: CopyWords,
): QuestionRow {
  const copy = oneLine(copies.input ?? '');
  const text = {
    none: root === null ? 'none' : `not compared; ${copies.howToGive.input}`,
    same: `the same as ${copy}, as the program reads it`,
    other: `${root === null ? 'none; ' : ''}NOT the same as ${copy}`,
  }[comparison ?? 'none'];
  const list = `${items} ${items === 1 ? 'item' : 'items'} with the root ${root}`;
  const details = root === null ? [] : [list, ...(comparison === 'same' ? notes.map(oneLine) : [])];
  const doubtful = comparison === null ? root !== null : comparison !== 'same';
  return { name: 'input', text, details, doubtful };
}

/** What a result proves that has only the hashes of its files; null for other results. */
export function hashesSentence(program: Uint8Array, result: Uint8Array): string | null {
  const count = hasFiles(program) ? summedFiles(result)?.length : undefined;
  if (count === undefined) return null;
  return (
    `The result has the SHA-256 of ${count} files, not the files. ` +
    'It proves what they contain, not that anybody still has them.'
  );
}

/** A chain time, which a forged file can put beyond all dates. */
export function dateText(timeMs: number): string {
  const date = new Date(timeMs);
  if (Number.isNaN(date.getTime())) return `${timeMs} ms after 1970`;
  return date.toISOString().replace(/T(.{8}).*/, ' $1 UTC');
}

/** How sure the result is, in one sentence; then whatever qualifies that. */
export function certaintySentences({
  assurance,
  signers,
}: Pick<Audit, 'assurance' | 'signers'>): readonly string[] {
  if (assurance === null) return [];
  const { patientBlocks: blocks } = assurance;
  const patience = `A submitter who is one of the liars, and may wait for a draw that suits them, needs about ${blocks?.toLocaleString('en')} blocks.`;
  return [
    plainAssurance(assurance),
    ...(blocks === null ? [] : [patience]),
    ...(signers === null ? [] : signerSentences(signers)),
  ];
}

/** The question in a JSON document. */
export function questionDocument({ parameters, timeMs, ...rest }: Question) {
  return {
    ...rest,
    parameters: new TextDecoder().decode(parameters),
    time: new Date(timeMs).toJSON(),
  };
}
