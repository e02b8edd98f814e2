// Goal: only whole, unsampled results without cautions get a statement, and its ids cover every choice.
// Method: derive statements from released files of every kind, and from receipts that differ in one choice.
import { expect, test } from 'vitest';
import { merkleTree } from '../../../../node/base/merkle-tree.ts';
import { itemLists } from '../../../../node/client/attest/item-lists.ts';
import { listWarnings, suggestedLifetime } from '../../../../node/client/attest/signers.ts';
import { openAttestation, verify } from '../../../../node/client/index.ts';
import { checkSubject } from '../../../../node/validator/attest/check.ts';
import { checkAttestable } from '../../../../node/verifier/attest/attestable.ts';
import { attestPolicy, deriveStatement } from '../../../../node/verifier/attest/statement.ts';
import {
  type AttestSubject,
  attestationCodec,
  attestationMagic,
  subjectCodec,
} from '../../../../protocol/attest/formats.ts';
import { statementJson } from '../../../../protocol/attest/messages.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { checkpointOf, devTrust } from '../../../../protocol/receipt/trust/trust.ts';
import { devWorld } from '../../../support/ledger/world.ts';
import { queryReceipt, type Submission } from '../../../support/receipt/query-scene.ts';
import {
  jobReceipts,
  plannedQuery,
  runPlanned,
  stagedReceipt,
} from '../../../support/receipt/staged-scene.ts';
import { everyKind } from '../../../support/released/every-kind.ts';
import { release02, release03 } from '../../../support/released/stored-files.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine('outputs', linesElsewhere('outputs', [[20, 23]]));

const terms = { abi: ['string', 'uint64:2'], fields: [], adversary: '1/5', items: [] } as const;

async function derive(proof: Uint8Array, changes: Partial<AttestSubject> = {}) {
  const report = await verify(proof, { trust: { ...devTrust, policy: attestPolicy } });
  return deriveStatement(report, { proof, ...terms, ...changes }, merkleTree);
}

const refusal = (...given: Parameters<typeof derive>) =>
  derive(...given).then(
    () => 'signed',
    (error) => error.code ?? error,
  );

const base = {
  form: 'job',
  query: 'select who, a from t where b > $least',
  tables: { t: 'who,a,b\nx,1,2\ny,3,4\n' },
  options: { dialect: 'duckdb', params: { least: 0 } },
} satisfies Submission;
const receipt = (changes: Partial<Submission> = {}) => queryReceipt({ ...base, ...changes });
const options = (changes: object) => ({ options: { ...base.options, ...changes } });
const honest = await receipt();
const { statement } = await derive(honest);
const plan = await plannedQuery(base.query, base.tables, () => 0, base.options);
const join = release03.read('join.receipt');
const joinItems = await itemLists(
  await release03.report(join, {
    input: ['sales.csv', 'places.csv'].map((name) => release03.copy(name)),
  }),
  {} as never,
);

test('the ids are frozen, because deployed contracts pin them', async () => {
  const derived = [
    await derive(await receipt({ version: 3 })),
    await derive(join, { items: joinItems }),
    await derive(release03.read('row.proof'), { fields: ['cents'] }),
  ];
  const ids = derived.map(({ statement }) => Object.values(statementJson(statement)).slice(0, 4));
  expect(ids).toMatchInlineSnapshot(`
    [
      [
        "0x6186e016e470f77d39ee6d3fce3645934dd4809fa29b72aff36d1fa0d9872075",
        "0x93d6818f933170a48f5d91926192ad862a27c9f36d10d393a4e74233263deeb0",
        "0xd250765560f73fe1fdc2aea3e180a8106bf21db79f1bd861b2ca624e65b010ed",
        "0xe408112b028167d676340b2927a4eb356cc07d897d86c87df47b42cd582d215d",
      ],
      [
        "0xd5f6821f13284193457b3f3f73167db258d58166ab88d8a80f8d1c2aaa29c3bc",
        "0x0000000000000000000000000000000000000000000000000000000000000000",
        "0x20d999756f06a96d399ff16268cf05cde7c66c02f8d8661a26f9561f526c06ea",
        "0xc5e0ef31b1398266cc54a126fe5b1fa809574cd573a82989642c36aedcd01375",
      ],
      [
        "0x73082c84ece16722a5a61383dfedcd395c7d57e85a7b01ff0fb53cccfe04d96b",
        "0x0000000000000000000000000000000000000000000000000000000000000000",
        "0xecc1f689ef0fb74a4382deb46454ec12a747a1c275971b0128a32cf548694bcb",
        "0xc5aa0b7a37dbcd17c6f9217478367812dca650313405192fe043c167b9cc3c7e",
      ],
    ]
  `);
});

