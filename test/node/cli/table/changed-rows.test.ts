// Goal: the report of an edit shows what changed, however long the row is.
// Method: change one field after a long one.
import { expect, test } from 'vitest';
import { changedRowLines } from '../../../../node/cli/table/open.ts';

test.each([1, 190, 5_000])('shows a change after %i equal characters', (length) => {
  const before = { note: 'x'.repeat(length), origin: 'HNL' };
  const rows = [{ key: 'a', before, after: { ...before, origin: 'OGG' } }];
  const [line] = changedRowLines({ rows, truncated: false });
  expect(line).toMatch(/^row "a": .{1,200}"origin":"HNL"} -> .{1,200}"origin":"OGG"}$/);
});
