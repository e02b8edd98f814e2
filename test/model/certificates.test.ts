// Goal: certificate lanes in the ledger behave like spec/model/certificates.qnt.
// Method: replay stored traces of the model, and compare the lane after every step.

import { expect, test } from 'vitest';
import { type CertificatesTrace, certificatesMismatch } from './certificates-replay.ts';
import { storedTraces } from './stored-traces.ts';

const traces = storedTraces<CertificatesTrace>('certificates');

test('certificate lanes follow the stored traces', () => {
  expect(certificatesMismatch(traces)).toBeNull();
});

test('the replay fails at a step whose state was changed', () => {
  const trace = structuredClone(traces[0]!);
  trace[1]!.state.lane.overdue++;
  expect(certificatesMismatch([trace])).toContain('step 1 differs in overdue');
});
