// Goal: no choice of entry point or kind of proof lets a refused message meet `no-refusals`, and a report
// never shows a refused signed request as applied.
// Method: send each kind of batch to a bare ledger, and verify each of its files with both requirements.
import { expect, test } from 'vitest';
import { verify } from '../../../../node/client/verify.ts';
import { reportDocument } from '../../../../node/verifier/document.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { refusalScene, requestCases, requestWith } from '../../../support/tables/refusal-scene.ts';

const { step, send } = refusalScene();
const trust = 'dev';
const codes = [
  ['success', 'AUDIT_NO_SUCCESS'],
  ['no-refusals', 'AUDIT_REFUSAL'],
] as const;
const both = 'success,no-refusals';

/** The requirements that a file meets. */
async function met(file: Uint8Array, input?: Uint8Array): Promise<string> {
  const names: string[] = [];
  for (const [name, unmet] of codes) {
    const { code } = await verify(file, { trust, input, require: [name] });
    if (code === null) names.push(name);
    else expect(code).toBe(unmet);
  }
  return names.join();
}

const all = send(requestCases.map(([message]) => message));

test.each(requestCases.map(([, request], at) => [at + 1, request] as const))(
  'the proof of line %i shows its request',
  async (line, request) => {
    const report = await verify(all.outcome(line), { trust });
    const { status = 'done', repeated = false } = request ?? {};
    const proved = Object(reportDocument(report).proved);
    expect([proved.cause, proved.request ?? null]).toEqual([null, request]);
    expect(report.hasFailed).toBe(status !== 'done');
    expect(report.verdict).toBe(status === 'done' ? 'verified' : 'failure-proved');
    expect(report.title.includes('applied')).toBe(status === 'done' && !repeated);
    expect(
      JSON.stringify([report.findings, report.facts, report.summary]).includes('applied'),
    ).toBe(status === 'done');
    expect(report.warnings.join().includes('twice')).toBe(status === 'done' && repeated);
    expect(await met(all.outcome(line))).toBe(status === 'done' ? both : '');
  },
);

test('another spelling of `signed` does not hide a request', async () => {
  const line = JSON.stringify(['k', requestWith({ refused: 'no' })]);
  const lines = utf8(`${line.replace('"signed":', ' "\\u0073igned" : ')}\n`);
  expect(await met(send([], { lines }).outcome(1))).toBe('');
});

test('a receipt says that it cannot show the outcome of a request', async () => {
  for (const file of [all.receipt, all.transition]) {
    const { code, facts } = await verify(file, { trust, require: ['success', 'no-warnings'] });
    expect(code).toBeNull();
    expect(JSON.stringify(facts)).toContain('cannot show the outcome of a signed request');
  }
});

test('the receipt of a group names no writer, and meets no requirement of one', async () => {
  const ofOrder = await verify(all.receipt, { trust });
  const [owner, writer] = ofOrder.submitters;
  expect(writer!.role).toBe('submitter');
  const ofGroup = await verify(all.transition, { trust });
  expect(ofGroup.submitters).toEqual([owner]);
  expect(ofGroup.facts.map(({ name }) => name)).not.toContain('writer');
  expect(reportDocument(ofGroup).proved).toMatchObject({ record: { writer: null } });
  const required = await verify(all.transition, { trust, submitter: owner!.key });
  expect(required.code).toBe('AUDIT_OTHER_SUBMITTER');
});

const good = requestWith({ reply: 1 });
const bad = requestWith({ refused: 'no' });

test.each([
  ['plain transactions', [1, { signed: true }], 'success', both, both],
  ['a refused transaction', [1, 'refuse'], '', '', 'success'],
  ['one request', [good], 'success', 'success', both],
  ['a refused request after a good one', [good, bad], 'success', 'success', 'success'],
])('an order with %s', async (_, messages, alone, compared, firstCompared) => {
  const { receipt, transition, outcome, input } = send(messages);
  expect(await met(receipt)).toBe(alone);
  expect(await met(transition)).toBe(alone);
  expect(await met(receipt, input)).toBe(compared);
  expect(await met(outcome(1))).toBe(both);
  expect(await met(outcome(1), input)).toBe(firstCompared);
});

test('an order that failed meets neither requirement', async () => {
  const { receipt, input } = send([1], { fuelMax: 1n });
  expect(await met(receipt, input)).toBe('');
});

const deposit = { cents: 1, kind: 'deposit' };
const overdraft = { cents: 1_000, kind: 'transfer', to: 'other' };

test.each([
  ['no', [deposit], both],
  ['one', [deposit, overdraft], ''],
  ['every', [overdraft, overdraft], ''],
])('a batch for `step` in which %s message was refused', async (which, messages, expected) => {
  const { receipt, transition } = step(messages);
  expect([await met(receipt), await met(transition)]).toEqual([expected, expected]);
  const { verdict, failureText } = await verify(receipt, { trust });
  expect(verdict).toBe(which === 'no' ? 'verified' : 'failure-proved');
  expect(failureText).toBe(
    which === 'no' ? null : `${which === 'one' ? 1 : 2} of 2 messages had no effect`,
  );
});
