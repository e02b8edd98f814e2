// Goal: the example machines keep the invariants of their simulations, and these invariants can fail.
// Method: run a few seeds of each simulation, then repeat with one line of the machine's source
// changed.
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import {
  explore,
  loadMachine,
  simulate,
  type TraceStep,
} from '../../node/extras/simulate/index.ts';
import * as article from '../../programs/machines/article/simulation.ts';
import * as feed from '../../programs/machines/feed/simulation.ts';
import * as nested from '../../programs/machines/nested/simulation.ts';
import * as tally from '../../programs/machines/tally/simulation.ts';
import { packageRoot } from '../support/cli/anwansi-process.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-simulations-'));
afterAll(() => rmSync(directory, { recursive: true }));

const examples = [
  {
    ...{ name: 'nested', ...nested, fails: 'the answers are the same' },
    ...{ text: 'own(key)', by: 'key' },
  },
  {
    ...{ name: 'tally', ...tally, fails: 'nothing counts twice' },
    ...{ text: 'Math.max(counts[replica] ?? 0, count)', by: '(counts[replica] ?? 0) + count' },
  },
  {
    ...{ name: 'feed', ...feed, fails: 'a view has all up to its version' },
    ...{ text: 'change.since > version || ', by: '' },
  },
  {
    ...{ name: 'article', ...article, fails: 'a read takes at most 0.6 s' },
    ...{ text: "send('count')", by: "send('count', null, { reply: message.takeReply() })" },
  },
];

test.each(examples)(
  '$name keeps its invariants, and a broken variant does not',
  async (example) => {
    const { name, scenario, text, by, fails } = example;
    const folder = join(directory, name);
    cpSync(join(packageRoot, 'programs/machines', name), folder, { recursive: true });
    const program = await loadMachine(folder);
    expect((await explore(scenario(program), { seeds: 3 }))?.report).toBeUndefined();
    if (name === 'article') await readsPassASlowCounter(scenario(program));
    const source = join(folder, 'source/program.ts');
    writeFileSync(source, readFileSync(source, 'utf8').replaceAll(text, by));
    const found = await explore(scenario(await loadMachine(folder)), { seeds: 20, shrinkRuns: 0 });
    expect(found?.violation?.name).toBe(fails);
  },
);

/** Runs twenty reads in two seconds, while each turn of one machine takes three seconds. */
async function readsPassASlowCounter(scenario: Parameters<typeof simulate>[0]): Promise<void> {
  const slowed = (machine: string) => {
    const steps = Array.from({ length: 20 }, (_, at): TraceStep[] => [
      { atMs: 100 * (at + 1), occasion: at, kind: 'action', subject: 'reader reads', ms: 0 },
      {
        atMs: 100 * (at + 1),
        occasion: at,
        kind: 'delay',
        subject: `the turn of ${machine}`,
        ms: 3_000,
      },
    ]);
    return simulate(scenario, { steps: steps.flat() });
  };
  const { violation, steps, log } = await slowed('counter');
  expect(violation).toBeNull();
  expect(steps.some(({ kind }) => kind === 'delay')).toBe(true);
  expect(log.filter((line) => line.includes('counter runs count'))).toHaveLength(20);
  expect((await slowed('article')).violation).not.toBeNull();
}
