// Goal: a bulk batch shows how far its round has come.
// Method: embedded networks whose program calls are intercepted. The status is read at each call and
// at each final block, so no observation depends on timing. The display then gets what was read.
import { randomBytes } from 'node:crypto';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { RoundProgress, TableView } from '../../../node/api-schema/table-views.ts';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { openOutput } from '../../../node/cli/frame/output.ts';
import { withWriteReport } from '../../../node/cli/frame/write-report.ts';
import { batchProgress } from '../../../node/cli/table/progress.ts';
import { openTables } from '../../../node/client/tables/tables.ts';
import { localNode } from '../../../node/embedded/local-node.ts';
import { workView } from '../../../node/validator/api/table-work-view.ts';
import type { EmbeddedOptions } from '../../../node/validator/runtime/dev-network.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { startTestNetwork } from '../../support/nodes/test-network.ts';

const rows = Array.from({ length: 2_400 }, (_, at) => ({ key: `k${at}`, value: { cents: 1 } }));
/** The declared fuel of a message decides the number of parts (Z109). This gives four. */
const fuel = 1_500_000n;
type Round = NonNullable<TableView['run']> & { progress: RoundProgress };
const isRound = (run: TableView['run']): run is Round => run?.stage === 'step' && !!run.progress;

/** The views of a round over all rows. No program runs until a final block's view fulfills `waitsFor`. */
async function observeRound(
  waitsFor: ((run: TableView['run']) => boolean) | null,
  options: Pick<EmbeddedOptions, 'faulty' | 'fault'>,
) {
  const nonce = randomBytes(32);
  const network = await startTestNetwork({ nonce, inMemory: true, ...options });
  onTestFinished(network.stop);
  const tables = await openTables(localNode(network));
  await tables.create('t', { program: await buildExample('bank'), rows });

  const runs: TableView['run'][] = [];
  const released = Promise.withResolvers<void>();
  network.nodes[0]!.watch((event) => {
    if (event.kind !== 'final') return;
    const { run } = workView(new StateCursor(event.chain.map), tables.address('t'), () => null);
    runs.push(run);
    if (waitsFor?.(run)) released.resolve();
  });
  const { render } = network.executor;
  vi.spyOn(network.executor, 'render').mockImplementation(async (...call) => {
    if (waitsFor !== null) await released.promise;
    runs.push((await tables.status('t')).run);
    return render(...call);
  });
  await tables.apply('t', { each: { kind: 'interest' }, fuel });
  return runs.filter(isRound);
}

/** What a log gets if the views arrive ten minutes apart. */
function logOf(runs: readonly Round[]): string {
  let log = '';
  const stream = { write: (text: string | Uint8Array) => (log += text) };
  const options = { environment: {}, json: false, quiet: false, verbosity: 0, color: false };
  const output = openOutput({ ...options, stdout: stream, stderr: stream });
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const display = batchProgress(
    { output: withWriteReport(output), onExit: () => {} },
    'applying the batch',
  );
  for (const run of runs) {
    display.report(run);
    nowMs += 600_000;
  }
  display.end();
  clock.mockRestore();
  return log;
}

test('the node counts the parts that it has run in a long round', async () => {
  const runs = await observeRound(isRound, { faulty: 0, fault: null });
  const own = runs.flatMap(({ progress }) => progress.ownParts ?? []);
  expect(own.some(({ done, total }) => done > 0 && done < total)).toBe(true);
  expect(logOf(runs)).toMatch(/running 4 parts, \d accepted; this node has run [1-9] of its \d$/m);
});
