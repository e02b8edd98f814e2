// Goal: the rules that are common to all kinds of files hold, whatever the reader of a kind reports.
// Method: start with evidence that is verified, and add one fault at a time.
import { describe, expect, test } from 'vitest';
import type {
  CopyComparison,
  Dependency,
  ErrorBound,
  FileEvidence,
  KindFields,
  ReportFinding,
  SignedPiece,
} from '../../../node/verifier/evidence.ts';
import { conclude, remainingWarnings } from '../../../node/verifier/report.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { ratio } from '../../../protocol/ratio.ts';
import { developmentSentence, type Signers } from '../../../protocol/receipt/signers.ts';
import { checkpointOf, devPolicy, type Policy } from '../../../protocol/receipt/trust/trust.ts';
import { acts, changing, nextEpoch, order, rekey } from '../../support/ledger/changing-world.ts';
import type { LedgerWorld } from '../../support/ledger/world.ts';
import { scene } from '../../support/receipt/scene.ts';
import { proofOf } from '../../support/receipt/state-proof-scene.ts';

const signers: Signers = {
  isDevelopment: false,
  seats: 4,
  joined: 0,
  left: 0,
  lastEpoch: null,
  mayHaveLeft: false,
  takeover: null,
};

function partOf(name: string, world: LedgerWorld): SignedPiece {
  world.block();
  return { name, id: name, isUsed: true, signers, history: proofOf(world, stateKeys.epoch()) };
}

/** The world two epochs after seat 1 asked for other keys. */
function rekeyed(key: number, world = changing()): LedgerWorld {
  order(world, acts(world, 1, rekey(world, 1, key)));
  nextEpoch(world, 4_000);
  nextEpoch(world, 4_000);
  return world;
}

const world = changing();
const trust = checkpointOf(world.genesis, devPolicy);
const early = partOf('early', world);
const late = partOf('late', rekeyed(8, world));
const assurance = scene({ seats: 4 }).audit().assurance!;
const asked = { name: 'query', text: 'select 1' };
const proved = { name: 'entry', text: '42' };
const result = utf8('42');

type Evidence = FileEvidence<KindFields>;
const honest: Evidence = {
  fields: { kind: 'receipt', proved: { value: 42 } },
  title: 'claimed',
  findings: [{ check: 'finality', status: 'ok', code: null, because: 'a quorum signed it' }],
  parts: [early, late],
  bounds: [{ kind: 'job', assurance }],
  question: [asked],
  outcome: {
    title: 'proved',
    summary: 'It is 42.',
    facts: [proved],
    result,
    warnings: ['Beware.'],
  },
  notes: ['A note.'],
};
const report = (changes: Partial<Evidence>, policy: Partial<Policy> = {}) =>
  conclude({ ...honest, ...changes }, { ...trust, policy: { ...devPolicy, ...policy } });
const finding = (status: ReportFinding['status'], code: string): ReportFinding => ({
  check: 'lane',
  status,
  code,
  because: `because of ${code}`,
});
const withheld = {
  proved: null,
  title: 'claimed',
  summary: null,
  hasFailed: false,
  result: null,
  assumptions: [],
  warnings: [],
  display: { assumptions: [], warnings: [] },
  validators: null,
  history: null,
};

test('a proved failure has its own verdict, unless a check fails', () => {
  const outcome = { ...honest.outcome!, failure: 'the job failed' };
  expect(report({ outcome })).toMatchObject({
    verdict: 'failure-proved',
    code: null,
    hasFailed: true,
    failureText: 'the job failed',
    proved: { value: 42 },
  });
  const findings = [finding('failed', 'AUDIT_DRAW')];
  expect(report({ outcome, findings })).toMatchObject({ ...withheld, verdict: 'refuted' });
});

test('a caution that contradicts the result withholds it', () => {
  const warnings = ['Beware.', { contradiction: 'it depends on the cut' }];
  expect(report({ outcome: { ...honest.outcome!, warnings } })).toMatchObject({
    ...withheld,
    verdict: 'cannot-tell',
    code: 'AUDIT_CONTRADICTED',
    reason: 'it depends on the cut',
  });
});

