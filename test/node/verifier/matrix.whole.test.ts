// Goal: the verifier treats every kind of file alike. It applies the policy, states the assumptions,
// shows the warnings of all parts, rejects duplicated or unused parts, and compares or flags every
// dependency.
// Method: test each kind against these properties, using files from a released network whose seats
// changed once. Forgeries are signed with its well-known keys. The type of `matrix` requires a row for
// each kind.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { type VerifyOptions, type VerifyReport, verify } from '../../../node/client/index.ts';
import {
  readSavedVersions,
  savedLayout,
  saveVersions,
} from '../../../node/verifier/tables/input.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { voteMessage } from '../../../protocol/consensus/message.ts';
import { genesisCodec, seatSetHash } from '../../../protocol/ledger/genesis.ts';
import { headerHash } from '../../../protocol/ledger/header.ts';
import { tableHeadCodec } from '../../../protocol/ledger/tables/store.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import { encodeBundle, readBundle } from '../../../protocol/receipt/job/bundle.ts';
import { stagedCodec } from '../../../protocol/receipt/job/staged.ts';
import {
  type AnswerProof,
  answerProofCodec,
} from '../../../protocol/receipt/state/answer-proof.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { auditTableProof, entryOf } from '../../../protocol/receipt/table/audit.ts';
import { issueTableHistory } from '../../../protocol/receipt/table/history-proof.ts';
import { tableProofCodec, tableProofMagic } from '../../../protocol/receipt/table/proof.ts';
import { rowsProofCodec } from '../../../protocol/receipt/table/rows-proof.ts';
import {
  claimMessage,
  deriveClaim,
  statementFileCodec,
  statementMagic,
} from '../../../protocol/receipt/table/statement.ts';
import { devSeatKeys } from '../../../protocol/receipt/trust/dev-keys.ts';
import { devTrust, parseTrust } from '../../../protocol/receipt/trust/trust.ts';
import { unpackRelease } from '../../fixtures/release-0.2-second/unpack.ts';
import { newPlace, packageRoot } from '../../support/cli/anwansi-process.ts';
import { devWorld } from '../../support/ledger/world.ts';
import { plannedQuery, runPlanned, stagedReceipt } from '../../support/receipt/staged-scene.ts';
import { releasedBank } from '../../support/tables/released-bank.ts';

const { directory, remove } = newPlace();
afterAll(remove);
unpackRelease(directory);

const read = (name: string): Uint8Array => new Uint8Array(readFileSync(join(directory, name)));
const copy = (name: string, as = name) => ({ name: as, data: read(name) });
const text = (name: string, content: string) => ({ name, data: utf8(content) });
const example = (name: string) =>
  readFileSync(join(packageRoot, `programs/jobs/${name}/${name}.wasm`));
/** This trust file knows that a seat has left, so files signed by the original seats get a warning. */
const renewed = parseTrust(readFileSync(join(directory, 'renewed.json'), 'utf8'));
const formerKeys = 'It rests on keys that may have nothing at stake';

/** Re-signs the same entry with the genesis seats' keys, which can still sign for their own epochs. */
function byFormerKeys(bytes: Uint8Array, epoch = 0): Uint8Array {
  const proof = stateProofCodec.decode(bytes);
  const { seats } = genesisCodec.decode(proof.genesis);
  const final = { ...proof.final, epoch, seatSetHash: seatSetHash(0, seats) };
  const subject = { kind: 'final', epoch, view: final.view, block: headerHash(final) } as const;
  const votes = [0, 1, 2, 3].map((seat) => ({
    seat,
    signature: devSeatKeys(seat).sign(voteMessage(renewed.network, subject, seat)),
  }));
  const { handovers: _, ...rest } = proof;
  return stateProofCodec.encode({ ...rest, final, votes });
}

function tableByFormerKeys(bytes: Uint8Array): Uint8Array {
  const file = tableProofCodec.decode(bytes);
  return tableProofCodec.encode({ ...file, state: byFormerKeys(file.state) });
}

