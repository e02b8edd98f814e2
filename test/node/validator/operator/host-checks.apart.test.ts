// Goal: the log and `node doctor` report each restriction that the sandboxes of a node lack.
// Method: replace the result of the probe, start an observer, and run the doctor with and without it.
import { afterAll, expect, test, vi } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { nodeDoctor } from '../../../../node/cli/node/node.ts';
import { probeHardening } from '../../../../node/sandbox/executor/sandbox.ts';
import { hostFindings } from '../../../../node/validator/operator/host-checks.ts';
import { openLog } from '../../../../node/validator/operator/log.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { startObserver } from '../../../support/nodes/observer.ts';

vi.mock('../../../../node/sandbox/executor/sandbox.ts', async (original) => ({
  ...(await original<object>()),
  probeHardening: vi.fn(),
}));

const directory = temporaryFolder('host-checks');
afterAll(() => removeTemporaryFolder(directory));

function provide(...tools: string[]): void {
  const wrapper = tools.map((tool) => `/usr/bin/${tool}`);
  vi.mocked(probeHardening).mockResolvedValue({ wrapper, engineFlags: [] });
}

test.each([
  [['prlimit', 'unshare'], []],
  [['prlimit', 'setpriv'], ['sandbox network']],
  [['unshare'], ['sandbox limits']],
])('the tools %j give the warnings %j', async (tools, names) => {
  provide(...tools);
  expect((await hostFindings()).map(({ name }) => name)).toEqual(names);
});

test('a sandbox that keeps its network is reported once, whether or not the node runs', async () => {
  provide();
  const log = openLog('silent', process.stderr);
  const warn = vi.spyOn(log, 'warn');
  const { node, environment } = await startObserver(directory, '', log);
  const warnings = async (): Promise<string[] | null> => {
    const { out } = await runWords([nodeDoctor], ['node', 'doctor'], { environment });
    return out.match(/^WARN .*sandbox network:/gm);
  };
  expect(await warnings().finally(node.stop)).toEqual(['WARN  node sandbox network:']);
  expect(await warnings()).toEqual(['WARN  sandbox network:']);
  expect(warn.mock.calls.filter(([, text]) => text?.includes('unshare'))).toHaveLength(1);
});
