// Goal: the specified consensus is safe, its rules are necessary, and the engine follows it.
// Method: simulate spec/model/consensus.qnt at random, as written and with one rule weakened at a time.
// Replay fresh traces against the engine, and the stored traces against engines with a planted bug.
// Needs: quint
import { expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';
import { checkModel } from './check-model.ts';
import { model } from './consensus.ts';
import { bugs } from './consensus-bugs.ts';
import { type ConsensusTrace, replayAll } from './consensus-replay.ts';
import { callWithBug } from './planted-bug.ts';
import { freshTraces, hasQuint } from './quint.ts';

checkModel(model);

// Quint is installed separately.
test.skipIf(!hasQuint)('the engine follows fresh traces of the consensus model', () => {
  expect(replayAll(freshTraces<ConsensusTrace>(model, rounds(100)))).toBeNull();
});

test.each(bugs)('the replay fails if $name', (bug) => {
  expect(callWithBug(bug, 'consensus-replay.ts', 'replayAll')).toMatch(/^trace \d+, step \d+/);
});
