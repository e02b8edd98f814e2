// Goal: a development network that is reopened after a month works at once.
// Method: it first runs with a clock that is 30 days behind.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { anwansi, newPlace } from '../../support/cli/anwansi-process.ts';
import { startDev } from '../../support/cli/dev-process.ts';
import { wrongClock } from '../../support/wrong-clock.ts';

test('every kind of command works after the pause', async () => {
  const place = newPlace();
  onTestFinished(place.remove);
  writeFileSync(join(place.directory, 'accounts.csv'), 'id,cents\nann,100\nbob,0\n');
  const payment = '{"key":"ann","message":{"to":"bob","cents":1}}\n';
  writeFileSync(join(place.directory, 'pay.jsonl'), payment);
  const session = async (nodeOptions: string[], lines: string[]) => {
    const network = await startDev('--nodes 4 --data-dir net', { place, nodeOptions });
    onTestFinished(() => void network.child.kill('SIGKILL'));
    const outputs: string[] = [];
    for (const line of lines) {
      const ended = await anwansi([...line.split(' '), '--api', network.api], {
        place,
        nodeOptions,
      });
      expect.soft(ended.exitCode, `${line}\n${ended.err}`).toBe(0);
      outputs.push(Buffer.from(ended.out).toString());
    }
    await network.stop();
    return outputs;
  };
  await session(wrongClock(-30 * 86_400_000), ['table create bank --from accounts.csv --key id']);
  const outputs = await session(
    [],
    [
      'table audit bank --since 1',
      'node status',
      'table apply bank pay.jsonl --id first',
      'table get bank bob --statement bob.statement',
      'table mirror bank bank.db --once',
      'table configure bank --writers dev1',
      'run wordcount --input accounts.csv --receipt job.receipt',
      'job forget job.receipt',
      'account send --to dev1 --tokens 1',
    ],
  );
  expect(outputs[1]).not.toMatch(/^time .*behind/m);
});