test.each<[string, string, Partial<Submission>, Partial<AttestSubject>?]>([
  ['query', 'question', { query: base.query.replace('>', '>=') }],
  ['dialect', 'question', options({ dialect: 'sqlite' })],
  ['kind of a parameter', 'question', options({ params: { least: '0' } })],
  ['scale', 'question', {}, { abi: ['string', 'uint64:3'] }],
  ['adversary share', 'question', {}, { adversary: 'max' }],
  ['value of a parameter', 'params', options({ params: { least: 1 } })],
  ['content of a cell', 'data', { tables: { t: base.tables.t.replace('4', '5') } }],
  ['order of the column names', 'data', { tables: { t: base.tables.t.replace('a,b', 'b,a') } }],
  ['way of reading', 'data', options({ delimiter: ',' })],
])('the %s changes only %s', async (_, id, submission, changes) => {
  const other = statementJson((await derive(await receipt(submission), changes)).statement);
  const names = ['question', 'params', 'data'] as const;
  expect(names.filter((name) => other[name] !== statementJson(statement)[name])).toEqual([id]);
});

test('the SQL version changes the question', async () => {
  const question = async (version: 2 | 3) =>
    (await derive(await receipt({ query: 'select who, a from t', options: {}, version }))).statement
      .question;
  expect(await question(2)).not.toEqual(await question(3));
});

test('no other kind of verified file gets a statement', async () => {
  const others = Object.entries(everyKind).filter(
    ([kind]) => !['staged', 'table-proof', 'attestation'].includes(kind),
  );
  const files = [
    ...others.map(([, [{ read }, name]]) => read(name)),
    release02.read('exec.receipt'),
    ...jobReceipts(runPlanned(plan).at(-1)!, {}),
    await receipt({ edit: (text) => text.replace('$least', '$least + 9') }),
  ];
  // Validators do not even run their programs.
  for (const file of files) expect(() => checkAttestable(file)).toThrow('proves neither');
  for (const [at, file] of [...files, release03.read('transition.receipt')].entries())
    expect(await refusal(file), `file ${at}`).toBe('ATTEST_KIND');
});

test('a caution is named', async () => {
  const proof = await receipt({ query: 'select who, a / b from t', options: {} });
  await expect(derive(proof)).rejects.toMatchObject({
    code: 'ATTEST_CAUTION',
    message: expect.stringMatching(/divi/),
  });
});

test.each(['null', 'a - 2', 'a / 7', 'a * 1e16'])(
  'the cell %s is refused with its place',
  async (cell) => {
    const proof = await receipt({ query: base.query.replace(' a ', ` ${cell} as n `) });
    await expect(derive(proof)).rejects.toThrow('row 1, column n');
  },
);

test('a missing or misspelled field is answered with the fields of the row', async () => {
  for (const fields of [[], ['cent']])
    await expect(derive(release03.read('row.proof'), { fields })).rejects.toThrow(
      /the row has .*cents/,
    );
});

test('the listed items must be those that the stages read', async () => {
  for (const items of [[], joinItems.toReversed(), joinItems.map((list) => [...list, ...list])])
    expect(await refusal(join, { items })).toBe('ATTEST_ITEMS');
});