function versionsIn(name: string) {
  return readSavedVersions(read(name))!.map(({ proof, list }) => {
    const { proved } = auditTableProof(proof, devTrust);
    const { root } = entryOf(proved!);
    return { proof, ...savedLayout(root, list)! };
  });
}

const [bank, frozen] = versionsIn('tables.receipt.table');
const { segments } = readBundle(read('orders.receipts')).value!;
const answer = answerProofCodec.decode(read('answer.proof'));
const withProofs = (proofs: AnswerProof['proofs']) =>
  answerProofCodec.encode({ ...answer, proofs });

type Request = readonly [file: Uint8Array, options?: VerifyOptions];

type Row = {
  readonly honest: Request;
  /** Whether a policy with a loss of 1e-15 rejects it. A state proof is not about a sampled job. */
  readonly hasLoss: boolean;
  /** The same file, with one part signed by former keys. */
  readonly former: Request;
  /** Null only if the format of this kind has a single part. */
  readonly duplicated: Request | null;
  /** Null if the format cannot hold an unused part. */
  readonly unused: Request | null;
  /** The roles that are marked as not compared when no copy is given. */
  readonly open: readonly string[];
  /** Copies that match all dependencies, and a wrong copy per option. Null if no copies can be given. */
  readonly copies: {
    readonly right: VerifyOptions;
    readonly wrong: readonly VerifyOptions[];
  } | null;
};

const onePart = { hasLoss: true, duplicated: null, unused: null };
const alone = (name: string): Pick<Row, 'honest' | 'former'> => ({
  honest: [read(name)],
  former: [read(name)],
});
const bankProgram = await releasedBank();
const otherProgram = { program: example('primes') };
const rows = [copy('bank.jsonl'), copy('frozen.jsonl')];
const withSideFile = (name: string, ...versions: ReturnType<typeof versionsIn>): Request => [
  read(name),
  { table: saveVersions(versions), rows: name === 'tables.receipt' ? rows : [] },
];
const bankByFormerKeys = { ...bank!, proof: tableByFormerKeys(bank!.proof) };
const logs = ['a.log', 'b.log'].map((name) => copy(`logs/${name}`, name));

/** The released files have no staged receipt, so the original seats of their network sign one. */
async function stagedJoin(): Promise<Uint8Array> {
  const files = ['sales.csv', 'places.csv'].map((name) => [
    name,
    new TextDecoder().decode(read(name)),
  ]);
  const query = "select city, total from 'sales.csv' join 'places.csv' using (zip)";
  const plan = await plannedQuery(query, Object.fromEntries(files));
  const genesis = genesisCodec.decode(stateProofCodec.decode(read('seat.proof')).genesis);
  const world = devWorld(genesis.seats.length, genesis.version, genesis);
  return stagedReceipt(plan.claim, runPlanned(plan), { world, job: { fee: 10n ** 6n } });
}

const staged = await stagedJoin();
const stagedContent = stagedCodec.decode(staged);
const joinedFiles = [copy('sales.csv'), copy('places.csv')];

function historyWith(...receipts: readonly string[]): Request {
  const stateOf = (name: string): Uint8Array => tableProofCodec.decode(read(name)).state;
  const head = stateOf('row.proof');
  const { version: since, program } = tableHeadCodec.decode(stateProofCodec.decode(head).value!);
  return [issueTableHistory({ since, programs: [program!], head, records: receipts.map(stateOf) })];
}

/** The released proof of a row as a proof of rows, whose `later` is the same head. */
function asRowsProof(later: (state: Uint8Array) => Uint8Array): Request {
  const { state, about } = tableProofCodec.decode(read('row.proof'));
  const { version, pages } = tableHeadCodec.decode(stateProofCodec.decode(state).value!);
  const { kind: _, key, ...page } = about as Extract<typeof about, { kind: 'row' }>;
  const fields = { state, later: later(state), tableVersion: version, pageCount: pages };
  return [
    rowsProofCodec.encode({
      magic: tableProofMagic,
      version: 3,
      ...fields,
      keys: [key],
      pages: [page],
    }),
  ];
}

