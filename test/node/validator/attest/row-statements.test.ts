// Goal: validators sign only rows of their own chain, within limits, and no altered statement verifies.
// Method: give the signer a scripted node, and change each byte and each part of a signed statement.
import { expect, test } from 'vitest';
import { nativeSuite } from '../../../../node/base/crypto.ts';
import { statementName } from '../../../../node/cli/table/statements.ts';
import { statementSigner } from '../../../../node/validator/attest/row-statements.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { zeroDigest } from '../../../../protocol/crypto/hash.ts';
import { stateProofCodec } from '../../../../protocol/receipt/state/proof.ts';
import {
  claimMessage,
  type StatementRequest,
  statementRequestCodec,
} from '../../../../protocol/receipt/table/statement.ts';
import { checkpointOf, devPolicy } from '../../../../protocol/receipt/trust/trust.ts';
import { auditStatement, devTrust } from '../../../../protocol/verify.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { statementScene } from '../../../support/tables/statement-scene.ts';

reachEveryLine('table', linesElsewhere('table', [[93, 97]]));

const { scene, requestFor, honest, forged } = statementScene();
const { world, rowsProof, recordState } = scene;
const { request } = requestFor(rowsProof({ keys: ['a'] }), null);
const audit = (bytes: Uint8Array, trust = devTrust) =>
  auditStatement(bytes, trust, { suite: nativeSuite });

function validator(start = 0) {
  const block = async (height: number) => (height < start ? null : { block: world.chains[height] });
  const node = {
    rules: world.rules,
    history: { start: () => start },
    block,
    state: () => ({ final: world.tip }),
  };
  return statementSigner({
    node,
    signer: { keys: world.keys.seat(0) },
    signal: new AbortController().signal,
  } as never);
}
const ask = (changes: Partial<StatementRequest>, sign = validator()) =>
  sign('a seat', async () => statementRequestCodec.encode({ ...request, ...changes }));

test('a statement shows its row or its absence, the version, the time and the terms', () => {
  const [made, replaced] = world.records(scene.table);
  const shown = {
    table: scene.table,
    version: 1,
    fromMs: made!.timeMs,
    untilMs: replaced!.timeMs,
    isEdit: true,
    control: null,
  };
  expect(audit(honest.row).proved).toMatchObject({ ...shown, key: 'a', value: '{"cents":70}' });
  expect(audit(honest.absent).proved).toMatchObject({ ...shown, key: 'nobody', value: null });
  expect(
    audit(honest.row, checkpointOf(world.genesis, { ...devPolicy, adversary: 'max' })).code,
  ).toBe('AUDIT_POLICY');
  expect(
    audit(honest.row, checkpointOf({ ...world.genesis, nonce: zeroDigest.with(0, 7) }, devPolicy))
      .code,
  ).toBe('AUDIT_OTHER_NETWORK');
});

test.each(forged)('refutes a statement with %s', (_, bytes) => {
  expect(audit(bytes)).toMatchObject({ verdict: 'refuted', proved: null });
});

test('no statement verifies with one byte changed', () => {
  const trust = checkpointOf(world.genesis, devPolicy);
  expect(audit(honest.row, trust).verdict).toBe('verified');
  const accepted = [...honest.row.keys()].filter(
    (at) => audit(honest.row.with(at, honest.row[at]! ^ (1 << (at % 8))), trust).proved,
  );
  expect(accepted).toEqual([]);
});

test('a validator signs what it has derived itself, whatever the request claims', async () => {
  const signature = world.keys.seat(0).sign(claimMessage(world.rules.network, request.claim));
  expect(await ask({})).toEqual({ kind: 'signed', signature });
  expect(await ask({ claim: { ...request.claim, root: zeroDigest, name: 'other' } })).toEqual({
    kind: 'signed',
    signature,
  });
});

const [made, later] = request.entries;
const failed = stateProofCodec.decode(recordState(2));
test.each<[string, Partial<StatementRequest>, RegExp]>([
  ['another page', { page: { ...request.page, lines: utf8('["a",1]\n') } }, /do not match/],
  ['a key of another page', { key: 'nobody' }, /different page/],
  ['an entry of another block', { entries: [{ ...made!, height: 1 }] }, /not in its chain/],
  ['a block of the future', { entries: [{ ...made!, height: 1e6 }] }, /has not reached/],
  ['an altered entry', { entries: [{ ...made!, value: later!.value }] }, /not in its chain/],
  ['another version', { claim: { ...request.claim, version: 2 } }, /not for version 2/],
  ['only a later transition', { entries: [later!] }, /that made version 1/],
  [
    'a later entry of another version',
    {
      entries: [
        made!,
        { ...later!, key: failed.key, value: failed.value!, mapProof: failed.mapProof },
      ],
    },
    /not for version 1/,
  ],
  ['other seats', { claim: { ...request.claim, seatSet: zeroDigest } }, /have just changed/],
])('a validator refuses %s', async (_, changes, reason) => {
  expect(await ask(changes)).toMatchObject({
    kind: 'refused',
    reason: expect.stringMatching(reason),
  });
});

test('a validator says that it has pruned the block', async () => {
  const reason = expect.stringContaining('its history begins at 9999');
  expect(await ask({}, validator(9_999))).toMatchObject({ reason, isTransient: false });
});

test('a sender that never delivers blocks only itself, and its queue is bounded', async () => {
  const sign = validator();
  const silent = () => sign('other peers', () => new Promise(() => {}));
  for (let count = 0; count < 8; count++) void silent();
  expect(await silent()).toMatchObject({ reason: 'it is busy', isTransient: true });
  expect((await ask({}, sign)).kind).toBe('signed');
});

test('keys never become unsafe or colliding file names', () => {
  const keys = [
    'ama',
    'Ama',
    'ama.',
    '../ama',
    'a/b',
    'a\\b',
    '.',
    '..',
    '-rf',
    'con',
    'nul',
    'é',
    'e\u0301',
    'a\0',
    'x'.repeat(200),
    `${'x'.repeat(199)}y`,
  ];
  const names = [...keys, statementName('Ama').replace('.statement', '')].map(statementName);
  expect(new Set(names).size).toBe(names.length);
  for (const name of names)
    expect(name).toMatch(/^(?!(con|nul)\.)[a-z\d][a-z\d_+-]{0,120}\.statement$/);
  expect(names[0]).toBe('ama.statement');
});
