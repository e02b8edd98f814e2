// Goal: the pages of spec/protocol are enough to verify a receipt. spec/check.py follows them and
// shares no code with our auditor, yet reaches the same verdict whatever is wrong with a file.
// Method: check honest receipts, lies signed by a quorum, single changed fields and flipped bits, with
// many files per Python run. Needs Python 3.11.

import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import * as dagCbor from '@ipld/dag-cbor';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { nativeSha256 } from '../../node/base/crypto.ts';
import { verify } from '../../node/client/verify.ts';
import { threadExecutor } from '../../node/sandbox/executor/thread.ts';
import type { Wire } from '../../protocol/codec/schema.ts';
import { hash, installSha256 } from '../../protocol/crypto/hash.ts';
import { stream } from '../../protocol/crypto/stream.ts';
import { type Job, jobId } from '../../protocol/job/job.ts';
import type { Genesis } from '../../protocol/ledger/genesis.ts';
import { stateKeys } from '../../protocol/ledger/state.ts';
import { issueReceipt } from '../../protocol/receipt/job/issue.ts';
import { parseReceipt, receiptCodec } from '../../protocol/receipt/job/receipt.ts';
import { stateProofCodec } from '../../protocol/receipt/state/proof.ts';
import { statementMagic } from '../../protocol/receipt/table/statement.ts';
import {
  checkpointOf,
  devPolicy,
  devTrust,
  formatTrust,
  parseTrust,
} from '../../protocol/receipt/trust/trust.ts';
import {
  acts,
  changingGenesis,
  join as joins,
  keyOf,
  nextEpoch,
  order,
} from '../support/ledger/changing-world.ts';
import {
  closeEpoch,
  finishJob,
  switchable,
  switchItem,
  switchRules,
} from '../support/ledger/rules-switch.ts';
import { devWorld, smallProgram } from '../support/ledger/world.ts';
import { furtherCases } from '../support/machines/conservation-cases.ts';
import { buildMachine } from '../support/machines/programs.ts';
import { answerScene } from '../support/receipt/answer-scene.ts';
import { type Forgery, forge, mutations } from '../support/receipt/forger.ts';
import { lateLies, lies } from '../support/receipt/forgeries.ts';
import { renewalScene } from '../support/receipt/renewal-scene.ts';
import { redrawnScene, type Scene, scene } from '../support/receipt/scene.ts';
import { proofOf, resigned, votesFor } from '../support/receipt/state-proof-scene.ts';
import { audited, type Case, damaged, mutated } from '../support/receipt/verdict-cases.ts';
import { checked, checker } from '../support/spec/python-checker.ts';
import { machineVectors } from '../support/spec/vectors.ts';
import { accountsScene } from '../support/tables/accounts-scene.ts';
import { partScene } from '../support/tables/part-proofs.ts';
import { tableScene } from '../support/tables/scene.ts';
import { sharedScene } from '../support/tables/shared-scene.ts';
import { splitScene } from '../support/tables/split-scene.ts';
import { statementScene } from '../support/tables/statement-scene.ts';
import { deepRowProof, trieScene } from '../support/tables/trie-scene.ts';

const firstRules = (seats: number) => devWorld(seats, 1);

const vectors = fileURLToPath(new URL('../../spec/vectors/', import.meta.url));
const released = fileURLToPath(new URL('../fixtures/release-0.1/', import.meta.url));
const modern = 'import sys; sys.exit(sys.version_info < (3, 11))';
const hasPython = spawnSync('python3', ['-c', modern]).status === 0;

let folder: string;
beforeAll(() => {
  installSha256(nativeSha256);
  folder = mkdtempSync(join(tmpdir(), 'anwansi-check-'));
});
afterAll(() => rmSync(folder, { recursive: true }));

function compare(cases: readonly Case[], file: string | null = 'dev'): readonly string[] {
  const trust =
    file === null ? null : file === 'dev' ? devTrust : parseTrust(readFileSync(file, 'utf8'));
  const verdicts = checked(cases, file, folder);
  const told = cases.map(([name], at) => `${name}: ${verdicts[at]}`);
  expect(told).toEqual(cases.map(([name, bytes]) => `${name}: ${audited(bytes, trust)}`));
  return verdicts;
}

const read = (name: string): Case => [name, new Uint8Array(readFileSync(join(released, name)))];

