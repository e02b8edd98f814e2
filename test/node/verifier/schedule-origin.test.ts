// Goal: `verify` says that a call was scheduled or finishes a scan, and shows only the ledger's totals as such.
// Method: verify proofs from a bare ledger, among them two calls that imitate the message of a finish.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { verify } from '../../../node/cli/verify/verify.ts';
import { callWords } from '../../../node/verifier/tables/call-words.ts';
import { scheduleOrigin } from '../../../node/verifier/tables/schedule-origin.ts';
import { hex } from '../../../protocol/bytes.ts';
import { scheduleWriter } from '../../../protocol/table/encoding/schedule.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { scheduleProofs } from '../../support/tables/scan-scene.ts';

const { directory, remove } = newPlace();
afterAll(remove);
const { scanned, proofs } = scheduleProofs();

async function verified(name: keyof typeof proofs) {
  const file = join(directory, name);
  writeFileSync(file, proofs[name]);
  const words = ['verify', file, '--trust', 'dev'];
  const { out, err, exitCode } = await runWords([verify], words);
  const { document } = await runWords([verify], [...words, '--json']);
  expect(exitCode).toBe(0);
  return { text: (out + err).replace(/\s+/g, ' '), document: document.data };
}

test('a finish names its version and its totals', async () => {
  const { text, document } = await verified('finish');
  const { totals } = JSON.parse(scanned.result);
  const { version, input } = scanned;
  expect(text).toContain('writer the schedule');
  expect(text).toContain(`the finish of a scan of version ${version}, with the id "s"`);
  expect(text).toContain(`sum "0": ${totals.sum[0]}`);
  expect(document.proved.schedule).toEqual({
    kind: 'finish',
    id: 's',
    version,
    timeMs: input.timeMs,
    totals,
  });
});

test("a finish has the table's error bound, like the call of a writer", async () => {
  const finish = await verified('finish');
  const written = await verified('imitation');
  expect(finish.document.proved.record.lossExponent).toBe(9);
  expect(finish.document.certainty).toEqual(written.document.certainty);
});

test('a scheduled call says so', async () => {
  const { text, document } = await verified('call');
  expect(text).toContain('origin a scheduled call, with the id');
  expect(document.proved.schedule.kind).toBe('call');
});

test.each([
  ['repetition', { kind: 'repetition', id: expect.any(String) }],
  ['imitation', undefined],
] as const)('the %s of a finish is not shown as one', async (name, schedule) => {
  const { text, document } = await verified(name);
  expect(text).not.toMatch(/finish of a scan|sum "north"/);
  expect(text.includes('does not show that a scan computed them')).toBe(name === 'repetition');
  expect(document.proved.schedule).toEqual(schedule);
});

test.each([
  [{ scheduled: 'a' }, true],
  [{ scanned: { id: 'a' } }, true],
  [{ scheduled: 'a', scanned: { id: 'a' } }, false],
  [{ scheduled: 'a', other: 1 }, false],
])("with %j, the schedule's message has the terms of a definition: %s", (fields, hasWords) => {
  const message = JSON.stringify({ input: 7, left: 3, ...fields });
  const inputFrom = (writer: string) =>
    callWords({ key: 'pay', message, reply: null }, scheduleOrigin(writer, message))?.input;
  expect(inputFrom(hex(scheduleWriter))).toBe(hasWords ? '7' : undefined);
  expect(inputFrom('ab'.repeat(32))).toBeUndefined();
});
