/** The functions of spec/protocol/attestations.md over JSON values, and the inputs of their vectors. */

import { columnOfCode } from '../../../node/engines/sql/planner/planned-table.ts';
import { readSqlResult } from '../../../node/engines/sql/result.ts';
import { abiValues, queryIds, resultCells } from '../../../node/verifier/attest/ids.ts';
import { deriveStatement } from '../../../node/verifier/attest/statement.ts';
import { abiType, encodeAbiRow } from '../../../protocol/attest/abi.ts';
import { AttestError } from '../../../protocol/attest/error.ts';
import {
  envelopeMessage,
  signersDigest,
  statementDigest,
  updateCall,
} from '../../../protocol/attest/messages.ts';
import { evmSigner, isEvmSignature, packSignatures } from '../../../protocol/attest/signatures.ts';
import { signerListAt, updatePath } from '../../../protocol/attest/signer-list.ts';
import { byteText, hex, unhex, utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import type { ChainState } from '../../../protocol/ledger/chain.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { listRoot } from '../../../protocol/merkle/list.ts';
import { fakeWorld, type LedgerWorld } from '../ledger/world.ts';

const raw = (digits: string): Uint8Array => unhex(digits)!;
const some = (name: string): string => hex(hash('dev', 'vector', name));
const rawSignature = ({ address, signature }: { address: string; signature: string }) => ({
  address: raw(address),
  signature: raw(signature),
});

/** The output as JSON with bytes in hexadecimal, or the code of a refusal. */
function outcome(run: () => unknown): unknown {
  try {
    return JSON.parse(
      JSON.stringify(run(), (_, value) => (value instanceof Uint8Array ? hex(value) : value)),
    );
  } catch (error) {
    if (error instanceof AttestError) return error.code;
    throw error;
  }
}

/** Each pair is an input, and the changes that make its twin. */
function vectors<Given>(
  lines: string,
  pairs: readonly (readonly [Given, NoInfer<Partial<Given>>])[],
  gives: (given: Given) => unknown,
) {
  const inputs = pairs.flatMap(([given, changes]) => [given, { ...given, ...changes }]);
  return { lines, cases: inputs.map((given) => ({ given, gives: outcome(() => gives(given)) })) };
}

const network = some('network');

function signatureVectors() {
  const seed = some('seed');
  const digest = some('digest');
  const made = evmSigner(raw(seed)).sign(raw(digest));
  const valid = { digest, address: hex(made.address), signature: hex(made.signature) };
  const order = 2n ** 256n - 0x14551231950b75fc4402da1732fc9bebfn;
  const v = made.signature[0]!;
  const r = valid.signature.slice(2, 66);
  const s = valid.signature.slice(66);
  const signature = (first: number, last: string) => ({
    signature: `${hex(Uint8Array.of(first))}${r}${last}`,
  });
  const highS = (order - BigInt(`0x${s}`)).toString(16);
  const statement = {
    network,
    question: some('question'),
    params: some('params'),
    data: some('data'),
    rows: some('rows'),
    count: 3,
    time: 1_800_000_000,
    source: some('source'),
  };
  return {
    signature: vectors('O11', [[{ seed, digest }, { seed: some('another seed') }]], (given) =>
      evmSigner(raw(given.seed)).sign(raw(given.digest)),
    ),
    validSignature: vectors(
      'O11',
      [
        [valid, { digest: some('another digest') }],
        [valid, signature(v - 27, s)],
        [{ ...valid, ...signature(27 + 28 - v, highS) }, signature(v, highS)],
      ],
      (given) => isEvmSignature(raw(given.digest), rawSignature(given)),
    ),
    statement: vectors(
      'O12, O13',
      [
        [statement, { network: some('another network') }],
        [{ ...statement, count: 0 }, { count: Number.MAX_SAFE_INTEGER }],
      ],
      (given) => {
        const fields = {
          ...given,
          question: raw(given.question),
          params: raw(given.params),
          data: raw(given.data),
          rows: raw(given.rows),
          source: raw(given.source),
        };
        return {
          digest: statementDigest(raw(given.network), fields),
          dsse: byteText(envelopeMessage(raw(given.network), fields)),
        };
      },
    ),
  };
}

/** A result as the SQL engine writes it. */
function resultOf(columns: readonly string[], ...rows: string[]): string {
  return `{"columns":${JSON.stringify(columns)},"rows":[${rows.map((row) => `\n[${row}]`).join()}\n]}\n`;
}

const wallet = '0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed';

/** A type, a cell that fits it, and one that does not. */
const cells = [
  ['address', `"${wallet}"`, `"${wallet.replace('a', 'A')}"`],
  ['address', `"0x${wallet.slice(2).toUpperCase()}"`, `"${wallet.toUpperCase()}"`],
  ['bytes32', `"0x${'aB'.repeat(32)}"`, `"0x${'aB'.repeat(31)}"`],
  ['bool', '"TRUE"', '"yes"'],
  ['bool', '0', '2'],
  ['string', '"7"', '7'],
  ['string', '""', 'null'],
  ['string', '"\\ud83d\\ude00"', '"\\ud83d"'],
  ['uint8', '255', '256'],
  ['uint8', '"007"', '-1'],
  ['int8', '-128', '128'],
  ['int64:1', '-3.3', '-3.33'],
  ['uint64', '"1e+3"', '"1e3"'],
  ['uint64:8', '1.0e-7', '1.0e-9'],
  ['uint64', '9007199254740991.0', '9007199254740992.0'],
  ['uint128:2', '12345678901234567890.12e0', '12345678901234567890.12'],
] as const;

function rowVectors() {
  const columns = ['name', 'amount', 'note'];
  const rows = ['"é",1.5,"a note that is longer than one word"', '"",0,"b"', '"c",2,""'];
  const whole = { abi: ['string', 'uint128:18', 'string'], result: resultOf(columns, ...rows) };
  const one = (type: string, cell: string) => ({ abi: [type], result: resultOf(['a'], cell) });
  return vectors(
    'O14, O17, O18',
    [
      [whole, { result: resultOf(columns, ...rows.toReversed()) }],
      [{ ...whole, result: resultOf(columns) }, { abi: ['string'] }],
      [one('uint256', '1'), { abi: ['uint'] }],
      [one('int8', '1'), { abi: ['int8:0'] }],
      ...cells.map(([type, fits, other]) => [one(type, fits), one(type, other)] as const),
    ],
    ({ abi, result }) => {
      const values = abiValues(resultCells(readSqlResult(utf8(result))), abi);
      const leaves = values.map((row) => encodeAbiRow(abi.map(abiType), row));
      return { leaves, rows: listRoot(leaves) };
    },
  );
}

function queryVectors() {
  const sales = {
    name: 'sales.csv',
    columns: [
      ['who', 'T-'],
      ['amount', 'N,'],
      ['day', 'Dd'],
    ],
    nulls: ['', 'NA'],
    items: 2,
    root: some('items'),
  };
  const places = { name: 'places', columns: [['who', 'T-']], nulls: [], sha256: some('linked') };
  const query = {
    query: "select who, sum(amount) from 'sales.csv' join places using (who) group by who",
    version: 3,
    planner: 3,
    reader: 3,
    options: {} as object,
    tables: [sales],
    linked: [places],
    order: 'job',
    abi: ['address', 'uint128:18'],
    adversary: '1/5',
  };
  // The last two names have one order in UTF-16, and the other in UTF-8.
  const params = { b: 1.5, a: 'é', c: null, d: true, e: 7, '\uff5e': 1e-7, '\u{1f600}': '' };
  const options = { dialect: 'duckdb', delimiter: ';', params };
  const described = <Table extends { columns: string[][] }>(table: Table) => ({
    ...table,
    columns: table.columns.map(([name, code]) => columnOfCode(name!, code!)),
  });
  return vectors(
    'O15',
    [
      [query, { abi: ['address', 'uint128:6'] }],
      [{ ...query, options }, { options: { ...options, params: { ...params, e: '7' } } }],
      [{ ...query, linked: [], order: 'file' }, { order: 'sorted' }],
      [
        { ...query, options, version: 2, planner: 2, reader: 2 },
        { tables: [{ ...sales, items: 3 }] },
      ],
    ],
    (given) => {
      const tables = given.tables.map((table) => ({ ...described(table), root: raw(table.root) }));
      const pinned = { ...given, tables, linked: given.linked.map(described) };
      return queryIds(pinned as never, given as never);
    },
  );
}

function tableRowVectors({ header }: ChainState) {
  const head = {
    program: hex(blobCid(utf8('program'))) as string | null,
    createdHeight: 12,
    lossExponent: 9,
    adversary: '1/5',
  };
  const row = {
    table: some('table'),
    head,
    key: wallet.toLowerCase(),
    value: '{"cents":500,"open":true,"tags":[]}',
    abi: ['address', 'bool', 'uint64'],
    fields: ['open', 'cents'],
    adversary: '1/10',
  };
  const scalar = { ...row, value: '0.25', abi: ['string', 'uint8:2'], fields: [] };
  return vectors(
    'O16, O21',
    [
      [row, { head: { ...head, createdHeight: 13 } }],
      [row, { fields: ['open', 'cent'] }],
      [row, { fields: ['open', 'tags'] }],
      [{ ...scalar, head: { ...head, program: null } }, { adversary: 'max' }],
      [
        { ...row, head: { ...head, adversary: 'quorum' }, adversary: 'quorum' },
        { head: { ...head, adversary: 'max' } },
      ],
      [{ ...scalar, value: '[1,2]', fields: ['1'] }, { fields: [] }],
      [{ ...row, key: wallet }, { key: `0x${wallet.slice(2).toUpperCase()}` }],
      [{ ...scalar, key: '-0.5', abi: ['int8:1', 'uint8:2'] }, { key: '-0.50' }],
      [{ ...scalar, key: '0', abi: ['int8', 'uint8:2'] }, { key: '-0' }],
      [{ ...scalar, key: 'true', abi: ['bool', 'uint8:2'] }, { key: '1' }],
    ],
    (given) => {
      const { program } = given.head;
      // These are the parts of a verifier's report from which a row's statement is derived.
      const report = {
        verdict: 'verified',
        kind: 'table-proof',
        proved: {
          ...given,
          kind: 'row',
          table: raw(given.table),
          head: { ...given.head, program: program && raw(program) },
        },
        warnings: [],
        signers: { lastEpoch: null },
        history: { final: header },
      };
      const { question, params, data, rows } = deriveStatement(
        report as never,
        given as never,
        (leaves) => ({ root: listRoot(leaves) }),
      ).statement;
      return { question, params, data, rows };
    },
  );
}

function listVectors({ genesis, tip }: LedgerWorld) {
  const keys = [0, 1, 2, 3].map((seat) => evmSigner(raw(some(`seat ${seat}`))));
  const [a = '', b = '', c = '', d = ''] = keys.map(({ address }) => hex(address));
  const zero = '00'.repeat(20);
  const genesisMs = 1_800_000_000_500;
  const dayTwoMs = genesisMs + 2 * 86_400_000;
  const block = {
    genesisMs,
    parentHeight: 9,
    parentMs: dayTwoMs - 1,
    timeMs: dayTwoMs,
    addresses: [a, null, c, d],
  };
  const next = { epoch: 8, time: 1_800_000_000, signers: [b, c, d, zero] };
  const digest = signersDigest(raw(network), { ...next, signers: next.signers.map(raw) });
  const signatures = keys.map((key) => ({
    address: hex(key.address),
    signature: hex(key.sign(digest).signature),
  }));
  return {
    signerList: vectors(
      'O25, on a network without epochs',
      [
        [block, { addresses: [a, null, c, null] }],
        [block, { parentMs: dayTwoMs, timeMs: dayTwoMs + 1 }],
        [
          { ...block, parentHeight: 0, parentMs: genesisMs, timeMs: genesisMs + 1 },
          { parentHeight: 1 },
        ],
      ],
      (given) => {
        const seats = genesis.seats.map(({ publicKey }) => hex(publicKey));
        return signerListAt(
          { ...tip.header, height: given.parentHeight, timeMs: given.parentMs },
          { ...tip, header: { ...tip.header, timeMs: given.timeMs } },
          { ...genesis, timeMs: given.genesisMs },
          (seat) => {
            const address = given.addresses[seats.indexOf(seat)];
            return address ? raw(address) : null;
          },
        );
      },
    ),
    packed: vectors(
      'O26',
      [
        [{ signers: [a, b, c, d], signatures }, { signatures: signatures.slice(2) }],
        [{ signers: [d, zero, b, a], signatures }, { signers: [d, zero, b, zero] }],
        [{ signers: [a, b, c], signatures }, { signatures: signatures.slice(1) }],
      ],
      (given) => packSignatures(given.signers.map(raw), given.signatures.map(rawSignature)),
    ),
    update: vectors(
      'O12, O27. Invalid signatures are left out, and the contract has the list `current`',
      [
        [
          { network, current: [a, b, c, d], ...next, signatures: signatures.slice(1) },
          { epoch: 9 },
        ],
      ],
      (given) => {
        const list = { ...given, signers: given.signers.map(raw) };
        const digest = signersDigest(raw(given.network), list);
        const valid = given.signatures
          .map(rawSignature)
          .filter((one) => isEvmSignature(digest, one));
        const [step] = updatePath(given.current.map(raw), [{ list, signatures: valid }]);
        return { call: step === undefined ? null : updateCall(list, step.packed), digest };
      },
    ),
  };
}

/** The content of spec/vectors/attestations.json. */
export function attestVectors() {
  const world = fakeWorld(4, 3);
  return {
    ...signatureVectors(),
    rows: rowVectors(),
    queryIds: queryVectors(),
    row: tableRowVectors(world.tip),
    ...listVectors(world),
  };
}
