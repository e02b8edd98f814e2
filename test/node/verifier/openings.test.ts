// Goal: the verifier shows an opening's value only if it matches a private field of the statement's row.
// Method: statements that the test signs, with one right opening and openings that differ in one point.
import { expect, test } from 'vitest';
import { committedField, createOpening } from '../../../node/client/tables/private-fields.ts';
import { verify } from '../../../node/client/verify.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { factText } from '../../support/released/stored-files.ts';
import { statementScene } from '../../support/tables/statement-scene.ts';

const { address, honest, scene, withRow } = statementScene();
const place = { table: address, key: 'a', field: 'price' };
const price = createOpening(place, 424_242);
const terms = createOpening({ ...place, field: 'terms' }, 'x\u001b[2J\u202e\u2028\u0430');
const row = { price: committedField(price), terms: committedField(terms), plain: 424_242 };
const statement = withRow('a', row);
const fileOf = (opening: unknown) => utf8(JSON.stringify(opening));
const check = (file: Uint8Array, ...openings: unknown[]) =>
  verify(file, { trust: 'dev', opening: openings.map(fileOf) });

test('shows the value, and says that the validators never saw it', async () => {
  const report = await check(statement, price);
  expect(report.verdict).toBe('verified');
  expect(report.facts.find(({ name }) => name === 'opening')).toMatchObject({
    text: '"price" is 424242',
    details: [expect.anything(), expect.stringContaining('never saw the value')],
  });
  const { proved } = JSON.parse(JSON.stringify(report));
  expect(proved.openings).toEqual([{ field: 'price', value: '424242' }]);
  expect((await check(statement)).proved).not.toHaveProperty('openings');
});

test('escapes the value, and shows the one that was hashed', async () => {
  const report = await check(statement, terms);
  expect(factText(report, 'opening')).toBe('"terms" is "x\\u001b[2J\\u{202e}\\u{2028}\u0430"');
  expect(factText(report, 'not ASCII')).toContain('\\u{430}');
  const twice = utf8(`{"value":1,${JSON.stringify(price).slice(1)}`);
  const ofTwice = await verify(statement, { trust: 'dev', opening: twice });
  expect(factText(ofTwice, 'opening')).toBe('"price" is 424242');
});

const ofOtherTable = createOpening({ ...place, table: '07'.repeat(32) }, 1);

test.each([
  ['value', statement, { ...price, value: 1 }, 'does not match the hash'],
  ['field', statement, { ...price, field: 'terms' }, 'does not match the hash'],
  ['plain field', statement, { ...price, field: 'plain' }, 'no private field'],
  ['row', withRow('b', row), price, 'is for the row "a", not "b"'],
  ['row, renamed', withRow('b', row), { ...price, key: 'b' }, 'does not match the hash'],
  ['table', withRow('a', { price: committedField(ofOtherTable) }), ofOtherTable, 'for the table'],
  ['row that is absent', withRow('a', null), price, 'no private field'],
])('refutes an opening of another %s', async (_, file, opening, reason) => {
  const report = await check(file, opening);
  expect(report).toMatchObject({ verdict: 'refuted', code: 'AUDIT_OPENING', proved: null });
  expect(report.reason).toContain(reason);
  expect(factText(report, 'opening')).toBeUndefined();
});

test('one wrong opening, or a lack of trust, withholds every value', async () => {
  const reports = [
    await check(statement, price, { ...terms, value: 1 }),
    await verify(statement, { opening: fileOf(price) }),
  ];
  expect(reports.map(({ verdict }) => verdict)).toEqual(['refuted', 'cannot-tell']);
  for (const report of reports)
    expect(JSON.stringify([report, report.facts])).not.toContain('424242');
});

test('refuses a file that is not an opening, and an opening that would not be checked', async () => {
  const usage = { code: 'USAGE', detail: { option: 'opening' } };
  await expect(check(honest.row, { ...price, salt: '' })).rejects.toMatchObject(usage);
  await expect(check(scene.honest.row, price)).rejects.toMatchObject(usage);
});
