// Goal: a validator works only for admitted accounts, within limits, and signs only for its own chain.
// Method: give the handler a scripted node, holder and verifier, and count what it fetches and verifies.
import { expect, onTestFinished, test, vi } from 'vitest';
import { immediate } from '../../../../node/base/async.ts';
import { signHandler } from '../../../../node/validator/attest/signing.ts';
import { type AttestRequest, attestRequestMessage } from '../../../../protocol/attest/formats.ts';
import { evmSigner } from '../../../../protocol/attest/signatures.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { genesisChain } from '../../../../protocol/ledger/chain.ts';
import { devAccount, devSeatKeys } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { devWorld } from '../../../support/ledger/world.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine(
  'outputs',
  linesElsewhere('outputs', [
    [19, 19],
    [24, 24],
  ]),
);

const { rules } = devWorld(4);
const chain = genesisChain(rules);
const id = (number: number) => sha256(Uint8Array.of(number));
const statement = {
  question: id(0),
  params: id(0),
  data: id(0),
  rows: id(0),
  count: 1,
  time: 1,
  source: id(0),
};
const listed = hex(devAccount(0).publicKey);

/** A job's id is its submitter's key here, and a subject consists of its ticket. */
function request(keys = devAccount(0), changes: Partial<AttestRequest> = {}): AttestRequest {
  const { ticket = id(0) } = changes;
  const fields = {
    account: keys.publicKey,
    subject: sha256(ticket),
    job: keys.publicKey,
    holder: 'quick',
    ticket,
    ...changes,
  };
  return { ...fields, signature: keys.sign(attestRequestMessage(rules.network, fields)) };
}

function validator(accounts: string[], block = { height: 5, hash: chain.hash }) {
  const stop = new AbortController();
  onTestFinished(() => stop.abort());
  const header = { ...chain.header };
  const node = {
    rules,
    state: () => ({ final: { ...chain, header } }),
    signedJob: async (submitter: Uint8Array) => ({ job: { submitter } }),
    history: { start: () => 5 },
    block: async (height: number) => (height < 5 ? null : { block: chain }),
  };
  const fetch = vi.fn(
    async ({
      holder,
      ticket,
    }: Pick<AttestRequest, 'holder' | 'ticket'> & Partial<AttestRequest>) =>
      holder === 'slow' ? new Promise<never>(() => {}) : ticket,
  );
  const check = vi.fn(async () => ({ statement, blocks: [block] }));
  const signer = { keys: devSeatKeys(0), evm: () => evmSigner(id(0)) };
  const sign = signHandler({ node, accounts, signer, signal: stop.signal } as never, fetch, check);
  const ask = async (one = request()) => {
    await sign(one);
    await immediate();
    const answer = await sign(one);
    return answer.kind === 'refused' ? answer.code : answer.kind;
  };
  return { ask, fetch, check, header };
}

test.each([
  ['the setting is off', [], request()],
  ['the account is not listed', [listed], request(devAccount(1))],
  ['another account submitted the job', ['anybody'], request(devAccount(1), { job: id(1) })],
  ['an account without tokens asks for a row', ['anybody'], request(devSeatKeys(9), { job: null })],
  ['the holder was changed', [listed], { ...request(), holder: 'slow' }],
  ['the ticket was changed', [listed], { ...request(), ticket: id(1) }],
  ['the subject was changed', [listed], { ...request(), subject: id(1) }],
  ['the job was changed', [listed], { ...request(), job: null }],
])('nothing is fetched if %s', async (_, accounts, asked) => {
  const { ask, fetch } = validator(accounts);
  expect(await ask(asked)).toBe('ATTEST_ACCOUNT');
  expect(fetch).not.toHaveBeenCalled();
});

test('a subject is verified once, and an account that only knows its hash gets nothing', async () => {
  const { ask, check } = validator([listed, hex(devAccount(1).publicKey)]);
  const { subject, job } = request();
  expect(await ask()).toBe('signed');
  expect(await ask(request(devAccount(0), { subject, job, ticket: id(1) }))).toBe('signed');
  expect(await ask(request(devAccount(1), { subject, job, ticket: id(1) }))).toBe(
    'ATTEST_UNAVAILABLE',
  );
  expect(check).toHaveBeenCalledOnce();
});

test('a block must be in the validator’s own chain', async () => {
  expect(await validator([listed], { height: 5, hash: id(1) }).ask()).toBe('ATTEST_OTHER_CHAIN');
  expect(await validator([listed], { height: 4, hash: chain.hash }).ask()).toBe(
    'ATTEST_UNAVAILABLE',
  );
});

test('the job of an unlisted account gets four requests an hour', async () => {
  const { ask, header } = validator(['anybody', listed]);
  const nth = (account: number, number: number) =>
    ask(request(devAccount(account), { ticket: id(number) }));
  for (const number of [1, 2, 3, 4])
    expect([await nth(0, number), await nth(1, number)]).toEqual(['signed', 'signed']);
  expect([await nth(0, 5), await nth(1, 5)]).toEqual(['signed', 'ATTEST_ACCOUNT']);
  header.timeMs += 3_600_000;
  expect(await nth(1, 6)).toBe('signed');
});

test('slow strangers occupy only the places of their own class', async () => {
  const { ask, fetch } = validator(['anybody', listed]);
  const stall = (account: number, changes = {}) =>
    ask(request(devAccount(account), { holder: 'slow', ...changes }));
  for (const account of [1, 2, 3, 4]) await stall(account, { job: null });
  for (const number of [1, 2, 3, 4]) await stall(5, { ticket: id(number) });
  expect(await ask(request(devAccount(6)))).toBe('signed');
  for (const account of [6, 7, 8]) await stall(account, { ticket: id(1) });
  expect(await ask(request(devAccount(9)))).toBe('waiting');
  expect(await ask()).toBe('signed');
  expect(
    fetch.mock.calls.filter(([{ holder, job }]) => holder === 'slow' && job !== null),
  ).toHaveLength(4);
});
