// Goal: the consensus engine behaves as spec/model/consensus.qnt says.
// Method: replay stored traces of the model, and compare the states after every step.
import { expect, test } from 'vitest';
import { type ConsensusTrace, replay, replayAll } from './consensus-replay.ts';
import { storedTraces } from './stored-traces.ts';

const traces = storedTraces<ConsensusTrace>('consensus');

test('the engine follows the stored traces of the consensus model', () => {
  expect(replayAll(traces)).toBeNull();
});

test.each(['announce', 'deliverBlock', 'deliverVotes', 'deliverCertificate', 'timeout', 'restart'])(
  'the replay fails if the engine misses %s',
  (missed) => {
    const fails = (trace: ConsensusTrace): boolean =>
      replay(trace.filter(({ action }) => action !== missed)) !== null;
    expect(traces.some(fails)).toBe(true);
  },
);