test('a verified file shows what it proves, with its assumptions and warnings', () => {
  const assumptions = [expect.stringMatching(/\b(lie|colluded)\b/)];
  expect(report({})).toMatchObject({
    verdict: 'verified',
    code: null,
    reason: null,
    proved: { value: 42 },
    title: 'proved',
    summary: 'It is 42.',
    hasFailed: false,
    result,
    facts: [asked, proved],
    dependencies: [],
    assumptions,
    warnings: ['Beware.'],
    display: { assumptions, warnings: ['Beware.'] },
    isDevelopment: false,
    notes: ['A note.'],
    signers,
  });
});

test('an outcome that has only a summary adds nothing else', () => {
  const { notes: _, ...evidence } = honest;
  expect(conclude({ ...evidence, outcome: { summary: 'It is 42.' } }, trust)).toMatchObject({
    title: 'claimed',
    hasFailed: false,
    result: null,
    facts: [asked],
    warnings: [],
    notes: [],
  });
});

test.each<Partial<Evidence>>([{ outcome: null }, { parts: [] }, { bounds: [] }])(
  'evidence with %j cannot be verified',
  (lacking) => {
    expect(() => report(lacking)).toThrow('a verified file has an outcome');
  },
);

test.each(['unknown', 'skipped'] as const)('a check that is %s withholds the outcome', (status) => {
  expect(report({ findings: [...honest.findings, finding(status, 'OPEN')] })).toMatchObject({
    ...withheld,
    verdict: 'cannot-tell',
    code: 'OPEN',
    reason: 'because of OPEN',
    facts: [asked],
  });
});

test('a refuted file shows neither its question nor its outcome', () => {
  const found = report({
    findings: [finding('unknown', 'OPEN'), finding('failed', 'FALSE')],
    parts: [{ ...early, signers: { ...signers, isDevelopment: true } }],
    question: [asked, { role: 'input', description: '', status: 'not-compared' }],
  });
  expect(found).toMatchObject({
    ...withheld,
    verdict: 'refuted',
    code: 'FALSE',
    reason: 'because of FALSE',
    facts: [],
    dependencies: [],
    isDevelopment: false,
  });
});

describe('a dependency', () => {
  const objection = { code: 'OTHER', reason: 'it differs' };
  const different = { status: 'different', copy: 'a.csv', ...objection } as const;
  const input = (comparison: CopyComparison, role: Dependency['role'] = 'input'): Dependency => ({
    role,
    description: '3 items',
    give: 'input',
    ...comparison,
  });

  test.each<[CopyComparison, string]>([
    [different, 'NOT the same as a.csv'],
    [{ ...different, where: 'line 2' }, 'NOT the same as a.csv: line 2'],
    [{ ...different, status: 'unmatched' }, 'not confirmed by a.csv: it differs'],
    [{ status: 'needed', ...objection }, 'not compared: it differs'],
  ])('that does not match keeps the file from being verified (%#)', (comparison, words) => {
    const dependencies = [input({ status: 'released' }, 'engine'), input(comparison)];
    const found = report({ question: dependencies });
    expect(found).toMatchObject({
      ...withheld,
      ...objection,
      verdict: 'cannot-tell',
      dependencies,
    });
    expect(found.facts[1]).toEqual({
      name: 'input',
      text: `3 items; ${words}`,
      details: [],
      doubtful: true,
      ...(comparison.status === 'needed' && { give: 'input' }),
    });
  });

  test.each<[Dependency, string, object]>([
    [input({ status: 'same', copy: 'a' }), '3 items; the same as a (compared after parsing)', {}],
    [input({ status: 'same', copy: 'a', isRaw: true }), '3 items; the same as a', {}],
    [input({ status: 'same', copy: 'a' }, 'program'), '3 items; the same as a', {}],
    [input({ status: 'released' }, 'engine'), '3 items', {}],
    [input({ status: 'not-compared' }), '3 items; not compared', { doubtful: true, give: 'input' }],
    [
      { role: 'writer', description: '', status: 'not-compared' },
      'not compared',
      { doubtful: true },
    ],
  ])('without an objection is shown as compared or not (%#)', (dependency, text, more) => {
    const { verdict, facts } = report({ question: [dependency] });
    expect(verdict).toBe('verified');
    expect(facts[0]).toStrictEqual({
      name: dependency.role,
      text,
      details: [],
      doubtful: false,
      ...more,
    });
  });

  test('has one finding, which is named after its role', () => {
    const checks = (role: Dependency['role'], ...findings: ReportFinding[]) =>
      report({ question: [input(different, role)], findings: [...honest.findings, ...findings] })
        .findings.filter(({ code }) => code === 'OTHER')
        .map(({ check }) => check);
    expect(checks('program')).toEqual(['same-program']);
    expect(checks('file')).toEqual(['same-file']);
    expect(checks('table')).toEqual(['same-input']);
    expect(checks('table', finding('unknown', 'OTHER'))).toEqual(['lane']);
  });
});

