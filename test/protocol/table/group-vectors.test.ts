// Goal: the outcomes, fuel and roots of groups of transactions are pinned in a file that can check any
// implementation.
// Method: recompute the vectors and compare them with the file, and check their outcomes manually.
// `UPDATE_VECTORS=1` rewrites the file, which must be a deliberate decision.
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { groupVectors } from '../../support/spec/group-vectors.ts';
import { invalidOutput } from '../../support/tables/transactions.ts';

const file = new URL('../../../spec/vectors/groups.json', import.meta.url);

test('the vectors match this implementation', () => {
  const found = groupVectors();
  if (process.env.UPDATE_VECTORS === '1')
    writeFileSync(file, `${JSON.stringify(found, null, 2)}\n`);
  expect(JSON.parse(readFileSync(file, 'utf8'))).toEqual(found);
});

test('their outcomes are those of the specification', () => {
  const { cases } = JSON.parse(readFileSync(file, 'utf8')).transactions;
  const table = '07'.repeat(32);
  const writer = '01'.repeat(32);
  const owner = '02'.repeat(32);
  const done = '["done",1000]';
  expect(cases.map(({ gives }: { gives: { outcomes: string[][] } }) => gives.outcomes)).toEqual([
    [
      [
        `["done",{"createdMs":5,"key":"ké","message":{"a":2,"b":0},"owners":["${owner}"],` +
          `"separator":"/","table":"${table}","timeMs":1800000000000,"writer":"${writer}"}]`,
      ],
    ],
    [[done, done], [done]],
    [[], [done, done]],
    [['["done",[["p/1","one"],["p/2","two"]]]', '["done",[["p/15",true],["p/2","two"]]]']],
    [['["done",[]]']],
    [['["refused","one"]']],
    [['["threw","\ufffd"]']],
    [['["trapped","trap"]']],
    [['["out-of-fuel","out-of-fuel"]']],
    [['["invalid","a read asks for neither a key nor an allowed range"]']],
    [[`["invalid","${invalidOutput}"]`]],
    [
      [
        `["done",{"createdMs":5,"key":"k","message":0,"owners":["${owner}"],"rules":7,` +
          `"separator":"/","table":"${table}","timeMs":1800000000000,"writer":"${writer}"}]`,
      ],
    ],
    [
      [
        `["done",{"createdMs":5,"key":"k","message":0,"owners":["${owner}"],"rules":7,"sealed":true,` +
          `"separator":"/","table":"${table}","timeMs":1800000000000,"writer":"${writer}"}]`,
      ],
    ],
    [['["done",true]']],
    [['["invalid","a read asks for neither a key nor an allowed range"]']],
    [['["out-of-fuel","out-of-fuel"]']],
    [['["done",true]']],
    [['["done",false]']],
    [['["done","taken"]', '["done","empty"]']],
    [[`["invalid","${invalidOutput}"]`]],
    [['["refused","no"]']],
    [[`["invalid","${invalidOutput}"]`]],
    [['["done",1]', '["done",1]', '["done",1]']],
    [['["done",1]']],
    [['["invalid","a message reads and writes at most 1024 keys"]']],
  ]);
});
