/** The command `node resume`, which ends a restore that a halted network would never end. */

import { ProtocolError } from '../../../protocol/errors.ts';
import { poll } from '../../base/async.ts';
import { removeWhole } from '../../base/files.ts';
import { type OperatorPaths, operatorPaths } from '../../base/paths.ts';
import { counted, quotedName, seatsText } from '../../base/text.ts';
import { genesisOf } from '../../validator/operator/genesis.ts';
import {
  isUnfinished,
  type ResumeStep,
  readResumeStep,
  writeResumeStep,
} from '../../validator/operator/resume-file.ts';
import { dataDirectory, dataDirOption } from '../connection/data-directory.ts';
import { type Context, defineCommand } from '../frame/command.ts';

/** Milliseconds: between two reads of the file, until the node has taken the request, and until it ends. */
const waits = { intervalMs: 200, takenMs: 10_000, finishedMs: 900_000 };

export const nodeResume = defineCommand({
  name: 'node resume',
  summary: 'Resume a network that has halted because too many validators are being restored.',
  examples: [
    [
      'anwansi node resume --data-dir /var/lib/anwansi',
      'Run this beside each restored node, once you trust all other validators to report their votes honestly.',
    ],
  ],
  options: { dataDir: dataDirOption },
  run: async (context, values) => {
    const paths = await operatorPaths(dataDirectory(context, values.dataDir));
    await genesisOf(paths, null);
    const step = await askNode(paths, context).finally(() => removeWhole(paths.resume));
    if (step?.kind === 'voting') return printVoting(context, step);
    if (step?.kind !== 'unneeded') throw refusalOf(step, paths);
    context.output.result(
      { voting: false, resumed: false, hasQuorum: true },
      'Nothing to do: the other validators have a quorum, so this restore ends by itself.',
    );
  },
});

/** The last step that the node has written; null if the request has disappeared. */
async function askNode(paths: OperatorPaths, { output, signal }: Context) {
  const until = (timeoutMs: number, isReached: (step: ResumeStep) => boolean) =>
    poll(
      async () => {
        const step = await readResumeStep(paths);
        return step === null || isReached(step) ? step : undefined;
      },
      { intervalMs: waits.intervalMs, timeoutMs, signal },
    );
  await writeResumeStep(paths, { kind: 'requested' });
  if (!(await until(waits.takenMs, ({ kind }) => kind !== 'requested'))) return null;
  output.note('the node is asking the other validators');
  return (await until(waits.finishedMs, (step) => !isUnfinished(step))) ?? null;
}

type ResumeErrorDetail =
  | { readonly code: 'RESUME_UNANSWERED' }
  | { readonly code: 'RESUME_REFUSED'; readonly obstacle: ResumeStep['kind'] };

class ResumeError extends ProtocolError<ResumeErrorDetail> {}

function refusalOf(step: ResumeStep | null, { data }: OperatorPaths): ResumeError {
  const refused = (reason: string): ResumeError =>
    new ResumeError(
      { code: 'RESUME_REFUSED', obstacle: step!.kind },
      `the validator has not resumed: ${reason}`,
    );
  switch (step?.kind) {
    case 'too-few-witnesses':
      return refused(
        `${seatsText(step.unknown)} have lost their votes or do not answer. They are a quorum, so they may have finalized blocks that nobody else knows`,
      );
    case 'behind':
      return refused('it has not caught up with the other validators yet');
    case 'key-in-use':
      return refused('another process answers with its key. Stop that process');
    case 'key-heard':
      return refused(
        'votes signed with its key have arrived in the last 20 seconds. Stop the old process. If you are certain that none is running, a peer is replaying old votes, and you can run this command again',
      );
    case 'two-proposals':
      return refused('a validator has signed two blocks for one view, so it is not honest');
    default:
      return new ResumeError(
        { code: 'RESUME_UNANSWERED' },
        `no running node has completed the request in ${data}`,
      );
  }
}

function printVoting({ output }: Context, step: Extract<ResumeStep, { kind: 'voting' }>): void {
  const { kind: _kind, ...facts } = step;
  const { resumed, restoring, silent, hasQuorum, lostTables } = facts;
  const lines = [
    resumed ? 'This validator votes again.' : 'This node is not being restored.',
    hasQuorum
      ? 'A quorum of validators is voting.'
      : 'The network stays halted until more validators resume or return.',
    ...(restoring.length > 0 ? [`Still being restored: ${seatsText(restoring)}.`] : []),
    ...(silent.length > 0 ? [`No answer from ${seatsText(silent)}.`] : []),
    ...(lostTables?.length === 0 ? ['No table has lost rows.'] : []),
    ...(lostTables ?? []).map(
      ({ address, name, rows }) =>
        `Table ${quotedName(name)} (${address}) has lost up to ${counted(rows, 'row')}.`,
    ),
  ];
  output.result({ voting: true, ...facts }, lines.join('\n'));
  if (lostTables === null)
    output.warn(
      'the tables have not been checked for lost rows; run the command again when the network has new final blocks',
    );
  else if (lostTables.length > 0)
    output.warn(
      'no validator that answers has these rows; bring them back from an export with `anwansi table restore`',
    );
}