describe('the parts of a file', () => {
  const fork = partOf('fork', rekeyed(9));

  test.each<[string, string, SignedPiece[]]>([
    ['refuted', 'AUDIT_DUPLICATE_PART', [early, late, early]],
    ['refuted', 'AUDIT_OTHER_SUCCESSION', [early, late, fork]],
    ['cannot-tell', 'AUDIT_UNUSED_PART', [early, { ...late, isUsed: false }]],
  ])('give %s for %s', (verdict, code, parts) => {
    expect(report({ parts })).toMatchObject({ ...withheld, verdict, code });
  });

  test('may have different seats if they are from different networks', () => {
    const stranger = partOf('stranger', rekeyed(9, changing(4, 5)));
    expect(report({ parts: [late, stranger] }).verdict).toBe('verified');
  });

  test('give the history of the first one in the latest epoch', () => {
    const later = partOf('later', world);
    for (const parts of [
      [early, late, later],
      [late, early],
    ])
      expect(report({ parts }).history).toBe(late.history);
  });

  test('each add their warnings to the whole', () => {
    const doubtful = { ...signers, isDevelopment: true, lastEpoch: 1 };
    const found = report({ parts: [{ ...early, signers: doubtful }, late] });
    const former = expect.stringContaining('epoch 1');
    expect(found).toMatchObject({
      isDevelopment: true,
      signers: doubtful,
      warnings: ['Beware.', former],
      display: { warnings: [developmentSentence, 'Beware.', expect.any(String)] },
    });
    expect(remainingWarnings(found)).toEqual(found.display.warnings.slice(1));
  });

  test('have no signers if there are none', () => {
    expect(report({ parts: [], findings: [finding('failed', 'FALSE')] }).signers).toBeNull();
  });

  test('name their validators only if the file is verified', () => {
    const names = [{ key: hex(world.genesis.seats[0]!.publicKey), name: 'Ama', url: '' }];
    const named = (findings: ReportFinding[]) =>
      conclude({ ...honest, parts: [early], findings }, { ...trust, names });
    expect(named([]).validators).toMatchObject({ role: 'signed', total: 4 });
    expect(named([]).facts.at(-1)!.text).toContain('"Ama"');
    expect(named([finding('unknown', 'OPEN')])).toMatchObject({ validators: null, facts: [asked] });
  });
});

describe("the reader's policy", () => {
  const loss = ratio(1n, 1_000n);
  const sampled = { ...assurance, loss, bound: loss };
  const terms = { subject: 'it', lossExponent: 3, adversary: 'max', rules: 4 } as const;
  const job: ErrorBound = { kind: 'job', assurance: sampled };

  test.each<[ErrorBound, string, string]>([
    [job, '1e-3', '9e-4'],
    [{ kind: 'stages', assurance: sampled }, '1e-3', '9e-4'],
    [{ kind: 'state', terms }, '1e-3', '9e-4'],
    [
      { kind: 'chain', steps: [sampled, assurance, sampled], hasOtherTables: false },
      '2e-3',
      '1.9e-3',
    ],
  ])('is compared with every kind of bound (%#)', (bound, limit, stricter) => {
    const bounds: ErrorBound[] = [{ kind: 'consensus' }, bound];
    const accepted = report({ bounds }, { loss: limit });
    expect(accepted.verdict).toBe('verified');
    expect(accepted.assumptions.join()).toContain(limit);
    expect(report({ bounds }, { loss: stricter })).toMatchObject({
      ...withheld,
      verdict: 'cannot-tell',
      code: 'AUDIT_POLICY',
    });
  });

  test('gives no second finding if the audit has reported it', () => {
    const { findings } = report({ bounds: [job] }, { loss: '1e-4' });
    expect(report({ bounds: [job], findings }, { loss: '1e-4' }).findings).toEqual(findings);
  });
});
