// Goal: the guide to data sets works as it is written.
// Method: follow the page against `rclone serve s3`. It relies on temporary networks, which allow the store.
// Needs: s3
import { gzipSync } from 'node:zlib';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { blocksOf } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { lacksS3, startS3 } from '../support/object-store/s3.ts';

const terminal = new Terminal();
afterAll(terminal.close);

// It needs rclone.
test.skipIf(lacksS3)('jobs read a store, and a later job runs only the new file', async () => {
  const s3 = await startS3();
  onTestFinished(s3.stop);
  Object.assign(terminal.env, s3.environment);
  terminal.adapt = (text) => text.replace(/anwansi (run|sql) .*/, '$& --nodes 4');
  s3.write('lake/logs/a.log', 'to be or not to be\n');
  s3.write('lake/logs/b.log', 'that is a question\n');
  s3.write('lake/logs/.hidden', 'not this\n');
  s3.write('lake/sales/2024.csv', 'city;total\r\nAccra;10,25\r\nKumasi;7\r\nAccra;2,25\r\n');
  const blocks = blocksOf('docs/guides/data-sets.md');
  const nextDay = blocks.findIndex(({ text }) => text.includes('data update'));
  expect(await terminal.follow(blocks.slice(0, nextDay))).toBe(2);
  s3.write('lake/sales/2025.csv.gz', gzipSync('total,city\n2.5,Accra\n'));
  expect(await terminal.follow(blocks.slice(nextDay))).toBe(2);
});
