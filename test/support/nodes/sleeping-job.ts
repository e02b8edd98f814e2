/** `sleeping-job.ts N WORDS...`: runs a job, and suspends itself once its Nth request for items is sent. */
import { writeSync } from 'node:fs';
import type { Network } from '../../../node/base/interfaces.ts';
import { runOn } from '../../../node/cli/job/run.ts';
import { isBatchRequest } from '../../../node/validator/network/fetch/blob-batch.ts';
import { runWords } from '../cli/command-line.ts';
import { startTestNetwork } from './test-network.ts';

const [sleepsAt, ...words] = process.argv.slice(2);
let requests = 0;

const wrap = (inner: Network): Network => ({
  ...inner,
  request: (peer, protocol, body, ...rest) => {
    const answer = inner.request(peer, protocol, body, ...rest);
    if (protocol === 'blob' && isBatchRequest(body) && ++requests === Number(sleepsAt)) {
      writeSync(2, 'asleep\n');
      process.kill(process.pid, 'SIGSTOP');
    }
    return answer;
  },
});

const network = await startTestNetwork({ wrap });
const ended = await runWords([runOn(async () => network)], words, { directory: process.cwd() });
await network.stop();
writeSync(2, ended.err);
process.exit(ended.exitCode);
