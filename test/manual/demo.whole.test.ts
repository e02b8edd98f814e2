// Goal: the demo shows a transition that is really split, signed and aggregated, on one screen.
// Method: run the command, and check the relations between the figures that it prints.
import { expect, test } from 'vitest';
import { demo } from '../../node/cli/demo/demo.ts';
import { runWords } from '../support/cli/command-line.ts';

test('payments have several parts on several lanes, which neither faulty validator signs', async () => {
  const { exitCode, out, err } = await runWords([demo], ['demo']);
  expect(exitCode, err).toBe(0);
  const lines = `${err}${out}`.split('\n').filter((line) => line !== '');
  expect(lines.length).toBeLessThanOrEqual(24);
  // The table of lanes has a column for each way in which a validator has failed.
  const widthOf = (line: string) => (/^ +(step|run)\b/.test(line) ? 100 : 80);
  expect(lines.filter((line) => line.length > widthOf(line))).toEqual([]);

  const faulty = /Validator (\d) lies.*Stopping validator (\d)/s.exec(err)!.slice(1);
  const lanes = lines
    .filter((line) => /^ +run\b/.test(line))
    .map((line) => line.trim().split(/ {2,}/))
    .map((cells) => cells.map((cell) => (cell === '-' ? [] : cell.split(', '))))
    .map(([, parts, drawn, , signers]) => ({ parts: parts!, drawn, signers: signers! }));
  expect(lanes.length).toBe(3);
  expect(lanes.flatMap(({ parts }) => parts).sort()).toEqual([...'ABCDEFGHIJKL']);
  // Whether the other lanes are in time depends on the computer, but the merge is always certified.
  expect(lanes.at(-1)!.signers).toHaveLength(2);
  for (const { drawn, signers } of lanes) {
    expect(drawn).toEqual(expect.arrayContaining(signers));
    expect(signers.filter((signer) => faulty.includes(signer))).toEqual([]);
  }

  const roots = [...out.matchAll(/^root (?:before|after) +(b\w{58})$/gm)].map(([, root]) => root);
  expect(new Set(roots).size).toBe(2);
  expect(out).toMatch(/unless 2 or more validators colluded.*\n.*1e-9/);
  const groups = Number(/^Transition (\d)/.exec(out)![1]);
  expect(out).toContain(`{"cents":${10_000 - 30 * groups}}: VERIFIED`);
  expect(out).toMatch(/one byte changed: REFUTED/);
  expect(out).toMatch(/2,400 accounts, in 4 parts/);
  expect(out).toContain('a scan of 2,400 accounts, in 3 parts: 24,000,000 cents');
  expect(out).toMatch(/2012 to 2015: 1226, 828, 1233, 1139 mm\n.*1270607/);
});
