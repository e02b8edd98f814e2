// Goal: the demo shows a transition that is really split, signed and aggregated, on one screen.
// Method: run the command, and check the relations between the figures that it prints.
import { expect, test } from 'vitest';
import { demo } from '../../node/cli/demo/demo.ts';
import { runWords } from '../support/cli/command-line.ts';

test('the batch has several parts on several lanes, and the liar is outvoted', async () => {
  const { exitCode, out, err } = await runWords([demo], ['demo']);
  expect(exitCode, err).toBe(0);
  const lines = `${err}${out}`.trimEnd().split('\n');
  expect(lines.length).toBeLessThanOrEqual(24);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);

  const liar = /Validator (\d) lies/.exec(err)![1]!;
  const lanes = lines
    .filter((line) => line.trimStart().startsWith('run '))
    .map((line) => line.trim().split(/ {2,}/))
    .map((cells) => cells.map((cell) => (cell === '-' ? [] : cell.split(', '))))
    .map(([, parts, drawn, , signers, outvoted = []]) => ({ parts, drawn, signers, outvoted }));
  expect(lanes.length).toBe(3);
  const parts = lanes.flatMap((lane) => lane.parts!).sort();
  expect(parts.length).toBeGreaterThan(lanes.length);
  expect(parts).toEqual([...'ABCDEFGH'.slice(0, parts.length)]);
  for (const { drawn, signers } of lanes) {
    expect(signers!.length).toBeGreaterThanOrEqual(2);
    expect(drawn).toEqual(expect.arrayContaining(signers!));
    expect(signers).not.toContain(liar);
  }
  expect(new Set(lanes.flatMap((lane) => lane.outvoted))).toEqual(new Set([liar]));

  const roots = [...out.matchAll(/^root (?:before|after) +(b\w{58})$/gm)].map(([, root]) => root);
  expect(new Set(roots).size).toBe(2);
  expect(out).toMatch(/unless 2 or more validators colluded.*\n.*1e-9/);
  expect(out).toMatch(/"cents":10100}: VERIFIED\n.*one byte changed: REFUTED/);
  expect(out).toMatch(/2012 to 2015: 1226, 828, 1233, 1139 mm\n.*1270607/);
});
