// Goal: a network that still has rules 1 to 6 gets no new work, with one error that says what to do. Its
// operators can still inspect it.
// Method: the real commands against embedded networks, whose validators never declare that they are ready.
import { expect, onTestFinished, test } from 'vitest';
import { commandsFor } from '../../../node/cli/commands.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { startTestNetwork } from '../../support/nodes/test-network.ts';
import { until } from '../../support/until.ts';

const writes = [
  'run primes --params {"from":0,"to":100}',
  'account send --to dev1 --tokens 1',
  'table create bank',
  'node vote',
];
const reads = ['node status', 'node rules', 'account show dev0', 'job list', 'table list'];

test.each([1, 6])('rules %i take no work until they switch', async (rules) => {
  const network = await startTestNetwork({ rules, inMemory: true });
  const { directory, remove } = newPlace();
  onTestFinished(() => network.stop().finally(remove));
  const ask = async (line: string) => {
    const words = `${line} --api ${network.url} --json`.split(' ');
    return runWords(await commandsFor(words), words, {
      directory,
      environment: { HOME: directory },
    });
  };

  const refusal = {
    code: 'NETWORK_RULES_OUTDATED',
    message: expect.stringMatching(`has rules ${rules},.*upgrade its validators`),
  };
  for (const line of writes)
    expect((await ask(line)).document.errors, line).toMatchObject([refusal]);
  for (const line of reads) expect((await ask(line)).document.errors, line).toEqual([]);
  const { findings } = (await ask('node doctor')).document.data;
  expect(findings).toContainEqual(expect.objectContaining({ name: 'api', state: 'ok' }));

  for (const node of network.nodes) node.readyFor(defaultRules);
  await until('it has switched', () => network.nodes[0]!.rules.version === defaultRules);
  expect((await ask(writes[0]!)).document.data).toMatchObject({ result: { text: '25' } });
});