/** The genesis seats sign the released row, under a header of theirs. The trust file knows that one has left. */
function statementOfRow(): Request {
  const { state, about } = tableProofCodec.decode(read('row.proof'));
  const { version, genesis, final, votes, key, value } = stateProofCodec.decode(
    byFormerKeys(state),
  );
  const head = tableHeadCodec.decode(value!);
  const { kind: _, key: row, ...page } = about as Extract<typeof about, { kind: 'row' }>;
  const asked = {
    format: 1,
    seed: renewed.network,
    pageCount: head.pages,
    page,
    key: row,
  } as const;
  const { claim: derived, leaves } = deriveClaim(head.version, asked, [{ ...final, key, value }])
    .value!;
  const claim = { ...derived, seatSet: final.seatSetHash, root: listRoot(leaves) };
  const signatures = votes.map(({ seat }) => ({
    seat,
    signature: devSeatKeys(seat).sign(claimMessage(renewed.network, claim)),
  }));
  const seats = { version, genesis, final, votes };
  return [
    statementFileCodec.encode({
      magic: statementMagic,
      version: 1,
      seats,
      claim,
      signatures,
      leaf: leaves[0]!,
      index: 0,
      path: [],
    }),
  ];
}

const matrix: Record<Exclude<VerifyReport['kind'], 'unknown'>, Record<string, Row>> = {
  receipt: {
    program: {
      ...onePart,
      ...alone('early.receipt'),
      open: ['input'],
      copies: {
        right: { input: read('hamlet.txt'), program: example('wordcount') },
        wrong: [{ input: read('header.txt') }, otherProgram],
      },
    },
    join: {
      ...onePart,
      ...alone('join.receipt'),
      open: ['table', 'input', 'columns'],
      copies: {
        right: { input: [copy('sales.csv'), copy('places.csv')] },
        wrong: [
          { input: [copy('sales.csv'), text('places.csv', 'zip,city\na,Tema\nb,Kumasi\n')] },
          { input: [text('sales.csv', 'zip,total\na,2\n'), copy('places.csv')] },
        ],
      },
    },
    command: {
      ...onePart,
      ...alone('exec.receipt'),
      open: ['program', 'file', 'input'],
      copies: {
        right: { input: read('hamlet.txt'), program: read('cat.wasm'), file: copy('header.txt') },
        wrong: [
          { input: read('header.txt') },
          otherProgram,
          { file: copy('hamlet.txt', 'header.txt') },
        ],
      },
    },
    'query over tables': {
      hasLoss: true,
      honest: withSideFile('tables.receipt', bank!, frozen!),
      former: withSideFile('tables.receipt', bankByFormerKeys, frozen!),
      duplicated: withSideFile('tables.receipt', bank!, frozen!, bank!),
      unused: [
        read('join.receipt'),
        { table: saveVersions([frozen!]), input: [copy('sales.csv'), copy('places.csv')] },
      ],
      open: [],
      copies: null,
    },
    'program over a table': {
      hasLoss: true,
      honest: withSideFile('pages.receipt', bank!),
      former: withSideFile('pages.receipt', bankByFormerKeys),
      duplicated: withSideFile('pages.receipt', bank!, bank!),
      unused: withSideFile('pages.receipt', bank!, frozen!),
      open: [],
      copies: null,
    },
  },
  bundle: {
    query: {
      // Its first job ran before the seats changed, and its last one after.
      ...alone('orders.receipts'),
      hasLoss: true,
      duplicated: [encodeBundle([...segments, segments[1]!])],
      unused: null,
      open: ['input', 'columns'],
      copies: {
        right: { input: [copy('orders/1.csv'), copy('orders/2.csv')] },
        wrong: [{ input: text('orders', 'city,total\nAccra,11\n') }],
      },
    },
  },
  staged: {
    join: {
      hasLoss: true,
      honest: [staged],
      former: [staged],
      duplicated: [
        stagedCodec.encode({
          ...stagedContent,
          stages: stagedContent.stages.map((jobs) => [...jobs, ...jobs]),
        }),
      ],
      unused: [staged, { table: saveVersions([frozen!]), input: joinedFiles }],
      open: ['table', 'table'],
      copies: {
        right: { input: joinedFiles },
        wrong: [
          { input: joinedFiles.with(0, text('sales.csv', 'zip,total\na,2\n')) },
          { input: joinedFiles.with(1, text('places.csv', 'zip,city\na,Tema\n')) },
        ],
      },
    },
  },
  chain: {
    commands: {
      hasLoss: true,
      honest: [read('outputs.receipt'), { next: read('next.receipt') }],
      former: [read('outputs.receipt'), { next: read('next.receipt') }],
      // Its outputs equal its input, so every link holds.
      duplicated: [read('outputs.receipt'), { next: [read('next.receipt'), read('next.receipt')] }],
      unused: null,
      open: ['program', 'file', 'input', 'program'],
      copies: null,
    },
  },
  'state-proof': {
    seat: {
      ...onePart,
      hasLoss: false,
      honest: [read('seat.proof')],
      former: [byFormerKeys(read('seat.proof'))],
      open: [],
      copies: null,
    },
    'entry of a machine': {
      ...onePart,
      hasLoss: false,
      honest: [read('value.proof')],
      former: [byFormerKeys(read('value.proof'))],
      open: ['writer'],
      copies: null,
    },
  },
  'table-proof': {
    row: {
      ...onePart,
      honest: [read('row.proof')],
      former: [tableByFormerKeys(read('row.proof'))],
      open: ['program'],
      copies: { right: { program: bankProgram }, wrong: [otherProgram] },
    },
    transition: {
      ...onePart,
      ...alone('transition.receipt'),
      open: ['program', 'batch'],
      copies: {
        right: { program: bankProgram, input: read('day.jsonl') },
        wrong: [otherProgram, { input: utf8('{"key":"a","message":1}\n') }],
      },
    },
  },
  'table-rows': {
    row: {
      ...onePart,
      honest: asRowsProof((state) => state),
      former: asRowsProof(byFormerKeys),
      open: ['program'],
      copies: { right: { program: bankProgram }, wrong: [otherProgram] },
    },
  },
  statement: {
    row: {
      ...onePart,
      honest: statementOfRow(),
      former: statementOfRow(),
      open: ['program'],
      copies: { right: { program: bankProgram }, wrong: [otherProgram] },
    },
  },
  'table-history': {
    bank: {
      ...onePart,
      honest: historyWith(),
      former: historyWith('transition.receipt'),
      duplicated: historyWith('transition.receipt', 'transition.receipt'),
      open: ['program'],
      copies: { right: { program: bankProgram }, wrong: [otherProgram] },
    },
  },
  'answer-proof': {
    counter: {
      hasLoss: true,
      honest: [read('answer.proof')],
      former: [withProofs(answer.proofs.with(0, byFormerKeys(answer.proofs[0]!)))],
      duplicated: [withProofs(answer.proofs.toSpliced(1, 0, answer.proofs[1]!))],
      unused: [withProofs(answer.proofs.toSpliced(1, 0, unusedProof()))],
      open: ['program'],
      copies: { right: { program: read('counter/counter.wasm') }, wrong: [otherProgram] },
    },
  },
};

