// Goal: no kind of file proves anything if it is damaged or untrusted, and no copy is silently ignored.
// Method: truncate a stored file of each kind, withhold the trust file, and give options that do not apply.
import { expect, test } from 'vitest';
import {
  documentOf,
  release02,
  release03,
  undecided,
} from '../../support/released/stored-files.ts';

const { read, report } = release02;

test.each([
  ['receipt', 'job.receipt', release02],
  ['bundle', 'orders.receipts', release02],
  ['staged', 'join.receipt', release03],
  ['state-proof', 'seat.proof', release02],
  ['table-proof', 'row.proof', release02],
  ['table-history', 'bank.audit', release03],
  ['answer-proof', 'answer.proof', release02],
])('refutes a truncated file of the kind %s', async (kind, name, release) => {
  const found = await release.report(release.read(name).slice(0, 1_000));
  expect(found).toMatchObject({ kind, result: null, proved: null, facts: [] });
  expect(documentOf(found)).toMatchObject({
    verdict: 'refuted',
    dependencies: [],
    certainty: [],
    signers: null,
  });
});

test.each(['failed.receipt', 'seat.proof', 'row.proof', 'answer.proof'])(
  'does not verify %s without a trust file',
  async (name) => {
    expect(await report(name, { trust: null })).toMatchObject(undecided('AUDIT_NO_TRUST'));
  },
);

test('gives a verdict for a file of no known kind', async () => {
  expect(await report('hamlet.txt')).toMatchObject({
    ...undecided('RECEIPT_NOT_A_RECEIPT'),
    kind: 'unknown',
  });
});

test.each([
  ['input', 'seat.proof'],
  ['input', 'row.proof'],
  ['inputs', 'job.receipt'],
  ['rows', 'job.receipt'],
  ['next', 'job.receipt'],
])('rejects a proof as the option %s for %s', async (option, name) => {
  await expect(report(name, { [option]: read('seat.proof') })).rejects.toMatchObject({
    code: 'USAGE',
  });
});