// Python is optional, because using the network does not need it.
describe.skipIf(!hasPython)('check.py and our auditor agree on', () => {
  const files = [
    'primes.receipt',
    'wordcount.receipt',
    'mean.receipt',
    'failed.receipt',
    'job.proof',
  ];
  const trust = join(released, 'trust.json');

  test('released files, with trust and without', () => {
    const cases = files.map(read);
    expect(new Set(compare(cases, trust))).toEqual(new Set(['VERIFIED']));
    expect(new Set(compare(cases, null))).toEqual(new Set(['CANNOT TELL']));
    expect(new Set(compare(cases))).toEqual(new Set(['VERIFIED']));
  });

  test('files with the adversary quorum, and a policy that requires it', () => {
    const ran = (seats: number, job: Partial<Job>, roles: Scene['roles'] = {}): Case => {
      const network = () => devWorld(seats, 6);
      const { bytes } = scene({ seats, roles, network, job: { adversary: 'quorum', ...job } });
      return [`${seats} seats, ${JSON.stringify([job, roles])}`, bytes];
    };
    const { scene: table, honest, forged } = statementScene('quorum');
    const strong = [
      ran(4, {}, { 0: 'lie' }),
      ...[0, 2, 4].map((seat) => ran(7, {}, { [seat]: 'silent' })),
      ran(10, { lossExponent: 1, spare: 16 }, { 0: 'abstain', 1: 'lie', 2: 'unproven' }),
      ...Object.entries({ ...table.honest, statement: honest.row }),
    ];
    expect(new Set(compare(strong))).toEqual(new Set(['VERIFIED']));
    expect(compare(forged)).not.toContain('VERIFIED');

    const file = join(folder, 'quorum.json');
    const requiring = (genesis: Genesis): string => {
      writeFileSync(
        file,
        formatTrust(checkpointOf(genesis, { ...devPolicy, adversary: 'quorum' })),
      );
      return file;
    };
    const jobs = [ran(4, {}), ran(4, { adversary: 'max' })];
    expect(compare(jobs, requiring(devWorld(4, 6).genesis))).toEqual(['VERIFIED', 'CANNOT TELL']);
    const verdicts = [table, tableScene('max')].flatMap(({ world, honest: { row } }) =>
      compare([['row', row]], requiring(world.genesis)),
    );
    expect(verdicts).toEqual(['VERIFIED', 'CANNOT TELL']);
  });

  test('adversaries that only some rules allow', () => {
    const receipt = (version: number, adversary: Job['adversary'], forgery?: Forgery): Case => {
      const { world, id } = scene({
        seats: 6,
        network: (n) => devWorld(n, version),
        job: { adversary },
      });
      const honest = issueReceipt(world.pieces(id, world.record(id)!.ended!));
      const bytes = receiptCodec.encode(forgery ? forge(world, honest, forgery) : honest);
      return [`rules ${version}, ${adversary}`, bytes];
    };
    // A fifth of six seats is more than f. Only rules 1 reject that, and later rules use f.
    const fifths = [2, 5, 6].map((version) => receipt(version, '1/5'));
    expect(new Set(compare(fifths))).toEqual(new Set(['VERIFIED']));
    const claiming = (adversary: Job['adversary']): Forgery => ({
      job: { adversary },
      record: (record) => ({ ...record, adversary }),
    });
    const forged = [
      receipt(1, 'max', claiming('1/5')),
      receipt(5, 'max', claiming('quorum')),
      receipt(6, 'max', claiming('quorum')),
    ];
    expect(compare(forged)).toEqual(['REFUTED job', 'REFUTED job', 'REFUTED draw']);
  });

  test('trust files', () => {
    const [known, file] = [JSON.parse(readFileSync(trust, 'utf8')), join(folder, 'trust.json')];
    const { policy, seats } = known;
    const verdictFor = (changes: object): string => {
      writeFileSync(file, JSON.stringify({ ...known, ...changes }));
      return compare([read('primes.receipt')], file)[0]!;
    };
    expect(verdictFor({ policy: { ...policy, loss: '0.000000001' } })).toBe('VERIFIED');
    for (const other of [
      { network: known.headerHash },
      { headerHash: known.network },
      { seats: [...seats].reverse() },
      { policy: { ...policy, loss: '9.9e-10' } },
      { policy: { ...policy, tiers: ['proved'] } },
    ])
      expect(verdictFor(other)).toBe('CANNOT TELL');
    const named = { key: known.network, name: 'Acme', url: '' };
    expect(verdictFor({ names: [named] })).toBe('VERIFIED');
    for (const wrong of [
      { height: 1 },
      { names: [named, named] },
      { more: 1 },
      { policy: { ...policy, loss: '-1' } },
    ]) {
      const text = JSON.stringify({ ...known, ...wrong });
      writeFileSync(file, text);
      expect(() => parseTrust(text)).toThrow();
      expect(spawnSync('python3', [checker, '--trust', file, trust]).status).toBe(2);
    }
  });

  test('released files with a flipped bit, or truncated', () => {
    const cases = ['primes.receipt', 'job.proof'].flatMap((name) => damaged(read(name), 24));
    expect(compare(cases, trust)).not.toContain('VERIFIED');
    expect(compare(cases, null)).not.toContain('VERIFIED');
  });

  test('a released receipt with one field changed', () => {
    const all = [...mutations(dagCbor.decode<Wire>(read('primes.receipt')[1]))];
    const cases = all.flatMap((wire, at): Case[] =>
      at % 14 === 0 ? [[`mutation ${at}`, dagCbor.encode(wire)]] : [],
    );
    expect(cases.length).toBeGreaterThan(30);
    expect(compare(cases, trust)).not.toContain('VERIFIED');
  });

  test('jobs under rules 1 with all kinds of faulty seats', () => {
    const chance = stream(hash('dev', 'seats of all kinds'));
    const roles = [
      'lie',
      'miscount',
      'silent',
      'abstain',
      'equivocate',
      'unopened',
      'late',
    ] as const;
    const mixed = Array.from({ length: 6 }, (_, at): Case => {
      const seats = 7 + chance.below(7);
      const bad = [0, 1].map(() => [chance.below(seats), roles[chance.below(roles.length)]!]);
      const items = 1 + chance.below(30);
      const job = {
        subtasks: 1 + chance.below(items),
        input: { kind: 'generated', items },
      } as const;
      const program = at % 3 === 0 ? { failing: chance.below(items) } : {};
      const setting = {
        seats,
        roles: Object.fromEntries(bad),
        job,
        program,
        skip: chance.below(4),
      };
      return [JSON.stringify(setting), scene({ ...setting, network: firstRules }).bytes];
    });
    // All seats but one stay silent until each has been drawn and the lanes are reopened.
    const silent = (seats: number) => {
      const world = firstRules(seats);
      world.roles.get = (seat) => (world.tip.header.height < 30 && seat > 0 ? 'silent' : 'honest');
      return world;
    };
    const reopened = scene({ seats: 4, network: silent });
    const { lanes } = reopened.world.record(reopened.id)!;
    expect(lanes.some(({ waves }) => waves.at(-1)!.reopened)).toBe(true);
    expect(new Set(compare([...mixed, ['reopened', reopened.bytes]]))).toEqual(
      new Set(['VERIFIED']),
    );
  });

  test('jobs under rules 2 with all kinds of faulty seats', () => {
    const chance = stream(hash('dev', 'hidden claims'));
    const roles = ['lie', 'silent', 'abstain', 'equivocate', 'late', 'unproven', 'keeper'] as const;
    const jobs = [{}, { spare: 1 }, { tier: 'none' }, { lossExponent: 2 }, { spare: 16 }] as const;
    const made = Array.from({ length: 12 }, (_, at) => {
      const seats = 7 + chance.below(7);
      const bad = [0, 1].map(() => [chance.below(seats), roles[chance.below(roles.length)]!]);
      const job = jobs[at % jobs.length]!;
      const setting = { seats, roles: Object.fromEntries(bad), job, skip: chance.below(3) };
      return [setting, scene({ ...setting, network: (n) => devWorld(n, 2) }).bytes] as const;
    });
    const cases = made.map(([setting, bytes]): Case => [JSON.stringify(setting), bytes]);
    const verdicts = compare(cases);
    for (const [at, verdict] of verdicts.entries())
      expect(verdict).toBe(at % jobs.length === 2 ? 'CANNOT TELL' : 'VERIFIED');
    const fields = [...mutations(dagCbor.decode<Wire>(cases[0]![1]))];
    const changed = fields.flatMap((wire, at): Case[] =>
      at % 29 === 0 ? [[`mutation ${at}`, dagCbor.encode(wire)]] : [],
    );
    expect(compare(changed)).not.toContain('VERIFIED');
  });

  test('a redrawn lane, under policies just above and just below its bound', () => {
    const world = devWorld(31, 2);
    const { bytes, audit } = redrawnScene({ silent: 1, world, adversary: 'max', lossExponent: 2 });
    const { bound, isRedrawn } = audit('1').assurance!;
    const thousandths = Number((1_000n * bound!.numerator) / bound!.denominator);
    expect([isRedrawn, thousandths > 10]).toEqual([true, true]);
    const verdicts = [thousandths, thousandths + 1].flatMap((limit) => {
      const file = join(folder, 'redrawn.json');
      const trust = checkpointOf(world.genesis, { ...devPolicy, loss: `${limit}e-3` });
      // With a byte order mark, as a Windows editor would save it.
      writeFileSync(file, `\ufeff${formatTrust(trust)}`);
      return compare([['redrawn', bytes]], file);
    });
    expect(verdicts).toEqual(['CANNOT TELL', 'VERIFIED']);
  });

  test('headers with an impossible epoch or a future time', () => {
    const world = devWorld(4, 2, changingGenesis(devWorld(4, 2)));
    const later = devWorld(4, 2, { timeMs: Date.now() + 3_600_000 });
    for (const one of [world, later]) one.block();
    const proofs = [
      ...[{}, { epoch: 1 }, { timeMs: 2 ** 48 }].map((change) => resigned(world, change)),
      resigned(later, {}),
    ];
    const cases = proofs.map((proof, at): Case => [`${at}`, stateProofCodec.encode(proof)]);
    const refuted = 'REFUTED finality';
    expect(compare(cases)).toEqual(['VERIFIED', refuted, refuted, 'CANNOT TELL']);
  });

  test('headers after a jump of chain time, which needs rules 6', () => {
    const cases = [5, 6].flatMap((version) => {
      const world = switchable(version, 4);
      nextEpoch(world);
      const timeMs = world.tip.header.timeMs + 86_400_000;
      return [{ timeMs }, { timeMs, epoch: 0, version: 6 }, { timeMs, epoch: 1_000 }].map(
        (change, at): Case => [
          `${version}/${at}`,
          stateProofCodec.encode({
            ...resigned(world, change),
            version: change.version ?? version,
          }),
        ],
      );
    });
    const refuted = 'REFUTED finality';
    expect(compare(cases)).toEqual([refuted, refuted, refuted, 'VERIFIED', 'VERIFIED', refuted]);
  });

  test('a switch to rules 6, and then a handover and a job that follow jumps', () => {
    const world = switchable(5, 5);
    const jump = () => world.block([], { stepMs: 86_400_000 });
    closeEpoch(world);
    expect(world.block([switchItem(world, { version: 6 })])).toEqual([]);
    jump();
    expect(order(world, acts(world, 7, joins(world, 7)))).toEqual([]);
    nextEpoch(world);
    nextEpoch(world);
    const signed = world.job(smallProgram, { adversary: 'quorum' });
    world.block([{ kind: 'job', signed }]);
    jump();
    finishJob(world, jobId(signed.job));
    const receipt: Case = [
      'receipt',
      receiptCodec.encode(issueReceipt(world.pieces(jobId(signed.job)))),
    ];
    const proof = proofOf(world, stateKeys.skipped());
    const [handover] = proof.handovers!;
    const handedOverIn = (version: number): Case => {
      const header = { ...handover!.header, version };
      const handovers = [{ ...handover!, header, votes: votesFor(world, header) }];
      return [`a handover in rules ${version}`, stateProofCodec.encode({ ...proof, handovers })];
    };
    const cases = [receipt, handedOverIn(6), handedOverIn(5)];
    expect(compare(cases)).toEqual(['VERIFIED', 'VERIFIED', 'REFUTED finality']);
    expect(compare(mutated(receipt, 67))).not.toContain('VERIFIED');
  });

  test('a receipt and a state proof from later epochs with different seats', () => {
    const world = devWorld(5, 2, changingGenesis(devWorld(5, 2)));
    for (const [comes, leaves] of [[7, 1] as const, [8, 2] as const]) {
      const leave = { kind: 'leave', key: keyOf(world, leaves) } as const;
      order(world, acts(world, comes, joins(world, comes)), acts(world, leaves, leave));
      nextEpoch(world);
      nextEpoch(world);
    }
    const [id] = world.run([world.job(smallProgram)]);
    const receipt = receiptCodec.encode(issueReceipt(world.pieces(id!)));
    const proof = stateProofCodec.encode(proofOf(world, stateKeys.epoch()));
    expect(parseReceipt(receipt).handovers!.length).toBe(2);
    const honest: Case[] = [
      ['receipt', receipt],
      ['state proof', proof],
    ];
    expect(compare(honest)).toEqual(['VERIFIED', 'VERIFIED']);
    expect(compare(honest, null)).toEqual(['CANNOT TELL', 'CANNOT TELL']);
    const file = join(folder, 'changing.json');
    writeFileSync(file, formatTrust(checkpointOf(world.genesis, devPolicy)));
    expect(compare(honest, file)).toEqual(['VERIFIED', 'VERIFIED']);
    const changed = [...mutations(dagCbor.decode<Wire>(proof))].map(
      (wire, at): Case => [`mutation ${at}`, dagCbor.encode(wire)],
    );
    expect(compare(changed.filter((_, at) => at % 5 === 0))).not.toContain('VERIFIED');
  });

  test('a renewed trust file, with proofs from before it, after it and from forged histories', () => {
    const { renewed, honest, forged } = renewalScene();
    const file = join(folder, 'renewed.json');
    const verdicts = (trust: typeof renewed, cases: Record<string, Uint8Array>) => {
      writeFileSync(file, formatTrust(trust));
      return [...new Set(compare(Object.entries(cases), file))];
    };
    expect(verdicts(renewed, honest)).toEqual(['VERIFIED']);
    expect(verdicts(renewed, forged)).toEqual(['REFUTED finality']);
    const old = { ...renewed, policy: { ...devPolicy, recent: true } };
    expect(verdicts(old, honest)).toEqual(['CANNOT TELL']);
    const fresh = { ...old, renewed: { ...old.renewed!, timeMs: Date.now() + 240_000 } };
    expect(verdicts(fresh, honest)).toEqual(['CANNOT TELL', 'VERIFIED']);
    const spoilt = { ...renewed, renewed: { ...renewed.renewed!, timeMs: 2 ** 48 } };
    expect(verdicts(spoilt, honest)).toEqual(['CANNOT TELL']);
  });

  test('jobs of both job versions under rules 4 with all kinds of faulty seats', () => {
    const chance = stream(hash('dev', 'rules 4'));
    const roles = ['lie', 'silent', 'abstain', 'equivocate', 'late', 'unproven', 'keeper'] as const;
    const large = { version: 2, rewriter: 2, programBytes: smallProgram.program.length } as const;
    const jobs = [{}, { version: 2 }, { ...large, spare: 1 }, { version: 2, lossExponent: 2 }];
    const made = Array.from({ length: 8 }, (_, at) => {
      const seats = 7 + chance.below(7);
      const bad = [0, 1].map(() => [chance.below(seats), roles[chance.below(roles.length)]!]);
      const job = jobs[at % jobs.length]!;
      const setting = { seats, roles: Object.fromEntries(bad), job, skip: chance.below(3) };
      return { setting, ...scene({ ...setting, network: (n) => devWorld(n, 4) }) };
    });
    const cases = made.map(({ setting, bytes }): Case => [JSON.stringify(setting), bytes]);
    expect(new Set(compare(cases))).toEqual(new Set(['VERIFIED']));
    const lanes = made.flatMap(({ world, id }) => world.record(id)!.lanes);
    expect(lanes.filter(({ waves }) => waves.length > 1).length).toBeGreaterThan(3);
    const { world, id } = made[2]!;
    const honest = issueReceipt(world.pieces(id, world.record(id)!.ended!));
    const untrue = [
      { rules: 5 },
      { beacon: null },
      { fuelCombine: 1n },
      { fuelFold: 1n },
      { fuelProgram: 1n },
    ];
    const forged = untrue.map((change): Case => {
      const lie = forge(world, honest, { record: (one) => ({ ...one, ...change }) });
      return [Object.keys(change).join(), receiptCodec.encode(lie)];
    });
    expect(new Set(compare(forged))).toEqual(new Set(['REFUTED job']));
  });

  test('a redrawn lane under rules 4, and a claim that includes the fuel of a fold', () => {
    const world = devWorld(31, 4);
    const { bytes, audit } = redrawnScene({ silent: 1, world, adversary: 'max', lossExponent: 2 });
    const { bound } = audit('1').assurance!;
    expect([bound === null, world.ended.flat()[0]!.record.lanes[0]!.waves.length]).toEqual([
      false,
      2,
    ]);
    expect(compare([['redrawn', bytes]])).toEqual(['VERIFIED']);
    const folding = devWorld(7, 4);
    const claimOf = folding.claimOf.bind(folding);
    folding.claimOf = (...given) => {
      const made = claimOf(...given);
      const { fuelItem, fuelFold, items } = given[1];
      return { ...made, claim: { ...made.claim, mapFuel: BigInt(items) * fuelItem + fuelFold! } };
    };
    const [id] = folding.run([folding.job(smallProgram, { version: 2, spare: 4 })]);
    const receipt = receiptCodec.encode(issueReceipt(folding.pieces(id!)));
    expect(compare([['fold', receipt]])).toEqual(['VERIFIED']);
  });

  test('files from before and after a rules change, and a policy that restricts the rules', () => {
    const world = switchable(2);
    const open = world.job(smallProgram);
    world.block([{ kind: 'job', signed: open }]);
    const early = proofOf(world, stateKeys.epoch());
    switchRules(world);
    finishJob(world, jobId(open.job));
    nextEpoch(world);
    const ids = [jobId(open.job), ...world.run([world.job(smallProgram, { version: 2 })])];
    const late = proofOf(world, stateKeys.epoch());
    const files = [
      ...ids.map((id) => receiptCodec.encode(issueReceipt(world.pieces(id)))),
      ...[early, late, { ...late, version: 2 }, resigned(world, { version: 9 })].map((one) =>
        stateProofCodec.encode(one),
      ),
    ].map((bytes, at): Case => [`${at}`, bytes]);
    const file = join(folder, 'switched.json');
    const verdicts = (policy: object, cases = files) => {
      writeFileSync(file, formatTrust(checkpointOf(world.genesis, { ...devPolicy, ...policy })));
      return compare(cases, file);
    };
    expect(verdicts({})).toEqual([...Array(4).fill('VERIFIED'), 'CANNOT TELL', 'CANNOT TELL']);
    expect(verdicts({ rules: [4] }, files.slice(0, 2))).toEqual(['CANNOT TELL', 'VERIFIED']);
    const changed = [...mutations(dagCbor.decode<Wire>(files[1]![1]))].flatMap(
      (wire, at): Case[] => (at % 47 === 0 ? [[`mutation ${at}`, dagCbor.encode(wire)]] : []),
    );
    expect(compare(changed)).not.toContain('VERIFIED');
  });

  test('receipts and proofs under rules 7, and a signed job that claims certificate lanes', () => {
    const made = scene({ seats: 7, network: (n) => devWorld(n, 7), roles: { 1: 'lie' } });
    const { world, id, bytes } = made;
    const { row, earlier, conversion } = trieScene(7).honest;
    const state = stateProofCodec.encode(proofOf(world, stateKeys.job(id)));
    const honest = { job: bytes, state, row, earlier, conversion, ...partScene(7).honest };
    expect(new Set(compare(Object.entries(honest)))).toEqual(new Set(['VERIFIED']));
    const lie = forge(world, issueReceipt(world.pieces(id, world.record(id)!.ended!)), {
      record: (record) => ({ ...record, isDrawnEarly: false, lifeMs: 10_000 }),
    });
    expect(compare([['certified', receiptCodec.encode(lie)]])).toEqual(['REFUTED job']);
  });

  test('order receipts and table histories', () => {
    const { honest, rejected } = sharedScene();
    expect(new Set(compare(Object.entries(honest)))).toEqual(new Set(['VERIFIED']));
    expect(compare([['eras', honest.eras]], null)).toEqual(['CANNOT TELL']);
    expect(compare(rejected.map(([name, bytes]) => [name, bytes]))).not.toContain('VERIFIED');
  });

  test('histories that name writers and owners', () => {
    const { honest, forged, asVersion2 } = accountsScene();
    expect(new Set(compare(Object.entries(honest)))).toEqual(new Set(['VERIFIED']));
    expect(new Set(compare([...forged, ['version 2', asVersion2]]))).toEqual(
      new Set(['REFUTED file']),
    );
    expect(compare(damaged(['all', honest.all], 24))).not.toContain('VERIFIED');
  });

  test('table rows and transitions that are valid, forged, damaged or below the policy', () => {
    const { world, honest, forged } = tableScene();
    const files = Object.entries(honest);
    expect(new Set(compare(files))).toEqual(new Set(['VERIFIED']));
    expect(new Set(compare(files, null))).toEqual(new Set(['CANNOT TELL']));
    for (const verdict of compare(forged.map(([name, bytes]) => [name, bytes])))
      expect(verdict).toMatch(/^REFUTED (row|table)$/);
    expect(
      compare([
        ...damaged(['row', honest.row], 16),
        ...damaged(['done', honest.done], 8),
        ...damaged(['undated', honest.undated], 8),
      ]),
    ).not.toContain('VERIFIED');
    const file = join(folder, 'trust.json');
    for (const stricter of [{ loss: '9e-7' }, { adversary: 'max' }] as const) {
      writeFileSync(file, formatTrust(checkpointOf(world.genesis, { ...devPolicy, ...stricter })));
      expect(compare([['row', honest.row]], file)).toEqual(['CANNOT TELL']);
    }
  });

  test('ranges, outcomes and orders of transactions', () => {
    const { honest, forged } = partScene();
    expect(new Set(compare(Object.entries(honest)))).toEqual(new Set(['VERIFIED']));
    expect(compare(forged.map(([name, bytes]) => [name, bytes]))).not.toContain('VERIFIED');
  });

  test('ranges and outcomes with one field changed', () => {
    const { first, refused } = partScene().honest;
    const verdicts = compare([...mutated(['range', first]), ...mutated(['outcome', refused])]);
    expect(verdicts).toEqual(expect.arrayContaining(['REFUTED row', 'REFUTED outcome']));
  });

  test('orders of a split group, and signed entries of rules 6 with one field changed', () => {
    const { ends, honest, waiting, altered } = splitScene();
    expect(ends).toEqual(['done', 'TABLE_DAMAGED', 'done']);
    expect(new Set(compare(Object.entries(honest)))).toEqual(new Set(['VERIFIED']));
    expect(compare([['waiting', waiting]])).toEqual(['REFUTED table']);
    // A verifier trusts a quorum for an entry that is well formed and fits its key.
    const verdicts = compare(altered.map((bytes, at) => [`altered ${at}`, bytes]));
    expect(new Set(verdicts)).toEqual(new Set(['VERIFIED', 'REFUTED table', 'REFUTED row']));
  });

  test('statements about a conversion, and statements in the wrong file version', () => {
    const inVersion = (bytes: Uint8Array, version: number): Case => [
      `version ${version}`,
      bytes.with(statementMagic.length + 2, version),
    ];
    const { honest, conversions } = statementScene();
    const strong = statementScene('quorum').honest.row;
    const malformed = 'REFUTED file';
    expect(compare(Object.entries(conversions))).toEqual([
      'VERIFIED',
      malformed,
      'REFUTED signatures',
    ]);
    const versions = [inVersion(honest.row, 2), inVersion(strong, 1), inVersion(strong, 3)];
    expect(compare(versions)).toEqual([malformed, malformed, 'CANNOT TELL']);
  });

  test('tables of format 2, large orders and conversions', () => {
    const scene = trieScene();
    const { honest, forged } = scene;
    const files = Object.entries({ ...honest, deep: deepRowProof(scene) });
    expect(new Set(compare(files))).toEqual(new Set(['VERIFIED']));
    expect(compare([['row', honest.row]], null)).toEqual(['CANNOT TELL']);
    expect(compare(forged.map(([name, bytes]) => [name, bytes]))).not.toContain('VERIFIED');
    // The witness is at the end of a file.
    const changed = [1, 2, 5, 12, 30, 60, 90, 120].map((back): Case => {
      const at = honest.row.length - back;
      return [`byte ${at}`, honest.row.with(at, honest.row[at]! ^ 1)];
    });
    expect(compare([...changed, ...damaged(['rows', honest.latest], 8)])).not.toContain('VERIFIED');
  });

  test('statements that are valid, forged or damaged', () => {
    const { honest, forged } = statementScene();
    const files = Object.entries(honest);
    expect(new Set(compare(files))).toEqual(new Set(['VERIFIED']));
    expect(new Set(compare(files, null))).toEqual(new Set(['CANNOT TELL']));
    for (const verdict of compare(forged.map(([name, bytes]) => [name, bytes])))
      expect(verdict).toMatch(/^REFUTED (row|signatures)$/);
    expect(compare(damaged(['statement', honest.row], 16))).not.toContain('VERIFIED');
  });

  test('answers of a machine, except for checks that have to run a step', async () => {
    const program = await buildMachine('programs/templates/machine/source');
    const { honest, forged, beyond } = answerScene(program);
    const { signal } = new AbortController();
    const parts = { trust: devTrust, executor: threadExecutor(), signal };
    const agree = async (files: Record<string, Uint8Array>, theirs: string, ours: object) => {
      const cases = Object.entries(files);
      for (const [at, verdict] of checked(cases, 'dev', folder).entries()) {
        const [name, bytes] = cases[at]!;
        expect(verdict, name).toBe(theirs);
        expect(await verify(bytes, parts), name).toMatchObject(ours);
      }
    };
    for (const [check, files] of Object.entries(forged))
      await agree(files, `REFUTED ${check}`, { verdict: 'refuted' });
    await agree(beyond, 'CANNOT TELL', { verdict: 'refuted' });
    await agree(honest, 'CANNOT TELL', { verdict: 'verified', proved: { answer: 7 } });
    const told = (...words: readonly string[]): string =>
      spawnSync('python3', [checker, join(folder, '0'), ...words], { encoding: 'utf8' }).stdout;
    expect(told('--trust', 'dev')).toMatch(
      /^(\w+ +ok .*\n){5}entries +ok +'count' is '7'\nstep +unknown +no program is run.*\nCANNOT TELL\n$/,
    );
    expect(told()).not.toContain("'count'");
  });

  test('the conservation rules, for updates that break none or several of them', () => {
    const [copy, made] = [join(folder, 'vectors'), machineVectors(furtherCases(400))];
    const codes = made.conservation!.cases.map(({ gives }) =>
      typeof gives === 'string' ? gives : '',
    );
    expect(new Set(codes).size).toBe(8);
    cpSync(vectors, copy, { recursive: true });
    writeFileSync(join(copy, 'machine.json'), JSON.stringify(made));
    const { stdout } = spawnSync('python3', [checker, '--vectors', copy], { encoding: 'utf8' });
    expect(stdout).toMatch(/^(\d+) of \1 vectors are met\n$/);
  });

  test('lies that a quorum signed', () => {
    const quiet = scene({ seats: 7, network: firstRules });
    const disturbed = scene({ seats: 7, network: firstRules, roles: { 1: 'lie', 3: 'silent' } });
    const honest: Case[] = [quiet, disturbed].map(({ bytes }, at) => [`honest ${at}`, bytes]);
    expect(compare(honest)).toEqual(['VERIFIED', 'VERIFIED']);
    const forged = (made: typeof quiet, told: ReturnType<typeof lies>): Case[] =>
      told.map(([name, forgery]) => [
        name,
        receiptCodec.encode(forge(made.world, parseReceipt(made.bytes), forgery)),
      ]);
    const cases = [...forged(quiet, lies(quiet)), ...forged(disturbed, lateLies(disturbed))];
    for (const verdict of compare(cases)) expect(verdict).toMatch(/^REFUTED /);
  });

  test('spec/vectors, and check.py names a changed vector', () => {
    const run = (...words: readonly string[]) =>
      spawnSync('python3', [checker, '--vectors', ...words], { encoding: 'utf8' });
    const { status, stdout } = run();
    expect(stdout).toMatch(/^(\d+) of \1 vectors are met\n$/);
    expect(status).toBe(0);
    const names = [
      'types',
      'crypto',
      'merkle',
      'sampling',
      'algebra',
      'receipt',
      'table',
      'trie',
      'time',
      'orders',
      'scans',
      'machine',
      'stages',
      'attestations',
    ];
    for (const name of names) {
      const text = readFileSync(join(vectors, `${name}.json`), 'utf8');
      // The last digest in a file is part of the output of its last function.
      const at = text.search(/[0-9a-f]"[^0-9a-f"]*$/);
      const other = text[at] === '0' ? '1' : '0';
      writeFileSync(join(folder, `${name}.json`), text.slice(0, at) + other + text.slice(at + 1));
    }
    const groups = readFileSync(join(vectors, 'groups.json'), 'utf8');
    writeFileSync(join(folder, 'groups.json'), groups.replace('createdMs\\":5', 'createdMs\\":6'));
    const certificates = readFileSync(join(vectors, 'certificates.json'), 'utf8');
    writeFileSync(join(folder, 'certificates.json'), certificates.replace('unproven', 'agreed'));
    const spoiled = run(folder);
    expect(spoiled.status).toBe(1);
    for (const name of [...names, 'groups', 'certificates'])
      expect(spoiled.stdout).toMatch(new RegExp(`^${name}`, 'm'));
  });
});