test('the ids are the same on a larger network, if enough validators agreed', async () => {
  const items = [plan.rows.get('t')!.map((item) => blobCid(item))];
  const on = (seats: number, adversary: '1/5' | 'max') =>
    stagedReceipt(plan.claim, runPlanned(plan), { world: devWorld(seats), job: { adversary } });
  const asked = { items, adversary: 'max' } as const;
  const { question, data, rows } = (await derive(on(4, 'max'), asked)).statement;
  expect((await derive(on(10, 'max'), asked)).statement).toMatchObject({ question, data, rows });
  expect(await refusal(on(10, '1/5'), asked)).toBe('ATTEST_SAMPLED');
  expect(await refusal(release03.read('row.proof'), { fields: ['cents'], adversary: 'max' })).toBe(
    'ATTEST_SAMPLED',
  );
});

test('a query is attested for the adversary quorum only if a quorum agreed on each stage', async () => {
  const items = [plan.rows.get('t')!.map((item) => blobCid(item))];
  const asked = { items, adversary: 'quorum' } as const;
  const on = (adversary: 'max' | 'quorum') =>
    stagedReceipt(plan.claim, runPlanned(plan), { world: devWorld(4, 6), job: { adversary } });
  expect(await refusal(on('max'), asked)).toBe('ATTEST_SAMPLED');
  const proof = on('quorum');
  const file = {
    magic: attestationMagic,
    subject: { ...terms, ...asked, proof },
    statement: (await derive(proof, asked)).statement,
    list,
    signatures: [],
  };
  const reports = [1, 2].map((version) =>
    verify(attestationCodec.encode({ ...file, version }), { trust: devTrust }),
  );
  expect((await Promise.all(reports)).map(({ code }) => code)).toEqual(['ATTEST_WRONG', null]);
});

test('a validator verifies the file against its own network and the job in the request', async () => {
  const asked = {
    subject: subjectCodec.encode({ ...terms, proof: honest }),
    job: statement.source,
    genesis: checkAttestable(honest),
  };
  const check = (changes: object) =>
    checkSubject({ ...asked, ...changes }, new AbortController().signal);
  expect(await check({})).toMatchObject({ statement });
  expect(await check({ job: statement.rows })).toMatchObject({ code: 'ATTEST_ACCOUNT' });
  expect(await check({ genesis: checkAttestable(join) })).toMatchObject({
    code: 'AUDIT_OTHER_NETWORK',
  });
});

const list = { epoch: 0, time: 0, signers: [new Uint8Array(20).fill(1)] };

test('the verifier refutes an attestation whose statement does not follow from its receipt', async () => {
  const trust = checkpointOf(checkAttestable(honest), attestPolicy);
  const file = (changes: object) =>
    attestationCodec.encode({
      magic: attestationMagic,
      version: 1,
      subject: { ...terms, proof: honest },
      statement: { ...statement, ...changes },
      list,
      signatures: [],
    });
  expect(await verify(file({}), { trust })).toMatchObject({
    verdict: 'verified',
    statement: statementJson(statement),
  });
  expect(await verify(file({}))).not.toHaveProperty('statement');
  for (const bytes of [file({ count: 3 }), file({ rows: statement.data }), file({}).slice(0, -1)])
    expect(await verify(bytes, { trust })).toMatchObject({
      verdict: 'refuted',
      code: 'ATTEST_WRONG',
    });
  await expect(openAttestation(file({}))).rejects.toThrow('too few valid signatures');
});

test('users are warned before a contract stops working', () => {
  const dayMs = 86_400_000;
  const genesis = { ...checkAttestable(honest), epochMs: dayMs };
  const warnings = (days: number, signers = list.signers) =>
    listWarnings(
      [{ list: { ...list, signers }, signatures: [] }],
      10,
      genesis,
      days * dayMs,
    ).join();
  expect(warnings(16)).toBe('');
  expect(warnings(17)).toContain('7 days old');
  expect(warnings(16, [...list.signers, new Uint8Array(20)])).toContain('only 1 of 2');
  expect(suggestedLifetime({ ...genesis, epochMs: 30 * dayMs })).toBe(90 * 86_400);
});
