/**
 * The file through which `node resume` talks to the running node of a data directory.
 *
 * The command writes a request, and the node replaces it with its progress and then with the outcome.
 * Unlike a route of the API, a file can be written only by the node's owner.
 */
import { z } from 'zod';
import { tryOrNull } from '../../../protocol/errors.ts';
import { readBounded, writeWhole } from '../../base/files.ts';
import type { OperatorPaths } from '../../base/paths.ts';
import { utf8Text } from '../../base/text.ts';

/** Enough for 100,000 tables with lost rows. */
const fileBytesMax = 32 * 1024 * 1024;

const seats = z.array(z.number()).readonly();
const lostTables = z.array(z.object({ address: z.string(), name: z.string(), rows: z.number() }));

const stepSchema = z.discriminatedUnion('kind', [
  // The node has yet to finish these three. After `resumed`, it restarts and checks the tables.
  z.object({ kind: z.enum(['requested', 'started', 'resumed']) }),
  z.object({ kind: z.enum(['unneeded', 'key-in-use', 'key-heard', 'behind', 'two-proposals']) }),
  z.object({ kind: z.literal('too-few-witnesses'), unknown: seats }),
  z.object({
    kind: z.literal('voting'),
    /** Whether this request has ended the restore. */
    resumed: z.boolean(),
    restoring: seats,
    silent: seats,
    hasQuorum: z.boolean(),
    /** Null if the network is still halted, or the check has failed. */
    lostTables: lostTables.readonly().nullable(),
  }),
]);

export type ResumeStep = z.infer<typeof stepSchema>;

export function isUnfinished({ kind }: ResumeStep): boolean {
  return kind === 'requested' || kind === 'started' || kind === 'resumed';
}

/** @throws FileError */
export function writeResumeStep({ resume }: OperatorPaths, step: ResumeStep): Promise<void> {
  return writeWhole(resume, `${JSON.stringify(step)}\n`);
}

/** Null if the file is missing or has other content. @throws FileError */
export async function readResumeStep({ resume }: OperatorPaths): Promise<ResumeStep | null> {
  const bytes = await readBounded(resume, fileBytesMax);
  if (bytes === null || bytes === 'too-long') return null;
  return tryOrNull(() => stepSchema.parse(JSON.parse(utf8Text(bytes) ?? '')));
}