/** A valid proof of another key at the height of the answer. */
function unusedProof(): Uint8Array {
  const other = stateProofCodec.decode(read('no-value.proof'));
  const { final, votes, genesisProof } = stateProofCodec.decode(answer.proofs[0]!);
  const forged = { ...final, stateRoot: other.final.stateRoot };
  const subject = {
    kind: 'final',
    epoch: final.epoch,
    view: final.view,
    block: headerHash(forged),
  } as const;
  const signed = votes.map(({ seat }) => ({
    seat,
    signature: devSeatKeys(seat).sign(voteMessage(renewed.network, subject, seat)),
  }));
  return stateProofCodec.encode({ ...other, final: forged, votes: signed, genesisProof });
}

const report = ([file, options]: Request, more: VerifyOptions = {}): Promise<VerifyReport> =>
  verify(file, { trust: renewed, ...options, ...more });
const cases = Object.entries(matrix).flatMap(([kind, named]) =>
  Object.entries(named).map(([name, row]) => ({ kind, name, row })),
);

describe.each(cases)('$kind: $name', ({ kind, name, row }) => {
  // One message of the stored transition was refused.
  const verdict = name === 'transition' ? 'failure-proved' : 'verified';

  test('is verified, and lists its assumptions and what was not compared', async () => {
    const found = await report(row.honest);
    expect(found).toMatchObject({ kind, verdict, isDevelopment: true });
    expect(found.display.warnings[0]).toContain('development network');
    expect(found.assumptions.join(' ')).toMatch(/\bif\b.*\b(lie|collude)\b/i);
    const open = found.dependencies.filter(({ status }) => status === 'not-compared');
    expect(open.map(({ role }) => role)).toEqual(row.open);
    const marked = found.facts.filter(
      (fact) => fact.doubtful && fact.text.includes('not compared'),
    );
    expect(marked.map(({ name }) => name)).toEqual(row.open);
  });

  test('has an age that a reader can limit', async () => {
    const signedMs = (await report(row.honest)).history!.final.timeMs;
    const clock = vi.spyOn(Date, 'now').mockReturnValue(signedMs + 86_400_000);
    onTestFinished(() => clock.mockRestore());
    expect((await report(row.honest, { maxAgeMs: 86_400_000 / 2 })).code).toBe('AUDIT_TOO_OLD');
    expect((await report(row.honest, { maxAgeMs: 2 * 86_400_000 })).code).toBeNull();
  });

  test("shows no result unless it meets the reader's policy", async () => {
    const strict = await report(row.honest, {
      trust: { ...renewed, policy: { ...renewed.policy, loss: '1e-15' } },
    });
    if (row.hasLoss)
      expect(strict).toMatchObject({
        verdict: 'cannot-tell',
        code: 'AUDIT_POLICY',
        result: null,
        proved: null,
      });
    else expect(strict.verdict).toBe(verdict);
    const recent = await report(row.honest, {
      trust: { ...renewed, policy: { ...renewed.policy, recent: true } },
    });
    expect(recent).toMatchObject({
      code: 'AUDIT_TRUST_STALE',
      result: null,
      proved: null,
      history: null,
    });
  });

  test('names its validators only if it is verified', async () => {
    const names = renewed.seats.map(({ publicKey }, seat) => ({
      key: Buffer.from(publicKey).toString('hex'),
      name: `Firm ${seat}`,
      url: '',
    }));
    const trust = { ...renewed, names };
    const found = await report(row.former, { trust });
    expect(found.facts.at(-1)!.text).toMatch(/^(Computed|Signed) .*"Firm \d".* validators$/);
    expect(JSON.parse(JSON.stringify(found)).validators).toEqual(found.validators);
    const policy = { ...trust.policy, recent: true };
    expect((await report(row.former, { trust: { ...trust, policy } })).validators).toBeNull();
  });

  test('warns if former keys signed any part', async () => {
    const found = await report(row.former);
    expect(found.verdict).toBe(verdict);
    expect(found.warnings.join('\n')).toContain(formerKeys);
    expect(JSON.parse(JSON.stringify(found)).certainty.join('\n')).toContain(formerKeys);
    expect(found.signers!.lastEpoch).toBe(1);
  });

  if (row.duplicated !== null)
    test('is refuted if a part is duplicated', async () => {
      const found = await report(row.duplicated!);
      expect(found).toMatchObject({
        verdict: 'refuted',
        code: 'AUDIT_DUPLICATE_PART',
        result: null,
      });
    });

  if (row.unused !== null)
    test('is not verified if it has an unused part', async () => {
      const found = await report(row.unused!);
      expect(found).toMatchObject({ verdict: 'cannot-tell', result: null, proved: null });
      expect(found.findings.map(({ code }) => code)).toContain('AUDIT_UNUSED_PART');
    });

  if (row.copies !== null)
    test('blames exactly the copy that differs', async () => {
      const { right, wrong } = row.copies!;
      const found = await report(row.honest, right);
      expect(found.verdict).toBe(verdict);
      expect(
        found.dependencies.filter(({ status }) => !['same', 'released'].includes(status)),
      ).toEqual([]);
      for (const other of wrong) {
        const refused = await report(row.honest, { ...right, ...other });
        expect(refused).toMatchObject({ verdict: 'cannot-tell', result: null, proved: null });
        expect(refused.facts.filter((fact) => fact.text.includes('NOT the same'))).toHaveLength(1);
      }
    });
});

