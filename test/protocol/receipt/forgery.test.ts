// Goal: every check of the auditor is necessary: without it, some false receipt would be verified.
// Method: a forger who holds all keys re-signs and re-proves everything around one lie, so that only
// the check for that lie can detect it. Then corrupt each part of honest receipts in turn.

import * as dagCbor from '@ipld/dag-cbor';
import { describe, expect, test } from 'vitest';
import type { LaneLeaf } from '../../../protocol/algebra/result.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import type { Wire } from '../../../protocol/codec/schema.ts';
import { hash, zeroDigest } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { recordCodec } from '../../../protocol/ledger/job-record.ts';
import { type Audit, auditReceipt, concludeAudit } from '../../../protocol/receipt/job/audit.ts';
import { issueReceipt } from '../../../protocol/receipt/job/issue.ts';
import {
  parseReceipt,
  type Receipt,
  type ReceiptLane,
  receiptCodec,
} from '../../../protocol/receipt/job/receipt.ts';
import { checkpointOf, devPolicy } from '../../../protocol/receipt/trust/trust.ts';
import { rounds } from '../../support/effort.ts';
import {
  fakeWorld,
  hiddenWorld,
  smallProgram,
  type WorldProgram,
} from '../../support/ledger/world.ts';
import { type Forgery, forge, mutations } from '../../support/receipt/forger.ts';
import { lane0, lateLies, lies } from '../../support/receipt/forgeries.ts';
import { elsewhere, rendered, type Scene, scene } from '../../support/receipt/scene.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('receipt', elsewhere('forgery'));

const quiet = scene({ version: 1, seats: 7 });
const disturbed = scene({ version: 1, seats: 7, roles: { 1: 'lie', 3: 'silent' } });
const failed = scene({ version: 1, seats: 4, program: { failing: 5 } });

type Made = ReturnType<typeof scene>;

const audited = ({ world, trust }: Made, receipt: Receipt): Audit =>
  auditReceipt(receiptCodec.encode(receipt), trust, { suite: world.keys.suite });

/** The code that refutes a forged receipt, or the verdict if it is not refuted. */
function refutation(made: Made, forgery: Forgery): string | null {
  const audit = audited(made, forge(made.world, parseReceipt(made.bytes), forgery));
  const { verdict, code } = concludeAudit(audit, rendered);
  return verdict === 'refuted' ? code : verdict;
}

test("control: the forger's receipts are verified if they contain no lie", () => {
  for (const made of [quiet, disturbed, failed]) expect(refutation(made, {})).toBe('verified');
  expect(refutation(quiet, { logsFit: true, job: {} })).toBe('verified');
});

describe('a lie, signed by a quorum', () => {
  test.each(lies(quiet))('%s', (_, forgery, code) => {
    expect(refutation(quiet, forgery)).toBe(code);
  });

  test('statements by the same seats about another job of the block', () => {
    const world = fakeWorld(4, 1, { version: 1 });
    world.block();
    const [own, other] = world
      .run([world.job(smallProgram), world.job(smallProgram, { parameters: utf8('other') })])
      .map((id) => parseReceipt(receiptCodec.encode(issueReceipt(world.pieces(id)))));
    const borrowed = tryDecode(recordCodec, other!.record)!.lanes[0]!;
    const receipt = forge(world, own!, {
      record: lane0(() => borrowed),
      lanes: ([, second]) => [other!.lanes[0]!, second!],
    });
    const audit = auditReceipt(
      receiptCodec.encode(receipt),
      checkpointOf(world.genesis, devPolicy),
      {
        suite: world.keys.suite,
      },
    );
    expect(concludeAudit(audit, rendered).code).toBe('AUDIT_STATEMENT');
    const told = audit.findings.map(({ check, status }) => `${check} ${status}`);
    expect(told).toContain('lane failed');
    expect(told.at(-1)).toBe('policy skipped');
  });

  test('a minority claim recorded as accepted', () => {
    const receipt = parseReceipt(disturbed.bytes);
    const lane = receipt.lanes.findIndex(({ log }) =>
      log.some(({ signed }) => signed.statement.seat === 1 && signed.statement.kind === 'reveal'),
    );
    const lie = receipt.lanes[lane]!.log.find(
      ({ signed: { statement } }) => statement.seat === 1 && statement.kind === 'reveal',
    )!.signed.statement;
    if (lie.kind !== 'reveal') throw new Error('the liar revealed');
    const lied: Forgery = {
      record: (record) => ({
        ...record,
        lanes: record.lanes.map((l, at) => (at === lane ? { ...l, claim: lie.claim } : l)),
      }),
      lanes: (lanes) => lanes.map((l, at) => (at === lane ? { ...l, value: lie.value } : l)),
    };
    expect(refutation(disturbed, lied)).toBe('AUDIT_ACCEPTANCE');
  });

  test.each(lateLies(disturbed))('%s', (_, forgery, code) => {
    expect(refutation(disturbed, forgery)).toBe(code);
  });
});

