// Goal: a key or name that only looks like another is shown with escapes, and meets no requirement.
// Method: a signed statement that a look-alike of an existing key is absent, beside one for a plain key.
import { expect, test } from 'vitest';
import { unmistakable } from '../../../node/base/text.ts';
import { verify } from '../../../node/client/verify.ts';
import { withEscapedWords } from '../../../node/verifier/look-alikes.ts';
import { factText } from '../../support/released/stored-files.ts';
import { statementScene } from '../../support/tables/statement-scene.ts';

const { absence } = statementScene();

test.each([
  ['\u0430', 'in the key: \\u{430}'],
  ['o\u2019neil e\u0301', 'in the key: o\\u{2019}neil, e\\u{301}'],
  ['plain', undefined],
])('the report on the absence of %j says: %s', async (key, escapes) => {
  const report = await verify(absence(key), { trust: 'dev' });
  expect([report.verdict, factText(report, 'not ASCII')]).toEqual(['verified', escapes]);
});

test('a look-alike is not the required key', async () => {
  expect(await verify(absence('\u0430'), { trust: 'dev', rowKey: 'a' })).toMatchObject({
    verdict: 'cannot-tell',
    reason: 'the file is about the key "\\u{430}", not "a"',
  });
});

test('covers the details and the source of any row, and counts the words that it omits', () => {
  const fact = {
    name: 'query',
    text: 'select x…',
    details: ['from s\u0430les'],
    lines: ['\u03bf'],
  };
  expect(withEscapedWords(fact)[1]!.text).toBe('in the query: s\\u{430}les, \\u{3bf}');
  const text = Array.from({ length: 75 }, (_, at) => `\u0430${at}`).join(' ');
  expect(withEscapedWords({ name: 'value', text })[1]!.text).toMatch(/\}69 and 5 more$/);
});

test.each([
  ...['José García', 'accounts:Иван', 'Nguyễn', 'Łódź', 'Kɔfi', 'Νίκος', '山田さくら', '김민준'],
  ...['محمد', 'שרה', 'प्रिया', 'สมชาย'],
])('%s is shown as it is', (name) => {
  expect(unmistakable(name)).toBe(name);
  expect(withEscapedWords({ name: 'key', text: name })).toHaveLength(1);
});

test.each([
  ['only letters that look Latin', '\u0430\u0440\u0435'],
  ['a Latin letter among Cyrillic ones', 'Ивaн'],
  ['a separate accent', 'Jose\u0301'],
  ['a dot that hides in an i', 'mi\u0307a'],
  ['a ligature', '\ufb01n'],
  ['a wide letter', '\uff41ma'],
  ['a single-story a', '\u0251ma'],
  ['an invisible letter', '김\u3164'],
  ['a joiner', 'Jos\u200dé'],
  ['a space that does not break', 'José\u00a0García'],
  ['a letter like a stroke', '\u05d5'],
])('a name with %s gets escapes', (_, name) => {
  expect(unmistakable(name)).toContain('\\u{');
});

test('the key of an absent row is always spelled out', async () => {
  const { facts } = await verify(absence('José'), { trust: 'dev' });
  expect(facts.find(({ name }) => name === 'key')!.details).toEqual(['exactly "Jos\\u{e9}"']);
});

test.each([
  ['acct 1', 'acct 1'],
  ['José G\u0430rcía', 'José G\u0430rcía (José G\\u{430}rc\\u{ed}a)'],
  ['\u0430cct', '\u0430cct (\\u{430}cct)'],
  ['a  b ', 'a  b  (a \\u{20}b\\u{20})'],
])('a page shows %j as %j', (name, shown) => {
  expect(unmistakable(name)).toBe(shown);
});
