// Goal: the networks of release 0.4.0 (commit 2c5f7fac) continue with their tables, approvals, tickets and
// tokens, also together with nodes of that release. Its Python receipts match their sources.
// Method: start the current code on the release's files, with the clock set to shortly after they were made,
// and replay the commands recorded with the release.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { verify } from '../../node/client/index.ts';
import { createLibp2pNetwork } from '../../node/validator/network/network.ts';
import { accept } from '../../protocol/errors.ts';
import { parseTrust } from '../../protocol/receipt/trust/trust.ts';
import { startClosed } from '../fixtures/release-0.4/closed-network.ts';
import { pythonReceipts } from '../fixtures/release-0.4/receipts.ts';
import { clockAfter, type Resumed, resume } from '../fixtures/release-0.4/resumed.ts';
import { releasedAnswers, unpackRelease } from '../fixtures/release-0.4/unpack.ts';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';
import { commandLine } from '../support/released/command-line.ts';
import { verifyRecorded } from '../support/released/recorded-files.ts';
import { online } from '../support/released/recording.ts';
import { type Answer, broken, changed } from '../support/released/released.ts';
import { until } from '../support/until.ts';

const { directory, remove } = newPlace();
const answers = releasedAnswers(directory);
beforeAll(() => unpackRelease(directory));
afterAll(remove);

test.each(pythonReceipts)(
  '$file matches its source and its input, and no other source',
  async (recorded) => {
    const report = await verifyRecorded(verify, directory, recorded);
    expect(report).toMatchObject({ verdict: 'verified', python: { isBytecodeChecked: true } });
    expect(changed(answers.reports[recorded.file], report)).toEqual([]);
    const other = await verifyRecorded(verify, directory, recorded, (bytes, name) =>
      name === recorded.program ? Buffer.from(`${bytes}`.replace('"a"', '"b"')) : bytes,
    );
    expect(other).toMatchObject({ verdict: 'cannot-tell', code: 'AUDIT_OTHER_PROGRAM' });
  },
);

describe('the development network', () => {
  const was = answers.resumed;
  let is: Resumed;
  let api: string;
  beforeAll(async () => {
    const current = commandLine(packageRoot, directory, clockAfter(answers.stoppedMs));
    const network = await current.dev('net');
    api = network.api;
    is = await resume(current, api);
    return network.close;
  });
  const dataOf = ({ documents }: Answer) => documents.at(-1)!.data as Record<string, unknown>;
  const codeOf = ({ documents }: Answer) => documents.at(-1)!.errors?.[0]?.code;

  test('answers with the fields and exit codes of the release', () => {
    const names = Object.keys(was) as (keyof Resumed)[];
    expect(names.flatMap((name) => broken(was[name], is[name]))).toEqual([]);
    expect(broken(was.approval, is.otherChange)).not.toEqual([]);
  });

  test('applies each interrupted batch exactly once, and again only without its ticket', () => {
    const expected = [
      ['order', true, 4],
      ['bulk', true, 5],
      ['unsent', false, 6],
      ['repeated', false, 7],
    ] as const;
    for (const [name, resumed, version] of expected)
      expect(dataOf(is[name]), name).toMatchObject({
        resumed,
        version,
        root: dataOf(was[name]).root,
      });
    expect(dataOf(is.audit)).toMatchObject({ verdict: 'verified' });
  });

  test('counts the pending approval for its change, and for no other', () => {
    expect(codeOf(is.otherChange)).toBe('TABLE_APPROVAL_PENDING');
    const { writers, control } = dataOf(was.approval);
    expect(dataOf(is.approval)).toMatchObject({ writers, control, approvals: [] });
  });

  test('lets only the program change the sealed table', () => {
    expect(dataOf(is.sealedOrder)).toMatchObject({
      version: 2,
      root: dataOf(was.sealedOrder).root,
    });
    expect(codeOf(is.sealedChange)).toBe('TABLE_SEALED');
  });

  test('computes and signs the ids that a contract has pinned', () => {
    const { result } = answers.attested['payout.attestation']!;
    const { question, params, data } = result;
    expect(dataOf(is.ids).ids).toEqual({ question, params, data });
    expect(dataOf(is.attestQuery).result).toEqual(result);
    expect(dataOf(is.attestRow).result).toEqual(answers.attested['sealed.attestation']!.result);
    expect(dataOf(is.attestRow).result).not.toMatchObject({ question });
  });
});

test('the closed network continues with its tokens', async () => {
  const clock = clockAfter(answers.stoppedMs);
  const current = commandLine(packageRoot, directory, clock);
  const { apis, addresses, close } = await startClosed([current, current, current]);
  onTestFinished(close);
  const textOf = (name: string): string => readFileSync(join(directory, 'closed', name), 'utf8');

  const bank = (line: string, token: string): string[] =>
    online(
      `table ${line} --key-file closed/jobs.key --trust closed/trust.json --token-file closed/${token}.token`,
    );
  expect(await current.run(bank('apply bank day.jsonl', 'analysts'), apis[0])).toMatchObject({
    version: 2,
  });
  expect(await current.run(bank('get bank acct-2', 'readers'), apis[0])).toMatchObject({
    value: { cents: 2_500 },
  });

  const statusOf = async (token: string | null, method: string, path: string): Promise<number> => {
    const headers =
      token === null ? {} : { authorization: `Bearer ${textOf(`${token}.token`).trim()}` };
    return (await fetch(`${apis[0]}/v1/${path}`, { method, headers })).status;
  };
  expect(await statusOf('readers', 'GET', 'status')).toBe(200);
  expect(await statusOf('readers', 'POST', 'transactions')).toBe(403);
  expect(await statusOf('revoked', 'GET', 'status')).toBe(401);
  expect(await statusOf(null, 'GET', 'status')).toBe(401);

  const outsider = await createLibp2pNetwork({
    network: parseTrust(textOf('trust.json')).network,
    privateKeySeed: new Uint8Array(32).fill(1),
    log: () => undefined,
  });
  onTestFinished(outsider.stop);
  await outsider.start({
    judge: () => accept,
    heard: () => undefined,
    answer: async (_, body) => body,
  });
  await outsider.dial(addresses[0]!);
  await until(
    'the dial ends',
    () =>
      outsider.peers().length > 0 ||
      outsider.unreachable().some(({ reason }) => reason !== 'not dialed yet'),
  );
  expect(outsider.unreachable()).toMatchObject([
    { reason: expect.stringContaining('runs a closed network') },
  ]);
});