describe('invalid leaves on which all seats of a lane agree', () => {
  const ok = (subtask: number): LaneLeaf => ({
    subtask,
    result: { ok: true, valueHash: zeroDigest },
  });
  const trap = (subtask: number, item: number): LaneLeaf => ({
    subtask,
    result: { ok: false, class: 'trap', item },
  });
  const noFold: LaneLeaf = {
    subtask: 2,
    result: { ok: false, class: 'combine-failed', item: null },
  };
  const value = utf8('value');

  test.each<[string, readonly LaneLeaf[], Uint8Array | null]>([
    ['a leaf missing', [ok(0)], value],
    ['a leaf of another lane', [ok(0), ok(1)], value],
    ['leaves out of order', [ok(2), ok(0)], value],
    ['a leaf too many', [ok(0), ok(2), ok(4)], value],
    ['two failed folds', [ok(0), ok(2), noFold, noFold], null],
    ['a failed fold of failed subtasks', [trap(0, 0), ok(2), noFold], null],
    ['an item of another subtask', [trap(0, 4), ok(2)], null],
    ['no value, and nothing failed', [ok(0), ok(2)], null],
    ['a value, though a leaf failed', [trap(0, 0), ok(2)], value],
  ])('%s', (_, leaves, agreed) => {
    const bend: NonNullable<WorldProgram['bend']> = (made, lane) =>
      lane === 0 ? { leaves, value: agreed } : made;
    const setting: Scene = {
      seats: 4,
      job: { subtasks: 4, input: { kind: 'generated', items: 16 } },
      program: { bend },
    };
    const made = scene({ ...setting, version: 1 });
    expect(concludeAudit(made.audit(), rendered)).toMatchObject({ code: 'AUDIT_LEAVES' });
  });
});

describe('a corrupted receipt', () => {
  test.each<[string, (receipt: Receipt) => Receipt, string]>([
    ['another value', (r) => withLane(r, { value: utf8('other') }), 'AUDIT_VALUE'],
    ['no value', (r) => withLane(r, { value: null }), 'AUDIT_VALUE'],
    ['another program', (r) => ({ ...r, program: utf8('other') }), 'AUDIT_PROGRAM'],
    ['a header more', (r) => ({ ...r, headers: [...r.headers, r.headers[0]!] }), 'AUDIT_HISTORY'],
    ['a header less', (r) => ({ ...r, headers: r.headers.slice(1) }), 'AUDIT_HISTORY'],
    ['leaves swapped', (r) => withLane(r, { leaves: r.lanes[1]!.leaves }), 'AUDIT_LEAVES'],
    ['votes swapped', (r) => ({ ...r, votes: [...r.votes].reverse() }), 'AUDIT_CERTIFICATE'],
  ])('%s', (_, damage, code) => {
    const audit = audited(quiet, damage(parseReceipt(quiet.bytes)));
    expect(concludeAudit(audit, rendered)).toMatchObject({ verdict: 'refuted', code });
  });

  test('is not verified if any one field is changed and re-encoded canonically', () => {
    for (const made of [failed, scene({ version: 1, seats: 4, job: { subtasks: 2 } })]) {
      const wire = dagCbor.decode<Wire>(made.bytes);
      let count = 0;
      for (const changed of mutations(wire)) {
        const audit = auditReceipt(dagCbor.encode(changed), made.trust, {
          suite: made.world.keys.suite,
        });
        expect(concludeAudit(audit, rendered).verdict).not.toBe('verified');
        count += 1;
      }
      expect(count).toBeGreaterThan(400);
    }
  });

  test('is not verified after any of many bit flips', () => {
    const hidden = scene({ seats: 4, roles: { 1: 'lie' }, network: hiddenWorld });
    for (const made of [failed, disturbed, hidden]) {
      const chance = stream(hash('dev', 'flips'));
      for (let flip = 0; flip < rounds(500); flip++) {
        const bytes = made.bytes.slice();
        const bit = chance.below(bytes.length * 8);
        bytes[bit >> 3]! ^= 1 << (bit & 7);
        const audit = auditReceipt(bytes, made.trust, { suite: made.world.keys.suite });
        const { verdict } = concludeAudit(audit, rendered);
        expect(verdict, `bit ${bit}`).not.toBe('verified');
      }
    }
  });

  test('is not verified if truncated', () => {
    for (let length = 0; length < failed.bytes.length; length += 7) {
      const { verdict } = auditReceipt(failed.bytes.subarray(0, length), failed.trust);
      expect(verdict).not.toBe('verified');
    }
  });
});

function withLane(receipt: Receipt, change: Partial<ReceiptLane>): Receipt {
  const [first, ...rest] = receipt.lanes;
  return { ...receipt, lanes: [{ ...first!, ...change }, ...rest] };
}
