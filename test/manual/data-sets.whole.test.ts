// Goal: the guide to data sets works as it is written.
// Method: follow the page against `rclone serve s3`. It relies on temporary networks, which allow the store.
// Needs: s3
import { gzipSync } from 'node:zlib';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { blocksOf, readPage } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { lacksS3, startS3 } from '../support/object-store/s3.ts';

const terminal = new Terminal();
afterAll(terminal.close);

// It needs rclone.
test.skipIf(lacksS3)('jobs read a store, and a later job runs only the new file', async () => {
  const s3 = await startS3();
  onTestFinished(s3.stop);
  Object.assign(terminal.env, s3.environment);
  terminal.adapt = (text) => text.replace(/anwansi sql .*/, '$& --nodes 4');
  const lines = readPage('programs/data/seattle-weather.csv').split('\n');
  const year = (prefix: string) =>
    `${lines.filter((line, at) => at === 0 || line.startsWith(prefix)).join('\n')}\n`;
  s3.write('lake/weather/2014.csv', year('2014'));
  s3.write('lake/weather/.hidden', year('2012'));
  const blocks = blocksOf('docs/guides/data-sets.md');
  const nextYear = blocks.findIndex(({ text }) => text.includes('data update'));
  expect(await terminal.follow(blocks.slice(0, nextYear))).toBe(1);
  s3.write('lake/weather/2015.csv.gz', gzipSync(year('2015')));
  expect(await terminal.follow(blocks.slice(nextYear))).toBe(2);
});
