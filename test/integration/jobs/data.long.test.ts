// Goal: `--data` gives the same result as `--input`, and `--since` neither skips nor repeats work.
// Method: the real command line against `rclone serve s3`, on four processes.
// Needs: s3
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { verifierText } from '../../../packaging/bundle.ts';
import { hex } from '../../../protocol/bytes.ts';
import { encodeBundle, readBundle } from '../../../protocol/receipt/job/bundle.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { anwansi, documentOf, newPlace } from '../../support/cli/anwansi-process.ts';
import { catGuest } from '../../support/execution/wasi-guests.ts';
import { type Fleet, startFleet } from '../../support/nodes/process-network.ts';
import { lacksS3, type S3Server, startS3 } from '../../support/object-store/s3.ts';
import { lacksChromium, pageReports } from '../../support/pages/audit-page.ts';

// These tests need rclone.
describe.skipIf(lacksS3)('data sets in S3', () => {
  const place = newPlace();
  const at = (name: string): string => join(place.directory, name);
  let s3: S3Server;
  let environment: Record<string, string>;
  beforeAll(async () => {
    s3 = await startS3();
    environment = { ...s3.environment, ANWANSI_DATA_DIR: at('home') };
  });
  afterAll(async () => {
    await s3?.stop();
    place.remove();
  });

  describe('through a node', () => {
    let network: Fleet;
    beforeAll(async () => {
      network = await startFleet(4, { started: [] });
      const submitters = [hex(devAccount(0).publicKey)];
      for (const { paths } of network.machines)
        await appendFile(paths.config, `\n${s3.settings('s3://lake/open/', submitters)}`);
      await Promise.all([0, 1, 2, 3].map(network.start));
    });
    afterAll(() => network?.remove());

    async function run(line: string, ...more: string[]) {
      const api = /^(run|sql|exec)/.test(line) ? ['--api', network.client(0).url] : [];
      const ended = await anwansi([...line.split(' '), ...more, ...api, '--json'], {
        place,
        environment,
      });
      const { data, errors, warnings } = documentOf(ended);
      return { data, code: errors[0]?.code, warnings: `${warnings}`, exitCode: ended.exitCode };
    }
    const text = (word: string, bytes: number): string =>
      `${word} and some more words\n`.repeat(bytes / 25);
    const folder = (path: string): string => join(s3.folder, 'lake', path);

    test('ranges, uploads and a prefix that nodes may not read all give the same result as --input', async () => {
      for (const prefix of ['open/mixed', 'closed']) {
        s3.write(`lake/${prefix}/a.txt`, text('alpha', 2_500_000));
        s3.write(`lake/${prefix}/sub/100% b.txt`, text('beta', 1_000));
        s3.write(`lake/${prefix}/z.gz`, gzipSync(text('gamma', 1_000)));
      }
      await run('data add mixed s3://lake/open/mixed');
      await run('data add closed s3://lake/closed/');
      const mixed = await run('run wordcount --data mixed --receipt mixed.receipt');
      const closed = await run('run wordcount --data closed');
      const plain = await run('run wordcount --input', folder('closed'));
      expect(plain.data.result.text).toContain('gamma');
      expect([mixed.data.result, closed.data.result]).toEqual([
        plain.data.result,
        plain.data.result,
      ]);
      expect(mixed.warnings).toMatch(
        /must be copied: validators do not fetch objects with names such as .*100% b/,
      );
      expect(closed.warnings).toMatch(/must be copied: .*no \[\[stores\]\] prefix matches/);
      expect(
        (await run('verify mixed.receipt --trust dev --input', folder('closed'))).exitCode,
      ).toBe(0);
    });

    test('a command gets the bytes of the objects, and nothing is copied', async () => {
      writeFileSync(at('cat.wasm'), catGuest);
      s3.write('lake/open/raw/1', 'one\r\n');
      s3.write('lake/open/raw/2', 'two');
      await run('data add raw s3://lake/open/raw/');
      const { data, warnings } = await run('exec cat.wasm --data raw');
      expect([data.result.text, warnings]).toEqual(['one\r\ntwo', '']);
    });

    test('a changed or missing object stops a job before payment, and a damaged copy is detected', async () => {
      s3.write('lake/open/t/a.csv', 'x\n1\n');
      s3.write('lake/open/t/b.csv', 'x\n2\n');
      await run('data add t s3://lake/open/t/ --to s3://lake/open/t/items');
      const sum = () => run('sql --data t', 'select sum(x) from t');
      expect((await sum()).data.rows).toEqual([[3]]);
      s3.write('lake/open/t/b.csv', 'x\n5\n');
      expect(await sum()).toMatchObject({ code: 'DATA_SET_CHANGED', exitCode: 2 });
      expect(await run('data check t')).toMatchObject({
        exitCode: 4,
        data: { changed: ['s3://lake/open/t/b.csv'] },
      });
      expect((await run('data update t')).data).toMatchObject({ files: 2, added: [] });
      for (const name of readdirSync(folder('open/t/items')))
        s3.write(`lake/open/t/items/${name}`, 'junk');
      expect((await sum()).code).toBe('DATA_SET_COPY_DAMAGED');
      expect((await run('data check t')).data.damaged).toHaveLength(1);
      rmSync(folder('open/t/items'), { recursive: true });
      expect((await sum()).data.rows).toEqual([[6]]);
      rmSync(folder('open/t/a.csv'));
      expect((await sum()).code).toBe('DATA_SET_CHANGED');
      expect((await run('run wordcount --data tt')).code).toBe('DATA_SET_NOT_FOUND');
      expect((await run('data add T s3://lake/open/t/')).code).toBe('DATA_SET_EXISTS');
    });

    test('--since resumes after an interruption, runs only new data and refuses unrelated files', async () => {
      const first = text('old', 3_000_000);
      s3.write('lake/open/grows/log', first);
      await run('data add grows s3://lake/open/grows/');
      const since = () => run('run wordcount --data grows --since g.receipts');
      const whole = await since();
      expect(whole.data.work).toEqual({ items: 3, itemsRun: 3, segments: 2 });
      const { segments } = readBundle(readFileSync(at('g.receipts'))).value!;
      renameSync(at('g.receipts'), at('old.receipts'));
      writeFileSync(at('g.receipts.part'), encodeBundle(segments.slice(0, 1)));
      const resumed = await since();
      expect([resumed.data.work.itemsRun, resumed.data.result]).toEqual([1, whole.data.result]);
      expect(existsSync(at('g.receipts.part'))).toBe(false);

      s3.write('lake/open/grows/log', `${first}new\n`);
      await run('data update grows');
      const grown = await since();
      expect(grown.data.work).toEqual({ items: 3, itemsRun: 1, segments: 2 });
      expect(grown.data.result).toEqual((await run('run wordcount --data grows')).data.result);
      expect((await run('verify g.receipts --trust dev --data grows')).exitCode).toBe(0);
      expect((await run('verify old.receipts --trust dev --data grows')).data.code).toBe(
        'AUDIT_OTHER_INPUT',
      );

      const kept = readFileSync(at('g.receipts'));
      expect((await run('run topwords --data grows --since g.receipts')).code).toBe(
        'SINCE_OTHER_JOB',
      );
      expect((await run('run wordcount --data grows --since cat.wasm')).code).toBe(
        'SINCE_OTHER_JOB',
      );
      expect(readFileSync(at('g.receipts')).equals(kept)).toBe(true);
    });

    test('anwansi-verify reads a bundle', () => {
      writeFileSync(at('verifier.mjs'), verifierText());
      const statusOf = (file: string) =>
        spawnSync(process.execPath, [
          at('verifier.mjs'),
          at(file),
          '--trust',
          'dev',
          '--input',
          folder('open/grows'),
        ]).status;
      expect([statusOf('g.receipts'), statusOf('old.receipts')]).toEqual([0, 5]);
    });

    // This test needs Chromium.
    test.skipIf(lacksChromium)('the audit page reads a bundle', async () => {
      const input = folder('open/grows/log');
      const [own, old] = await pageReports([at('g.receipts'), input], [at('old.receipts'), input]);
      expect(own).toMatch(/VERIFIED.*the same as log/s);
      expect(old).toMatch(/CANNOT TELL.*NOT the same as log/s);
    });

    test('--since converts only the new files', async () => {
      s3.write('lake/open/pages/a', 'one');
      await run('data add pages s3://lake/open/pages/');
      const since = () => run('exec cat.wasm --cut each --data pages --since p.receipts --out p');
      await since();
      s3.write('lake/open/pages/b', 'two');
      await run('data update pages');
      expect((await since()).data.work).toMatchObject({ items: 2, itemsRun: 1 });
      expect(['a', 'b'].map((name) => readFileSync(at(`p/${name}`), 'utf8'))).toEqual([
        'one',
        'two',
      ]);
    });
  });
});
