/** Generates spec/vectors/groups.json: groups of transactions, with programs in WebAssembly. */

import { portableVerifier } from '../../../node/sandbox/executor/portable-verifier.ts';
import { openProgram, transact } from '../../../node/sandbox/executor/program.ts';
import { installSignatureVerifier } from '../../../node/sandbox/executor/read-import.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import {
  groupLogCodec,
  groupResultShape,
  orderShape,
  type TableOrder,
  type TransactionTerms,
  toldTerms,
} from '../../../protocol/table/encoding/orders.ts';
import { runGroup } from '../../../protocol/table/group.ts';
import { bytesOfLines, linesOfBytes } from '../../../protocol/table/row.ts';
import { signatureFuel } from '../../../protocol/table/transact/signatures.ts';
import { op } from '../../fixtures/programs/assemble.ts';
import { answeringProgram, transactProgram } from '../../fixtures/programs/transact.ts';
import { TableHost } from '../tables/model.ts';
import { viewOfLines } from '../tables/trie-model.ts';
import { signatureCases } from './signature-vectors.ts';
import { type Vectors, vectors } from './vector-cases.ts';
import { withoutTags } from './wire-of-form.ts';

type OrderCase = { readonly lines: readonly string[]; readonly fuelMax?: bigint };

const rows = ['["a",1]', '["p/1","one"]', '["p/2","two"]', '["p/3","three"]', '["q/1",{"b":"é"}]'];
const line = '["k",0]';
const once: readonly OrderCase[] = [{ lines: [line] }];

/** A group of transactions on a table of five rows. */
export function groupOf(name: string, program: Uint8Array, cases: readonly OrderCase[] = once) {
  const separator = '/';
  const terms: TransactionTerms = {
    allows: 'transactions',
    rules: null,
    isSealed: false,
    table: new Uint8Array(32).fill(7),
    root: viewOfLines(rows, separator).root,
    version: 1,
    timeMs: 1_800_000_000_000,
    rate: 0n,
    price: 0n,
    room: 2 ** 30,
    format: 2,
    patch: null,
    owners: [new Uint8Array(32).fill(2)],
    createdMs: 5,
  };
  const orders = cases.map(
    ({ lines, fuelMax = 2n ** 30n }, at): TableOrder => ({
      writer: new Uint8Array(32).fill(1),
      tag: BigInt(at),
      lines: bytesOfLines(lines),
      fuel: 100_000n,
      rounds: 1,
      program: blobCid(program),
      expected: null,
      budget: 0n,
      fuelMax,
      size: 'large',
      entry: 'transact',
      hints: null,
    }),
  );
  return { name, program, separator, rows, terms, orders };
}

type Group = Omit<ReturnType<typeof groupOf>, 'terms'> & { readonly terms: TransactionTerms };

function run({ program, separator, rows, terms, orders }: Group) {
  const host = new TableHost();
  host.tries.add(viewOfLines(rows, separator));
  const opened = openProgram(program);
  host.transaction = (input, fuel, read) => {
    const called = transact(opened, { input, fuel }, read);
    return called.ok ? { ...called, kind: 'ok' } : { kind: 'failed', class: called.class };
  };
  const result = host.run(runGroup({ terms, orders }));
  const { outcomes = [] } = groupLogCodec.decode(host.get(result.log.cid));
  return { outcomes: outcomes.map((bytes) => linesOfBytes(bytes)), result };
}

/** Replies with its input, by writing `<` before it and a line feed after it. */
const echo = transactProgram([
  ...[...op.i32(1_023), ...op.i32(utf8('<')[0]!), 0x3a, 0, 0],
  ...[...op.get(0), ...op.get(1), 0x6a, ...op.i32(10), 0x3a, 0, 0],
  ...[...op.i64((1_023n << 32n) + 2n), ...op.get(1), 0xad, 0x7c],
]);

function signatureGroups(): readonly Group[] {
  const [ed25519, p256] = signatureCases('a')
    .filter(({ name }) => name === 'an ordinary signature')
    .map(({ kind, publicKey, signature, message }) => [kind, publicKey, signature, message]);
  const checking = (name: string, rules: number, fuel: bigint, ...asked: string[][]) => {
    const requests = asked.map((request) => JSON.stringify(request));
    const { terms, orders, ...group } = groupOf(name, answeringProgram(requests, '<$\n'));
    return {
      ...group,
      terms: { ...terms, ...toldTerms(rules, false) },
      orders: [{ ...orders[0]!, fuel }],
    };
  };
  const forOne = BigInt(signatureFuel.ed25519) + 100_000n;
  return [
    checking('an Ed25519 signature', 7, forOne, ed25519!),
    checking('the same under rules 6', 6, forOne, ed25519!),
    checking('the same twice, with fuel for one check', 7, forOne, ed25519!, ed25519!),
    checking('a P-256 signature', 7, 2n ** 22n, p256!),
    checking('the same with an empty key', 7, 2n ** 22n, p256!.with(1, '')),
  ];
}

