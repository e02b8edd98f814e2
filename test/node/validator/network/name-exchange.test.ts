// Goal: a validator's name reaches every node, and only its key can change it.
// Method: connect exchanges in a line on a virtual clock, and script hostile responses.
import { describe, expect, test } from 'vitest';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import {
  type NameExchange,
  nameExchange,
} from '../../../../node/validator/network/peers/name-exchange.ts';
import {
  isValidatorName,
  isValidatorUrl,
  nameListCodec,
  type SignedName,
  signName,
} from '../../../../protocol/account/validator-name.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';

reachEveryLine('network', linesElsewhere('network', [[96, 98]]));

const bytes = (fill: number): Uint8Array => new Uint8Array(32).fill(fill);
const network = bytes(9);
const seats = [0, 1, 2].map((seat) => nativeKeys(bytes(seat)));
const namesAt = (node: NameExchange): string[] =>
  node.list().map(({ statement }) => statement.name);

describe('the exchange', () => {
  test('spreads, changes and withdraws a name, also after a restart with a slow clock', async () => {
    let nowMs = 1e9;
    const start = (at: number, slowMs = 0): NameExchange =>
      nameExchange(
        {
          peers: () => [`${at - 1}`, `${at + 1}`],
          // The peers at both ends reject, as nodes of an earlier release do.
          request: async (peer, _, body) => nodes[Number(peer)]!.answer(body),
        },
        network,
        () => nowMs - slowMs,
      );
    const nodes = [start(0), start(1), start(2)];
    for (const [restarts, name] of ['Acme', 'Acme Bank', ''].entries()) {
      nodes[0] = start(0, restarts * 1e8);
      for (let round = 0; round < 8; round++, nowMs += 30_000)
        for (const [at, node] of nodes.entries())
          await node.round(seats, { keys: seats[at]!, name: at === 0 ? name : '', url: '' });
      expect(namesAt(nodes[2]!)).toEqual([name]);
    }
    await nodes[2]!.round(seats.slice(1), null);
    expect(namesAt(nodes[2]!), 'after the validator has left').toEqual([]);
  });

  const later = { name: 'Later', url: '', timeMs: 6 };
  const valid = signName(seats[0]!, network, later);
  test.each<[string, SignedName, string]>([
    ['takes a later statement', valid, 'Later'],
    ['ignores an earlier one', signName(seats[0]!, network, { ...later, timeMs: 4 }), 'First'],
    ['ignores one of another network', signName(seats[0]!, bytes(8), later), 'First'],
    ['ignores a key without a seat', signName(nativeKeys(bytes(7)), network, later), 'First'],
    ['ignores an altered one', { ...valid, statement: { ...valid.statement, name: 'X' } }, 'First'],
    [
      'ignores control characters',
      signName(seats[0]!, network, { ...later, name: 'A\x1b' }),
      'First',
    ],
  ])('%s', async (_, offered, expected) => {
    const first = signName(seats[0]!, network, { name: 'First', url: '', timeMs: 5 });
    const request = async () => nameListCodec.encode({ names: [first, offered] });
    const node = nameExchange({ peers: () => ['peer'], request }, network);
    await node.round(seats, null);
    expect(namesAt(node)).toEqual([expected]);
  });
});

test('names and URLs cannot hide or imitate the text around them', () => {
  const good = ['Acme Bank', "O'Neil & Co. (UK)", 'Zürich', '東京大学', 'भारतीय बैंक'];
  const bad = [
    '',
    ' A',
    'A ',
    'A  B',
    'A\n',
    'A" and "B',
    "A'' and ''B",
    'A\u202e',
    'A\u3164',
    '<b>',
    'a'.repeat(49),
  ];
  expect([...good, ...bad].filter(isValidatorName)).toEqual(good);
  const urls = [
    'https://a.example/keys',
    'https://a.example@b.example',
    'https://а.example',
    'javascript:1',
  ];
  expect(urls.filter(isValidatorUrl)).toEqual([urls[0]]);
});
