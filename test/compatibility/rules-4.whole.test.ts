// Goal: rules 4 are frozen. Data stored under them must always open, resume and verify.
// Method: fixtures/rules-4 holds a network that ran jobs, machines, tables and a seat change, and was
// stopped during a transition. A fresh node applies all its blocks with the current code.
import { expect, test } from 'vitest';
import { expectFilesVerify, expectNetworkResumes } from '../support/released/sealed.ts';

test('receipts and proofs verify, but not with the trust file of another network', async () => {
  await expectFilesVerify(4);
});

test('the interrupted transition completes once, and a new node applies all blocks', async () => {
  expect(await expectNetworkResumes(4, 4)).toMatchObject([{}, {}, {}, { answer: 7 }]);
});