function updateGroups(): readonly Group[] {
  const updating = (name: string, output: string, count = 1, rules = 7): Group => {
    const orders = [{ lines: Array<string>(count).fill(line) }];
    const { terms, ...group } = groupOf(name, answeringProgram([], `${output}$\n`), orders);
    return { ...group, terms: { ...terms, ...toldTerms(rules, false) } };
  };
  const taking = '+["b",1,null,null,0]\n+["a",-1,0,null,1]\n<"taken"\n!"full"\n=["c",1]\n<"empty"';
  return [
    updating('two additions, and then the fallback of the second', taking, 2),
    updating('the same under rules 6', taking, 1, 6),
    updating('an addition to a row that is not a counter', '+["p/1",0,null,null,0]\n<1\n!"no"'),
    updating('a fallback that no addition names', '>["s",1]\n<1\n!"no"'),
    updating('a stream that is trimmed', '-["s",9,2]\n>["s",{"t":8}]\n>["s",{"t":8}]\n<1', 3),
    updating('a trim that takes the last key', '-["s",9,1023]\n<1'),
    updating('a trim with one key too many', '-["s",9,1024]\n<1'),
  ];
}

export function groupVectors(): Readonly<Record<string, Vectors>> {
  installSignatureVerifier(portableVerifier);
  const wrapping = answeringProgram(['"a"', '"\\u0061"'], '=["a",0]\n=[ "a", [$] ]\n<1e3\n');
  const twice = { lines: [line, line] };
  const { fuel } = run(groupOf('', wrapping, [twice])).result.results[0]!;
  const ranging = ['["p/","p/2",9]', '["p/","p/",2]', '["p/", "p/", 2.0]'];
  const told = (name: string, isSealed: boolean): Group => {
    const group = groupOf(name, echo);
    return { ...group, terms: { ...group.terms, rules: 7, isSealed } };
  };
  const cases: readonly Group[] = [
    groupOf('the input', echo, [{ lines: ['[ "k\\u00e9", {"b":1.0,"a":2,"b":-0} ]'] }]),
    groupOf('messages and orders see earlier writes', wrapping, [twice, ...once]),
    groupOf('an order that lacks one unit, and one that has just enough', wrapping, [
      { ...twice, fuelMax: fuel - 1n },
      { ...twice, fuelMax: fuel },
    ]),
    groupOf(
      'ranges over deleted and new rows',
      answeringProgram(ranging, '=["p/1",null]\n=["p/15",true]\n<$\n'),
      [twice],
    ),
    groupOf('a missing row and an empty range', answeringProgram(['"b"', '["r/","r/",1]'], '<$\n')),
    groupOf('a refusal', answeringProgram(['"p/1"'], '!$\n')),
    groupOf('an exception with half a character', answeringProgram([], '?"\\ud800"$\n')),
    groupOf('a read before a trap', answeringProgram(['"a"'], '<$\n', op.unreachable)),
    groupOf('a read before an endless loop', answeringProgram(['"a"'], '<$\n', op.loopForever)),
    groupOf('a read before an invalid request', answeringProgram(['"a"', '["p","p",1]'], '<$\n')),
    groupOf('a write before a refusal', answeringProgram(['"p/1"'], '=["a",2]\n!$\n')),
    told('the input under rules 7', false),
    told('the input of a sealed table', true),
    ...signatureGroups(),
    ...updateGroups(),
  ];
  const stored = cases.map(storedFields);
  return {
    transactions: vectors('Z130 to Z138', stored, (one) =>
      storedResult(cases[stored.indexOf(one)]!),
    ),
  };
}

/** Vectors have only what is encoded, and so no tags. */
function storedFields({
  terms: { allows: _, rules, isSealed, ...always },
  orders,
  ...group
}: Group) {
  const terms = { ...always, ...(rules !== null && { rules, isSealed }) };
  return { ...group, terms, orders: orders.map((order) => withoutTags(order, orderShape)) };
}

function storedResult(group: Group) {
  const { outcomes, result } = run(group);
  return { outcomes, result: withoutTags(result, groupResultShape) };
}
