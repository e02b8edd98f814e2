/** Valid and forged proofs of ranges and of outcomes: under a bare root, and as files from a ledger. */
import { utf8 } from '../../../protocol/bytes.ts';
import {
  type EndedOrder,
  orderEntryCodec,
  orderKeys,
} from '../../../protocol/ledger/tables/order-store.ts';
import { tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { inclusionProof, listRoot } from '../../../protocol/merkle/list.ts';
import { mapUpdate } from '../../../protocol/merkle/map.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import type { OutcomeInclusion } from '../../../protocol/receipt/table/outcome.ts';
import {
  issueOutcomeProof,
  issueTableProof,
  tableProofMagic,
} from '../../../protocol/receipt/table/proof.ts';
import { type KeyRange, rangeQuery } from '../../../protocol/receipt/table/range.ts';
import { groupLogCodec } from '../../../protocol/table/encoding/orders.ts';
import { TrieNode } from '../../../protocol/table/trie/node.ts';
import { grains, spanQuery, type TrieView } from '../../../protocol/table/trie/view.ts';
import { encodeWitness, witnessOf } from '../../../protocol/table/trie/witness.ts';
import { devWorld } from '../ledger/world.ts';
import { proofOf } from '../receipt/state-proof-scene.ts';
import { linesOf } from './model.ts';
import { viewOfLines } from './trie-model.ts';
import { TableWorld } from './world.ts';

type Cases<Case> = Readonly<Record<'honest' | 'forged', readonly (Case & { name: string })[]>>;

export function rangeOf(prefix: string, changes: Partial<KeyRange> = {}): KeyRange {
  return { prefix, from: prefix, isAfter: false, limit: null, ...changes };
}

export function rangeWitness(view: TrieView, range: KeyRange): Uint8Array {
  return witnessOf(view, [rangeQuery(range, view.separator)]);
}

export function rangeCases(): Cases<{ root: Uint8Array; range: KeyRange; witness: Uint8Array }> {
  const lines = ['["p",0]', '["p/1","é"]', '["p/2",2]', '["p/21",[3]]', '["q/1",4]'];
  const view = viewOfLines(lines, '/');
  const of = (
    name: string,
    range: KeyRange,
    witness = rangeWitness(view, range),
    { root } = view,
  ) => ({
    name,
    root,
    range,
    witness,
  });
  /** Shows the rows with these indexes in `lines`, and has a stub for every other row. */
  const showing = (indexes: readonly number[], trie = view): Uint8Array =>
    encodeWitness(
      trie.separator,
      trie
        .pieces(spanQuery(grains.rows))
        .map((row) => (indexes.includes(lines.indexOf(row.line!)) ? row : TrieNode.stub(row))),
    );
  const all = rangeOf('p/');
  const two = rangeOf('p/', { limit: 2 });
  const witnessIn = (other: readonly string[]) => rangeWitness(viewOfLines(other, '/'), all);
  const planted = (name: string, line: string) =>
    of(name, all, witnessIn([line]), viewOfLines([line], '/'));
  const unordered = viewOfLines(lines, null);
  return {
    honest: [
      of('all rows', all),
      of('stubs that are opened further than needed', all, showing([1, 2, 3])),
      of('a longer prefix', rangeOf('p/2')),
      of('the first rows', two),
      of('a limit that is just reached', rangeOf('p/', { limit: 3 })),
      of('the rows from a key', rangeOf('p/', { from: 'p/2' })),
      of('the rows after a key', rangeOf('p/', { from: 'p/2', isAfter: true })),
      of('no rows', rangeOf('p/3')),
      of('an absent partition', rangeOf('r/')),
    ],
    forged: [
      of('a stub for the first row', all, showing([2, 3])),
      of('a stub for a middle row', all, showing([1, 3])),
      of('a stub for the last row', all, showing([1, 2])),
      of('a stub for the whole table', all, encodeWitness('/', [TrieNode.stub(view.top!)])),
      of('fewer rows than its limit', two, showing([1])),
      of('a skipped row within its limit', two, showing([1, 3])),
      of('more rows than its limit', two, showing([1, 2, 3])),
      of('a row of its partition without the prefix', all, showing([0, 1, 2, 3])),
      of('a row of another partition', all, showing([1, 2, 3, 4])),
      of(
        'the row after which it starts',
        { ...all, from: 'p/1', isAfter: true },
        showing([1, 2, 3]),
      ),
      of('an omitted row', all, witnessIn(lines.toSpliced(2, 1))),
      of('an added row', all, witnessIn([...lines, '["p/3",5]'])),
      of('an altered row', all, witnessIn(lines.with(2, '["p/2",20]'))),
      of('a prefix without the separator', rangeOf('p'), showing([0, 1, 2, 3])),
      of('a start outside its prefix', rangeOf('p/2', { from: 'p/1' }), showing([1, 2, 3])),
      of('a table without a separator', all, showing([], unordered), unordered),
      planted('a row with null', '["p/1",null]'),
      planted('a value that is not canonical', '["p/1",1.0]'),
      planted('a line with another end', '["p/1",1}'),
    ],
  };
}

export function outcomeCases(): Cases<OutcomeInclusion & { root: Uint8Array; size: number }> {
  const texts = [
    '["a",1]\n["done",{"left":2}]',
    '[ "\\u0062", {"y":1.0,"x":"é"} ]\n["refused","no"]',
    '["a",null]\n["out-of-fuel","out-of-fuel"]',
  ];
  const of = (name: string, line: number, changes: object = {}, leaves = texts.map(utf8)) => ({
    name,
    root: listRoot(leaves),
    size: leaves.length,
    line,
    leaf: leaves[line - 1]!,
    path: inclusionProof(leaves, line - 1),
    ...changes,
  });
  /** The root matches, as if colluding seats had computed it. */
  const planted = (name: string, text: string) => of(name, 1, {}, [utf8(text)]);
  return {
    honest: [
      of('a reply', 1),
      of('the refusal of a line that is not canonical', 2),
      of('a failure', 3),
      planted('the only message', '["a",1]\n["done",null]'),
    ],
    forged: [
      of('another reply', 1, { leaf: utf8('["a",1]\n["done",{"left":3}]') }),
      of('another message', 1, { leaf: utf8('["a",2]\n["done",{"left":2}]') }),
      of('a refusal as a reply', 2, { leaf: utf8(texts[1]!.replace('refused', 'done')) }),
      of('another line number', 1, { line: 2 }),
      of('a line after the last', 3, { line: 4 }),
      of('no path', 1, { path: [] }),
      planted('no outcome', '["a",1]'),
      planted('two outcomes', '["a",1]\n["done",1]\n["refused","no"]'),
      planted('a message without a key', '[1,1]\n["done",1]'),
      planted('an unknown cause', '["a",1]\n["lost","no"]'),
      planted('a reason that is not a string', '["a",1]\n["refused",1]'),
      planted('an outcome that is not canonical', '["a",1]\n["d\\u006fne",1]'),
      of('a leaf that is not UTF-8', 1, {}, [utf8(texts[0]!).with(2, 0xff)]),
    ],
  };
}

/** One group makes version 1: an order of four transactions, one that fails, and one for `step`. */
export function partScene(version = 6) {
  const world = new TableWorld(4, 1, { version }, devWorld(4).keys);
  const table = world.create({ separator: '/' });
  const empty = world.host.tries.get(world.head(table).root)!;
  const lines = [
    ['ama/1', 'first'],
    ['ama/1', 'refuse'],
    ['ama/2', { grade: 2 }],
    ['bob/1', 'private'],
  ];
  const orders = [
    world.order(table, lines, { fuelMax: 2n ** 30n, entry: 'transact' }),
    world.order(table, lines, { fuelMax: 1n, entry: 'transact' }),
    world.order(table, [['c', { kind: 'deposit', cents: 1 }]]),
  ];
  world.step(...orders.map((order) => [1, order] as const));
  world.settle(table);

  const state = (key: Uint8Array, at?: Parameters<typeof proofOf>[2]): Uint8Array =>
    stateProofCodec.encode(proofOf(world, key, at));
  const [done, failed, stepped] = orders.map(({ tag }) =>
    orderKeys.order(table, { writer: world.address(1), tag }),
  ) as [Uint8Array, Uint8Array, Uint8Array];
  const entry = world.outcome(1, orders[0]!)!;
  /** A proof, signed by a quorum, of an entry that the ledger never had. */
  const planted = (record: Partial<EndedOrder['record']>): Uint8Array => {
    const value = orderEntryCodec.encode({ ...entry, record: { ...entry.record, ...record } });
    return state(done, { map: mapUpdate(world.tip.map, [{ key: done, value }]) });
  };
  const log = world.host.get(entry.log!.cid);
  const outcomes = {
    lines: linesOf(lines),
    outcomes: groupLogCodec.decode(log).outcomes![entry.place]!,
  };
  const outcome = (line: number, of = state(done)) => issueOutcomeProof(of, outcomes, line);
  const head = state(tableKeys.head(table));
  const view = world.host.tries.get(world.head(table).root)!;
  const range = (asked: KeyRange, witness = rangeWitness(view, asked), of = head) =>
    issueTableProof(of, { kind: 'range', range: asked, witness });
  const all = rangeOf('ama/');
  const first = rangeOf('ama/', { limit: 1 });
  const honest = {
    complete: range(all),
    first: range(first),
    rest: range({ ...first, from: 'ama/1', isAfter: true }),
    none: range(rangeOf('eve/')),
    applied: outcome(3),
    refused: outcome(2),
    receipt: issueTableProof(state(done), { kind: 'order' }),
    failed: issueTableProof(state(failed), { kind: 'order' }),
    stepped: issueTableProof(state(stepped), { kind: 'order' }),
  };
  const inVersion = (bytes: Uint8Array, version: number): Uint8Array =>
    bytes.with(tableProofMagic.length + 2, version);
  const failure = { code: 'TABLE_DAMAGED', detail: '', key: null, line: null };
  const forged: readonly (readonly [name: string, bytes: Uint8Array, code: string])[] = [
    ['a page as a whole range', range(all, rangeWitness(view, first)), 'AUDIT_ROW'],
    ['a range of an earlier version', range(all, rangeWitness(empty, all)), 'AUDIT_ROW'],
    ['a range under an order', range(all, undefined, state(done)), 'AUDIT_TABLE'],
    ['a range in version 4', inVersion(honest.complete, 4), 'TABLE_PROOF_MALFORMED'],
    ['a range in version 7', inVersion(honest.complete, 7), 'TABLE_PROOF_MALFORMED'],
    ['an outcome in version 2', inVersion(honest.refused, 2), 'TABLE_PROOF_MALFORMED'],
    ['an outcome in version 8', inVersion(honest.refused, 8), 'TABLE_PROOF_VERSION'],
    ['an outcome under a head', outcome(1, head), 'AUDIT_TABLE'],
    ['an outcome of a failed order', outcome(1, state(failed)), 'AUDIT_OUTCOME'],
    ['an outcome of an order for `step`', outcome(1, state(stepped)), 'AUDIT_OUTCOME'],
    ['an outcome beyond the messages', outcome(4, planted({ messages: 3 })), 'AUDIT_OUTCOME'],
    [
      'an outcome of a failed order that has a root',
      outcome(1, planted({ outcome: { kind: 'failed', failure } })),
      'AUDIT_OUTCOME',
    ],
  ];
  return { world, table, log, honest, forged };
}
