/** Writes the file of `table apply --refusals`, which has one line of JSON for each refused message. */
import { appendFile, readFile, stat, truncate } from 'node:fs/promises';
import { utf8 } from '../../../protocol/bytes.ts';
import { withoutControls } from '../../base/text.ts';
import { parseJson } from '../../client/http/transport.ts';
import type { AppliedPiece } from '../../client/tables/batches/result.ts';
import type { MessageOutcomes } from '../../client/tables/read/outcomes.ts';
import type { TableRefusal } from '../../client/tables/read/read.ts';
import { writeTarget } from '../frame/write-files.ts';

type UsedUpRequest = TableRefusal & { readonly usedUp: true };

/** The signed requests that were refused or have failed, which the table counts as replies. */
export function refusedRequests(replies: MessageOutcomes['replies']): readonly UsedUpRequest[] {
  return (replies ?? []).flatMap(({ key, line, request }) => {
    if (request === undefined || request.status === 'done') return [];
    const cause = request.status === 'failed' ? 'threw' : 'refused';
    return [{ key, line, cause, reason: request.reason, source: null, usedUp: true }];
  });
}

/** The entries are in the order of their lines, which `lengthBefore` relies on. */
function refusalBytes({ refusals, replies }: MessageOutcomes): Uint8Array {
  const all = [...(refusals ?? []), ...refusedRequests(replies)];
  all.sort((a, b) => (a.line ?? 0) - (b.line ?? 0));
  return utf8(all.map((one) => `${withoutControls(JSON.stringify(one))}\n`).join(''));
}

export async function writeRefusals(
  file: string | undefined,
  outcomes: MessageOutcomes,
): Promise<void> {
  if (file !== undefined) await writeTarget(file, refusalBytes(outcomes));
}

/** The length in bytes of the complete entries that are about earlier lines. */
function lengthBefore(saved: Buffer, line: number): number {
  for (let start = 0; ; ) {
    const end = saved.indexOf(0x0a, start) + 1;
    const isEarlier = end > 0 && Object(parseJson(saved.subarray(start, end))).line < line;
    if (!isEarlier) return start;
    start = end;
  }
}

/** Adds each piece's refusals to the file. A rerun keeps those of the pieces that it does not see again. */
export function pieceSaver(
  file: string | undefined,
  warn: (text: string) => void,
): (piece: AppliedPiece) => Promise<void> {
  let isFirst = true;
  return async (piece) => {
    const { from, lines, refusals } = piece;
    if (isFirst && from > 0)
      warn(`an earlier run applied the lines before ${lines.first}, which this report leaves out`);
    if (refusals === null)
      warn(
        `lines ${lines.first} to ${lines.last} were applied, but their replies and refused messages could not be fetched`,
      );
    const isStart = isFirst;
    isFirst = false;
    if (file === undefined) return;
    // A pipe can be neither read back nor flushed.
    const isRegular = (await stat(file).catch(() => null))?.isFile();
    if (isStart && isRegular)
      await truncate(file, from === 0 ? 0 : lengthBefore(await readFile(file), lines.first));
    await appendFile(file, refusalBytes(piece), { flush: isRegular ?? true });
  };
}
