// Goal: a validator's name that imitates another is flagged, and an unrelated name is not.
// Method: disguise an accepted name, with examples and with random edits.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { reviewNames } from '../../../node/verifier/name-review.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('network', linesElsewhere('network', [[99, 99]]));

const acme = { key: 'a', name: 'Acme Bank Oslo', url: 'https://acme.example' };
const stateOf = (name: string, url = '', known = acme) =>
  reviewNames([{ key: 'b', name, url }], [known])[0]!.state;

test('passes an unrelated name, and keeps an accepted one beside its impostor', () => {
  expect(stateOf('Société Générale', 'https://sg.example')).toBe('new');
  const both = [acme, { ...acme, key: 'b' }];
  expect(reviewNames(both, [acme]).map(({ state }) => state)).toEqual(['accepted', 'suspect']);
  expect(reviewNames(both, []).map(({ state }) => state)).toEqual(['suspect', 'suspect']);
});

test.each([
  'ACME-BANK, OSLO',
  'Acrne Bank 0sIo',
  'Асmе Bank Oslo',
  'Acme Bank Oslo Ltd',
  'Acme',
  'Amce Bank Oslo',
  'ᎪᏟᎷᎬ Bank Oslo',
])('suspects %s', (name) => {
  expect(stateOf(name)).toBe('suspect');
});

test.each([
  ['Acme Banc SA', 'Acme Bank', 'suspect'],
  ['Acme Bnak AG', 'Acme Bank', 'suspect'],
  ['The Acme Baank', 'Acme Bank', 'suspect'],
  ['Acme Bnk', 'Acme Bank Oslo', 'suspect'],
  ['Golclman Partners', 'Goldman Partners', 'suspect'],
  ['Apex Bank AG', 'Acme Bank', 'new'],
  ['Acre Holdings', 'Acme', 'new'],
])('%s beside %s is %s', (name, known, state) => {
  expect(stateOf(name, '', { ...acme, name: known })).toBe(state);
});

test('suspects a known host, a changed name, and a Latin copy of a Cyrillic name', () => {
  expect(stateOf('Other', 'https://www.acme.example/x')).toBe('suspect');
  expect(stateOf('Other', '', { ...acme, key: 'b' })).toBe('suspect');
  expect(stateOf('COBA', '', { ...acme, name: 'СОВА' })).toBe('suspect');
});

test('suspects every insertion, deletion or replacement of one character', () => {
  const edits = [
    fc.nat(13),
    fc.nat(1),
    fc.constantFrom('', ...'abcdefghijklmnopqrstuvwxyz0é ж'),
  ] as const;
  fc.assert(
    fc.property(
      ...edits,
      (at, cut, put) => stateOf([...acme.name].toSpliced(at, cut, put).join('')) === 'suspect',
    ),
    { seed: 1, numRuns: 2_000 },
  );
});
