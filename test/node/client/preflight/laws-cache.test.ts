// Goal: a cached law check can save another check but has no other effect, whatever files are in the
// cache folder and no matter who wrote them.
// Method: reports of real checks; a folder with files of all kinds.
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { nativeSha256 } from '../../../../node/base/crypto.ts';
import { nameBlob } from '../../../../node/base/name-blob.ts';
import { rememberedIn } from '../../../../node/client/preflight/laws/cache.ts';
import { checkLaws, quickBounds } from '../../../../node/client/preflight/laws/check.ts';
import { lawBlob } from '../../../../node/client/preflight/laws/report.ts';
import type { Items } from '../../../../node/client/preflight/laws/runner.ts';
import { type ChildPool, createExecutor } from '../../../../node/sandbox/executor/pool.ts';
import { nameText } from '../../../../node/validator/storage/blobs/blob-files.ts';
import { rawCid } from '../../../../protocol/merkle/cid.ts';
import { type CombineName, eightByteProgram } from '../../../fixtures/programs/lawless.ts';
import { floatItems, lawSubject } from '../../../support/programs/law-subject.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-remembered-'));
let pool: ChildPool;

beforeAll(async () => {
  pool = await createExecutor({ readable: [directory], children: 1 });
});
afterAll(async () => {
  await pool.close();
  rmSync(directory, { recursive: true });
});

let folderCount = 0;

const itemsOf = (values: readonly number[]): Items => floatItems(values, directory);

describe('the cache of law checks', () => {
  const none = new Uint8Array(0);
  const folder = (): string => join(directory, `remembered-${folderCount++}`);
  const check = async (name: CombineName) => {
    const subject = lawSubject(eightByteProgram(name), directory, pool);
    const bounds = { ...quickBounds, made: 8, samples: 8, folds: 8, doubled: 2, shrunk: 40 };
    const { report, blob } = await checkLaws(subject, itemsOf([1, 2]), {
      runs: 48,
      seed: '1',
      bounds,
    });
    return { cid: nameBlob(subject.program.bytes).cid, report, blob: blob! };
  };

  test('returns only a valid verdict for this program, whatever else is in the folder', async () => {
    const [sum, first] = [await check('sum'), await check('first')];
    const place = folder();
    const remembered = rememberedIn(place);
    expect(await remembered.read(sum.cid, none)).toBeNull();
    await remembered.write(sum.cid, none, sum.blob);
    await remembered.write(first.cid, none, first.blob);
    expect(await remembered.read(sum.cid, none)).toEqual(sum.report);
    expect((await remembered.read(first.cid, none))?.verdict).toBe('refuted');
    const names = readdirSync(place);
    expect(names).toHaveLength(2);
    for (const spoiled of [Uint8Array.of(), Uint8Array.of(1, 2), sum.blob.bytes.slice(1)]) {
      for (const name of names) writeFileSync(join(place, name), spoiled);
      expect(await remembered.read(sum.cid, none)).toBeNull();
    }
    // A report for another program, other rules or other parameters, or one without a verdict, is not
    // written. If someone else puts it under this program's name, it is not read.
    const file = join(place, names.find((name) => name.startsWith(nameText(sum.cid)!))!);
    const parameters = nativeSha256(Uint8Array.of(1));
    const strange = [
      first.blob,
      ...[{ costTable: 77 }, { parameters }, { verdict: 'untested' } as const].map((change) =>
        lawBlob({ ...sum.report, ...change }),
      ),
    ];
    for (const blob of strange) {
      writeFileSync(file, blob.bytes);
      expect(await remembered.read(sum.cid, none)).toBeNull();
      await remembered.write(sum.cid, none, sum.blob);
      await remembered.write(sum.cid, none, blob);
      expect(await remembered.read(sum.cid, none)).toEqual(sum.report);
    }
    // A file that other users could have written is not read either.
    chmodSync(file, 0o666);
    expect(await remembered.read(sum.cid, none)).toBeNull();
    chmodSync(file, 0o600);
    expect(await remembered.read(sum.cid, none)).toEqual(sum.report);
  });

  test('is keyed by program and parameters, and keeps input-specific verdicts separate', async () => {
    const remembered = rememberedIn(folder());
    const sum = await check('sum');
    await remembered.write(sum.cid, none, sum.blob);
    expect(await remembered.read(sum.cid, Uint8Array.of(123, 125))).toBeNull();
    // A combine that fails in one order on these items may not fail on other items.
    const narrow = await check('trap in one order');
    expect(narrow.report.verdict).toBe('refuted');
    await remembered.write(narrow.cid, none, narrow.blob);
    expect(await remembered.read(narrow.cid, none)).toBeNull();
    expect(await remembered.readForItems(narrow.cid, none)).toEqual(narrow.report);
    expect(await remembered.readForItems(sum.cid, none)).toBeNull();
  });

  test('keeps a refutation permanently, even if a later check passes', async () => {
    const [sum, first] = [await check('sum'), await check('first')];
    const refuted = lawBlob({ ...first.report, program: sum.cid });
    const remembered = rememberedIn(folder());
    await remembered.write(sum.cid, none, sum.blob);
    await remembered.write(sum.cid, none, refuted);
    expect((await remembered.read(sum.cid, none))?.verdict).toBe('refuted');
    await remembered.write(sum.cid, none, sum.blob);
    expect((await remembered.read(sum.cid, none))?.verdict).toBe('refuted');
  });

  test('is limited in size, and ignores a folder that cannot be created', async () => {
    const { cid, blob } = await check('sum');
    const place = folder();
    mkdirSync(place);
    for (let at = 0; at < 1_030; at++) {
      const name = rawCid(nativeSha256(Uint8Array.of(at >> 8, at & 255)));
      writeFileSync(join(place, `${nameText(name)}.law`), '');
    }
    writeFileSync(join(place, 'notes.txt'), 'mine');
    await rememberedIn(place).write(cid, none, blob);
    expect(readdirSync(place)).toHaveLength(1_025);
    expect(readdirSync(place)).toContain('notes.txt');
    expect(await rememberedIn(place).read(cid, none)).not.toBeNull();
    const file = join(directory, 'a-file');
    writeFileSync(file, '');
    await rememberedIn(join(file, 'below')).write(cid, none, blob);
    expect(await rememberedIn(join(file, 'below')).read(cid, none)).toBeNull();
  });
});
