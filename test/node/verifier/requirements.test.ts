// Goal: a valid file is verified only if it meets each requirement of the reader.
// Method: stored files, each with a requirement that it meets and one that it does not.
import { expect, test } from 'vitest';
import type { VerifyOptions } from '../../../node/client/index.ts';
import { requirementFindings } from '../../../node/verifier/requirements.ts';
import { hex } from '../../../protocol/bytes.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import {
  documentOf,
  factText,
  release02,
  release03,
  release05,
  undecided,
} from '../../support/released/stored-files.ts';

const { copy, read, report } = release02;
const own = hex(devAccount(0).publicKey);
const other = hex(devAccount(1).publicKey);
const { query } = documentOf(await report('join.receipt')).sql;
const command = { input: read('hamlet.txt'), require: ['inputs'] } as const;

test.each<[file: string, code: string | null, options: VerifyOptions]>([
  ['join.receipt', null, { query: `\ufeff${query};\r\n` }],
  ['join.receipt', 'AUDIT_OTHER_QUERY', { query: `${query} limit 1` }],
  ['join.receipt', 'AUDIT_OTHER_QUERY', { query: `${query}\u00a0` }],
  ['early.receipt', 'AUDIT_OTHER_QUERY', { query }],
  ['row.proof', 'AUDIT_OTHER_QUERY', { query }],
  ['early.receipt', null, { submitter: `0x${own.toUpperCase()}` }],
  ['row.proof', null, { submitter: own }],
  ['early.receipt', 'AUDIT_OTHER_SUBMITTER', { submitter: other }],
  ['early.receipt', 'AUDIT_OTHER_SUBMITTER', { submitter: 'Acme Bank' }],
  ['seat.proof', 'AUDIT_OTHER_SUBMITTER', { submitter: own }],
  ['early.receipt', 'AUDIT_OTHER_TABLE_NAME', { tableName: 'bank' }],
  ['seat.proof', 'AUDIT_OTHER_ROW_KEY', { rowKey: 'a' }],
  ['early.receipt', null, { maxAgeMs: 2 ** 50 }],
  ['early.receipt', 'AUDIT_TOO_OLD', { maxAgeMs: 1 }],
  ['early.receipt', null, { require: ['success'] }],
  ['transition.receipt', 'AUDIT_NO_SUCCESS', { require: ['success'] }],
  ['row.proof', 'AUDIT_NO_SUCCESS', { require: ['success'] }],
  ['exec.receipt', null, { ...command, file: copy('header.txt') }],
  ['exec.receipt', 'AUDIT_NOT_COMPARED', command],
  ['join.receipt', 'AUDIT_NOT_COMPARED', { require: ['inputs'] }],
  ['transition.receipt', 'AUDIT_NOT_COMPARED', { require: ['inputs'] }],
  ['early.receipt', null, { require: ['no-warnings'], trust: 'dev' }],
  ['early.receipt', 'AUDIT_WARNING', { require: ['no-warnings'] }],
  ['value.proof', 'AUDIT_WARNING', { require: ['no-warnings'], trust: 'dev' }],
])('%s gives %s (case %#)', async (file, code, options) => {
  expect(await report(file, options)).toMatchObject(code ? undecided(code) : { code });
});

test.each([
  ['row.proof', release02, true],
  ['transition.receipt', release02, false],
  ['row.statement', release05, true],
  ['absence.statement', release05, true],
  ['mirror.proof', release05, true],
  ['bank.audit', release03, false],
])('%s is verified only for its own table and key', async (file, release, hasRow) => {
  const found = await release.report(file);
  const [, name, address] = /^"(.*)", (.*)$/.exec(factText(found, 'table')!)!;
  const owner = found.submitters.find(({ role }) => role === 'owner')!.key;
  const key = hasRow ? JSON.parse(factText(found, 'key')!) : 'a';
  const codeOf = async (options: VerifyOptions) => (await release.report(file, options)).code;
  for (const tableName of [name!, address!.toUpperCase(), `0x${owner}/${name}`])
    expect(await codeOf({ tableName }), tableName).toBe(null);
  for (const tableName of [name!.toUpperCase(), owner, `${other}/${name}`, `${owner}/x`])
    expect(await codeOf({ tableName }), tableName).toBe('AUDIT_OTHER_TABLE_NAME');
  const textOf = async (tableName: string) => (await release.report(file, { tableName })).reason;
  expect(await textOf(`dev0/${name}`)).toContain('the owner must be a public key');
  expect(await textOf(`${other}/${name}`)).not.toContain('must be');
  expect(await codeOf({ rowKey: key })).toBe(hasRow ? null : 'AUDIT_OTHER_ROW_KEY');
  expect(await codeOf({ rowKey: `${key} ` })).toBe('AUDIT_OTHER_ROW_KEY');
});

const named = (key: string, name: string | null) => ({ role: 'submitter', key, name });

test.each([
  [null, { submitter: 'Acme' }, { submitters: [named(own, 'Acme')] }],
  ['AUDIT_OTHER_SUBMITTER', { submitter: own }, { submitters: [named(other, own)] }],
  [
    'AUDIT_OTHER_SUBMITTER',
    { submitter: own },
    { submitters: [named(own, null), named(other, null)] },
  ],
  [null, { submitter: own }, { submitters: [{ key: other, role: 'owner' }, named(own, null)] }],
  ['AUDIT_NO_SUCCESS', { require: ['success'] }, { hasFailed: true }],
])('a changed report gives %s for %j', async (code, requirements, changes) => {
  const changed = { ...(await report('transition.receipt')), ...changes };
  expect(requirementFindings(changed as never, { requirements } as never)).toMatchObject([
    { code },
  ]);
});

test.each([
  { submitter: '' },
  { query: ' ' },
  { rowKey: '' },
  { rowKey: 7 },
  { tableName: '' },
  { maxAgeMs: Number.NaN },
  { require: ['sucess'] },
  { require: 'success' },
])('%j is refused instead of ignored', async (options) => {
  await expect(report('early.receipt', options as never)).rejects.toMatchObject({ code: 'USAGE' });
});