describe('single cases', () => {
  const joined = (...input: { name: string; data: Uint8Array }[]) =>
    report([read('join.receipt'), { input }]);
  const statuses = ({ dependencies }: VerifyReport) =>
    Object.fromEntries(dependencies.map(({ role, status }) => [role, status]));

  test('files signed by the current seats get no warning about former keys', async () => {
    for (const request of [
      matrix.receipt['query over tables']!.honest,
      [read('answer.proof')] as const,
    ])
      expect((await report(request)).warnings.join()).not.toContain(formerKeys);
  });

  test('a matching input is never reported as different, and a missing one is named', async () => {
    for (const [given, missing] of [
      ['sales.csv', 'places.csv'],
      ['places.csv', 'sales.csv'],
    ] as const)
      for (const name of [given, 'renamed.csv']) {
        const found = await joined(copy(given, name));
        expect(found).toMatchObject({
          code: 'AUDIT_INPUT_NEEDED',
          reason: expect.stringContaining(missing),
        });
        expect(JSON.stringify(found.facts)).not.toContain('NOT the same');
        expect(JSON.stringify(found.facts)).toContain(`the same as ${name}`);
      }
    const extra = await joined(copy('sales.csv'), copy('places.csv'), copy('readings.csv'));
    expect(extra).toMatchObject({
      code: 'AUDIT_OTHER_INPUT',
      reason: expect.stringContaining('readings.csv'),
    });
    expect(statuses(extra)).toMatchObject({ input: 'same', table: 'same' });
    for (const request of [
      [read('outputs.receipt'), { input: logs[0]! }],
      [read('outputs.receipt'), { input: logs.toReversed() }],
      [read('orders.receipts'), { input: copy('orders/1.csv') }],
    ] as const)
      expect(statuses(await report(request)).input).toBe('unmatched');
  });

  test('missing table rows and a missing large program are requested by name', async () => {
    const table = read('tables.receipt.table');
    const needy = await report([read('tables.receipt'), { table, rows: rows[0]! }]);
    expect(needy).toMatchObject({
      code: 'TABLE_ROWS_NEEDED',
      reason: expect.stringContaining('"frozen"'),
    });
    expect(statuses(needy)).toMatchObject({ input: 'same', table: 'needed' });
    expect(statuses(await report([read('large.receipt')]))).toEqual({ program: 'needed' });
  });

  test('a table export is not reported as different, and the side file is requested', async () => {
    for (const name of ['pages.receipt', 'tables.receipt']) {
      const { facts, reason } = await report([read(name), { input: rows[0]! }]);
      expect(reason).toContain('RECEIPT.table');
      expect(facts.find((fact) => fact.name === 'input')!.text).toMatch(
        /^not confirmed.*RECEIPT\.table/,
      );
    }
  });

  test('files cannot pass for the outputs of a job without a result', async () => {
    expect(await report([read('failed.receipt')])).toMatchObject({
      verdict: 'failure-proved',
      hasFailed: true,
    });
    expect((await report([read('failed.receipt'), { output: logs }])).code).toBe(
      'AUDIT_OTHER_OUTPUT',
    );
    const copied = ['a.log', 'b.log'].map((name) => copy(`copied/${name}`, name));
    expect((await report([read('outputs.receipt'), { output: copied }])).verdict).toBe('verified');
    expect((await report([read('outputs.receipt'), { output: logs }])).code).toBe(
      'AUDIT_OTHER_OUTPUT',
    );
  });

  test('a changed byte gives a verdict, never an error', async () => {
    const options = { input: read('hamlet.txt'), file: copy('header.txt') };
    const bytes = read('exec.receipt');
    // A change at the first offset can make the parser for linked files throw.
    for (const at of [5_866, ...Array.from({ length: 60 }, (_, step) => 5_700 + 7 * step)]) {
      const changed = bytes.with(at, bytes[at] === 78 ? 79 : 78);
      expect((await report([changed, options])).verdict, `${at}`).not.toBe('verified');
    }
  });

  test('column names are shown, since the root does not cover them', async () => {
    const { facts } = await report([read('join.receipt')]);
    expect(facts.find(({ name }) => name === 'columns')!.text).toBe('zip, total; not compared');
    const renamed = utf8(
      new TextDecoder().decode(read('sales.csv')).replace('zip,total', 'zip,TOTAL'),
    );
    const found = await joined({ name: 'sales.csv', data: renamed }, copy('places.csv'));
    expect(found.verdict).toBe('cannot-tell');
    expect(statuses(found)).toMatchObject({ columns: 'different', table: 'same' });
  });

  test('a linked file cannot pass for the input of the same name', async () => {
    const options = { program: read('cat.wasm'), input: copy('hamlet.txt', 'header.txt') };
    const found = await report([read('exec.receipt'), options]);
    expect(found).toMatchObject({ verdict: 'cannot-tell', code: 'AUDIT_OTHER_FILE' });
    expect(
      (await report([read('exec.receipt'), options], { file: copy('header.txt') })).verdict,
    ).toBe('verified');
    expect((await report([read('early.receipt'), { file: copy('header.txt') }])).code).toBe(
      'AUDIT_OTHER_FILE',
    );
  });

  test('an entry in an answer proof must be from an epoch between the first and the last', async () => {
    const found = await report([
      withProofs(answer.proofs.with(1, byFormerKeys(answer.proofs[1]!))),
    ]);
    expect(found).toMatchObject({ verdict: 'refuted', code: 'ANSWER_PROOF_WRONG' });
  });

  test('parts that disagree on seat changes are refuted, even with the genesis trust file', async () => {
    const late = byFormerKeys(
      answer.proofs[0]!,
      stateProofCodec.decode(answer.proofs[0]!).final.epoch,
    );
    const found = await report([withProofs(answer.proofs.with(0, late))], {
      trust: read('trust.json'),
    });
    expect(found).toMatchObject({ verdict: 'refuted', code: 'AUDIT_OTHER_SUCCESSION' });
  });

  test("a table's bound starts at its creation", async () => {
    expect((await report([read('row.proof')])).assumptions[0]).toMatch(
      /since the table was created at height \d+/,
    );
  });

  test('accepts trust as a string, bytes, JSON, a parsed file or dev, and requires one', async () => {
    const file = readFileSync(join(directory, 'trust.json'), 'utf8');
    for (const trust of [file, utf8(file), JSON.parse(file), parseTrust(file), 'dev']) {
      const { verdict, result } = await verify(new Blob([read('job.receipt') as never]), { trust });
      expect([verdict, new TextDecoder().decode(result!)]).toEqual(['verified', '9592']);
    }
    expect(await verify(read('job.receipt'))).toMatchObject({
      code: 'AUDIT_NO_TRUST',
      result: null,
    });
    await expect(verify(read('job.receipt'), { trust: 'trust.json' })).rejects.toMatchObject({
      code: 'TRUST_MALFORMED',
      message: expect.stringContaining('not its path'),
    });
  });

  test('a copy that would be ignored is a usage error, and an unknown file gets a verdict', async () => {
    for (const [file, options] of [
      ['seat.proof', { input: read('hamlet.txt') }],
      ['row.proof', { input: read('day.jsonl') }],
      ['early.receipt', { inputs: read('hamlet.txt') }],
      ['early.receipt', { input: 'hamlet.txt' }],
      ['early.receipt', { input: [] }],
      ['early.receipt', { next: read('seat.proof') }],
    ] as const)
      await expect(report([read(file), options as never]), file).rejects.toMatchObject({
        code: 'USAGE',
      });
    expect(await report([read('hamlet.txt')])).toMatchObject({
      kind: 'unknown',
      verdict: 'cannot-tell',
    });
  });
});
