// Goal: spec/model/certificates.qnt keeps its invariants, and certificate lanes behave like it.
// Method: simulate the model with and without weakened rules, replay fresh traces, and plant bugs in the code.
// Needs: quint

import { expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';
import { bugs, model } from './certificates.ts';
import { certificatesMismatch } from './certificates-replay.ts';
import { checkModel } from './check-model.ts';
import { callWithBug } from './planted-bug.ts';
import { freshTraces, hasQuint } from './quint.ts';

checkModel(model);

// Quint is installed separately.
test.skipIf(!hasQuint)('certificate lanes follow fresh traces (needs Quint)', () => {
  expect(certificatesMismatch(freshTraces(model, rounds(300)))).toBeNull();
});

test.each(bugs)('the replay of the stored traces fails if $name', (bug) => {
  expect(callWithBug(bug, 'certificates-replay.ts', 'certificatesMismatch')).toContain(
    'differs in',
  );
});
