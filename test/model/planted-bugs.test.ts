// Goal: a change to the code cannot silently outdate a bug that only the long tests plant.
// Method: look for each bug's original text in its file.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { bugs as certificates } from './certificates.ts';
import { bugs as consensus } from './consensus-bugs.ts';
import { bugs as lane } from './lane.ts';
import { bugs as motions } from './motions.ts';
import { bugs as parts } from './parts.ts';
import { locate } from './quint.ts';
import { bugs as schedule } from './schedule.ts';
import { bugs as table } from './table.ts';
import { bugs as upgrade } from './upgrade.ts';

const bugs = [
  certificates,
  consensus,
  Object.values(lane),
  motions,
  parts,
  schedule,
  table,
  upgrade,
].flat();

test.each(bugs)('the code still has the text for the bug "$name"', (bug) => {
  const source = readFileSync(bug.file, 'utf8');
  const { start, end } = locate(source, bug);
  expect(source.slice(start, end)).toBe(bug.original);
});
