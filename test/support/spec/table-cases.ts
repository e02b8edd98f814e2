/** Generates reproducible values of the table types. */

import { signedTransactionCodec } from '../../../protocol/account/transaction.ts';
import { byteText } from '../../../protocol/bytes.ts';
import { adversaryShares, jobCodec } from '../../../protocol/job/job.ts';
import { tableErasCodec } from '../../../protocol/ledger/tables/eras.ts';
import { type OrderEntry, orderEntryCodec } from '../../../protocol/ledger/tables/order-store.ts';
import { tableHeadCodec, transitionCodec } from '../../../protocol/ledger/tables/store.ts';
import { rawCid } from '../../../protocol/merkle/cid.ts';
import {
  tableHistoryCodec,
  tableHistoryMagic,
} from '../../../protocol/receipt/table/history-proof.ts';
import {
  proofVersions,
  tableProofCodec,
  tableProofMagic,
} from '../../../protocol/receipt/table/proof.ts';
import type { TableChange } from '../../../protocol/table/encoding/change.ts';
import { orderOf } from '../../../protocol/table/encoding/change.ts';
import {
  type GroupLog,
  groupLogCodec,
  groupResultCodec,
  toldTerms,
} from '../../../protocol/table/encoding/orders.ts';
import { type Gathered, gatheredCodec } from '../../../protocol/table/encoding/rounds.ts';
import {
  partChangesCodec,
  steppedTrieCodec,
  triePartCodec,
} from '../../../protocol/table/encoding/trie-rounds.ts';
import { pageCodec } from '../../../protocol/table/legacy/page.ts';
import {
  roundPartCodec,
  type SteppedPart,
  steppedCodec,
} from '../../../protocol/table/legacy/rounds.ts';
import { orderOutcomesCodec } from '../../../protocol/table/transact/outcomes.ts';
import { patchCodec } from '../../../protocol/table/trie/patch.ts';
import { queriesCodec } from '../../../protocol/table/trie/witness.ts';
import { type Draw, inSix, job, type WireType, wireType } from './wire-cases.ts';

const tokens = 2n ** 64n - 1n;
const cid = (d: Draw) => rawCid(d.digest());
const count = (d: Draw) => d.int(2 ** 48);
export const name = (d: Draw) => `t${d.text(8)}`;
export const page = (d: Draw) => ({
  prefix: d.many(12, () => d.below(2)).join(''),
  cid: cid(d),
  rows: d.int(1_024),
  bytes: d.int(65_536),
});
const size = (d: Draw) => ({
  root: cid(d),
  pages: d.int(2 ** 18, 1),
  rows: count(d),
  bytes: d.int(2 ** 32),
});
const failure = (d: Draw) => ({
  code: d.text(8),
  detail: d.text(8),
  key: d.maybe(() => name(d)),
  line: d.maybe(() => d.int(2 ** 32)),
});
const terms = (d: Draw) => ({ lossExponent: d.int(15, 1), adversary: d.pick(adversaryShares) });
const identity = (d: Draw) => ({ owner: d.digest(), name: name(d), ...terms(d) });
const settings = (d: Draw) => ({
  program: d.maybe(() => cid(d)),
  writers: d.maybe(() => d.many(3, () => d.digest())),
});
const refusals = (d: Draw) => ({ refusals: d.maybe(() => cid(d)), refused: count(d) });
const batch = (d: Draw) => ({
  tag: d.big(tokens),
  batch: d.maybe(() => ({ cid: cid(d), bytes: d.int(2 ** 26, 1) })),
  each: d.maybe(() => name(d)),
  isEdit: d.flag(),
  fuel: BigInt(d.int(2 ** 30, 1)),
  rounds: d.int(8, 1),
});

function change(d: Draw): TableChange {
  const table = d.digest();
  return d.pick<TableChange>([
    { kind: 'create', name: name(d), ...settings(d), ...terms(d) },
    {
      kind: 'apply',
      table,
      ...batch(d),
      program: d.maybe(() => cid(d)),
      expected: d.maybe(() => count(d)),
      budget: d.big(tokens),
    },
    { kind: 'configure', table, ...settings(d) },
    { kind: 'cancel', table, writer: d.digest(), tag: d.big(tokens) },
    { kind: 'delete', table },
    { kind: 'stored', table, root: cid(d), seatSet: d.digest() },
  ]);
}

const stepped = (d: Draw): SteppedPart =>
  d.flag()
    ? {
        kind: 'done',
        part: d.int(63),
        pages: d.many(3, () => page(d)),
        sent: d.maybe(() => cid(d)),
        refused: d.maybe(() => cid(d)),
        bytes: d.int(2 ** 26),
      }
    : { kind: 'failed', part: d.int(63), failure: failure(d) };

const gathered = (d: Draw): Gathered =>
  d.flag()
    ? {
        kind: 'done',
        format: 1,
        ...size(d),
        parts: d.many(3, () => cid(d)),
        messages: count(d),
        partBytes: count(d),
        ...refusals(d),
      }
    : { kind: 'failed', failure: failure(d) };

const head = (d: Draw) => ({
  format: 1 as const,
  ...identity(d),
  ...settings(d),
  createdHeight: count(d),
  version: count(d),
  ...size(d),
  deposit: d.big(tokens),
  transitions: count(d),
  isDeleted: d.flag(),
});
const record = (d: Draw) => ({
  number: count(d),
  ...identity(d),
  writer: d.digest(),
  ...batch(d),
  program: d.maybe(() => cid(d)),
  timeMs: count(d),
  round: d.int(8),
  messages: count(d),
  ...refusals(d),
  version: count(d),
  root: cid(d),
  outcome: d.flag()
    ? { kind: 'done' as const, ...size(d) }
    : { kind: 'failed' as const, failure: failure(d) },
  endedHeight: count(d),
});
const control = (d: Draw) => ({
  owners: d.many(3, () => d.digest(), 1),
  threshold: d.maybe(() => d.int(16, 1)),
  reservesBulk: d.flag(),
});
const controlled = (d: Draw) => ({ control: { ...control(d), since: count(d) } });
const orderFields = (d: Draw) => ({
  tag: d.big(tokens),
  lines: d.bytes(1 + d.below(40)),
  fuel: BigInt(d.int(2 ** 30, 1)),
  rounds: d.int(8, 1),
  program: cid(d),
  expected: d.maybe(() => count(d)),
  budget: d.big(tokens),
});
const small = { size: 'small', entry: 'step' } as const;
const order = (d: Draw) => ({ writer: d.digest(), ...orderFields(d), ...small });
const groupTerms = (d: Draw) => ({
  ...({ allows: 'small', format: 1, patch: null } as const),
  table: d.digest(),
  root: cid(d),
  version: count(d),
  timeMs: count(d),
  rate: d.big(tokens),
  price: d.big(tokens),
  room: count(d),
});
const entryOfResult = (d: Draw) =>
  d.flag()
    ? ({ entry: 'transact', outcomes: d.maybe(() => d.digest()) } as const)
    : ({ entry: 'step' } as const);
const logName = (d: Draw) => ({ cid: cid(d), bytes: d.int(2 ** 20, 1) });

const orderEntry = (d: Draw): OrderEntry =>
  d.flag()
    ? { kind: 'waiting' as const, order: order(d) }
    : {
        kind: 'ended' as const,
        ...small,
        record: { ...record(d), ...(d.flag() && controlled(d)) },
        place: d.int(255),
        count: d.int(256, 1),
        log: d.maybe(() => logName(d)),
        cost: {
          fee: d.big(tokens),
          work: d.big(tokens),
          deposit: d.big(tokens),
          refund: d.big(tokens),
        },
      };

const changeOfRules5 = (d: Draw): TableChange =>
  d.flag()
    ? { kind: 'order', table: d.digest(), ...orderFields(d) }
    : { kind: 'configure', table: d.digest(), ...settings(d), control: control(d) };

const transactionWith = (drawChange: typeof change) => (d: Draw) => ({
  transaction: {
    network: d.digest(),
    account: d.digest(),
    nonce: d.big(tokens),
    latestMs: count(d),
    price: d.big(tokens),
    actions: [{ kind: 'table' as const, change: drawChange(d) }],
  },
  signature: d.bytes(64),
});

/** The types that a verifier of proofs needs. */
export const provedTableTypes: readonly WireType[] = [
  wireType(pageCodec, page),
  wireType(tableHeadCodec, head),
  wireType(transitionCodec, record),
  wireType(tableProofCodec, (d) => ({
    ...{ magic: tableProofMagic, version: 1, state: d.bytes(8 + d.below(40)) },
    about: d.flag()
      ? {
          kind: 'row' as const,
          key: name(d),
          page: page(d),
          index: d.int(2 ** 18 - 1),
          path: d.many(3, () => d.digest()),
          lines: d.bytes(d.below(40)),
        }
      : { kind: 'transition' as const },
  })),
  wireType(tableHeadCodec, (d) => ({ ...head(d), ...controlled(d) }), 'table with control'),
  wireType(orderEntryCodec, orderEntry),
  wireType(tableErasCodec, (d) => ({
    next: count(d),
    version: count(d),
    eras: d.many(3, () => ({
      version: count(d),
      origin: d.pick(['program', 'edit', 'deletion'] as const),
      program: d.maybe(() => cid(d)),
      root: d.maybe(() => cid(d)),
    })),
  })),
  wireType(
    tableHistoryCodec,
    (d) => ({
      magic: tableHistoryMagic,
      version: 2,
      since: count(d),
      programs: d.many(2, () => cid(d)),
      head: d.bytes(8),
      records: d.many(3, () => d.bytes(8)),
      eras: d.bytes(8),
    }),
    'table history with eras',
  ),
  wireType(
    tableHistoryCodec,
    (d) => ({
      magic: tableHistoryMagic,
      version: 3,
      since: count(d),
      programs: d.many(2, () => cid(d)),
      head: d.bytes(8),
      records: d.many(3, () => d.bytes(8)),
      ...(d.flag() && { eras: d.bytes(8) }),
      orders: d.many(3, () => d.bytes(8)),
      decisions: d.many(3, () => d.bytes(8)),
    }),
    'table history with accounts',
  ),
];

const path = (d: Draw) => byteText(d.bytes(d.below(40)));
const span = (d: Draw) => ({ from: path(d), to: d.maybe(() => path(d)) });
const changeLists = (d: Draw) =>
  d.many(3, () => ({
    first: path(d),
    cid: cid(d),
    rows: d.int(2 ** 18, 1),
    bytes: d.int(2 ** 18, 1),
  }));

/** The types that rules 6 add or extend. */
export const trieTypes: readonly WireType[] = [
  wireType(
    tableHeadCodec,
    (d) => ({
      ...head(d),
      format: 2 as const,
      adversary: d.pick(['max', 'quorum'] as const),
      pages: 0,
      bytes: d.int(2 ** 44),
      ...(d.flag() && controlled(d)),
      separator: d.pick([null, '/', 'é:']),
      patch: d.maybe(() => cid(d)),
      createdMs: count(d),
    }),
    'table in rules 6',
  ),
  wireType(
    orderEntryCodec,
    (d) => {
      const entry = orderEntry(d);
      const large = { size: 'large' as const, fuelMax: BigInt(d.int(2 ** 33, 1)) };
      return entry.kind === 'ended'
        ? { ...entry, ...large, ...entryOfResult(d) }
        : {
            ...entry,
            order: {
              ...entry.order,
              ...large,
              ...(d.flag()
                ? { entry: 'transact' as const, hints: null }
                : { entry: 'step' as const }),
            },
          };
    },
    'order in rules 6',
  ),
  wireType(
    signedTransactionCodec,
    transactionWith((d) => ({
      kind: 'configure',
      table: d.digest(),
      ...settings(d),
      ...(d.flag() && { control: control(d) }),
      replaces: d.digest(),
    })),
    'signed transaction that replaces settings',
  ),
  wireType(patchCodec, (d) => ({
    base: cid(d),
    previous: d.maybe(() => cid(d)),
    buckets: d.bytes(8),
    lists: changeLists(d),
  })),
  wireType(triePartCodec, (d) => ({ ...span(d), messages: d.bytes(8), lists: changeLists(d) })),
  wireType(partChangesCodec, (d) => ({ lists: changeLists(d), pieces: d.maybe(() => d.bytes(8)) })),
  wireType(steppedTrieCodec, (d) =>
    d.many(
      3,
      () => {
        const part = stepped(d);
        if (part.kind === 'failed') return part;
        const { pages: _, ...output } = part;
        return { ...output, changes: cid(d) };
      },
      1,
    ),
  ),
  wireType(orderOutcomesCodec, (d) => ({ lines: d.bytes(d.below(40)), outcomes: d.bytes(8) })),
  wireType(queriesCodec, (d) =>
    d.many(
      3,
      () => ({
        ...span(d),
        grain: { rows: count(d), bytes: count(d), bits: d.int(1_864) },
        count: count(d),
      }),
      1,
    ),
  ),
];

const patchName = (d: Draw) => ({ patch: d.maybe(() => cid(d)) });
const trieSize = (d: Draw) => ({ ...size(d), pages: 0, bytes: d.int(2 ** 44) });
const largeFields = (d: Draw) => ({
  fuelMax: BigInt(d.int(2 ** 33, 1)),
  ...(d.flag() && { entry: 'transact' as const }),
});

function largeLog(d: Draw) {
  const terms = { ...groupTerms(d), allows: 'large', format: 1, ...patchName(d) } as const;
  const orders = d.many(2, () => orderOf(d.digest(), { ...orderFields(d), ...largeFields(d) }), 1);
  return { terms, orders };
}

export function transactionLog(d: Draw, rules: number | null): GroupLog {
  const { terms, orders } = largeLog(d);
  const told = {
    owners: control(d).owners,
    createdMs: count(d),
    ...toldTerms(rules ?? 6, rules !== null && d.flag()),
  };
  return {
    terms: { ...terms, allows: 'transactions', format: 2, ...told },
    orders: orders.map((one) =>
      rules !== null && one.entry === 'transact' && d.flag()
        ? { ...one, hints: d.bytes(d.int(8, 1)) }
        : one,
    ),
    outcomes: orders.map(() => d.bytes(d.below(20))),
  };
}

export const trieGroupResult = (d: Draw) => ({
  format: 2 as const,
  profile: null,
  schedule: null,
  ...trieSize(d),
  log: { cid: cid(d), bytes: d.int(10 * 2 ** 20, 1) },
  results: [
    {
      failure: d.maybe(() => failure(d)),
      fuel: BigInt(d.int(2 ** 40)),
      growth: d.int(2 ** 25),
      round: d.int(8),
      messages: d.int(8_192),
      refusals: null,
      refused: d.int(8_192),
      ...entryOfResult(d),
    },
  ],
  ...patchName(d),
});

const transactionThat = (does: string, drawChange: typeof change): WireType =>
  wireType(signedTransactionCodec, transactionWith(drawChange), `signed transaction that ${does}`);

/** The further forms that rules 6 give to earlier types. */
export const sixTypes: readonly WireType[] = [
  inSix(jobCodec, (d) => ({ ...job(d), adversary: 'quorum' as const })),
  transactionThat('creates format 2', (d) => ({
    kind: 'create',
    name: name(d),
    ...settings(d),
    lossExponent: d.int(15, 1),
    adversary: d.pick(['max', 'quorum'] as const),
    separator: d.pick([null, '/', 'é:']),
  })),
  transactionThat('converts a table', (d) => ({
    kind: 'convert',
    table: d.digest(),
    tag: d.big(tokens),
    budget: d.big(tokens),
  })),
  transactionThat('has a large order', (d) => ({
    kind: 'order',
    table: d.digest(),
    ...orderFields(d),
    ...largeFields(d),
  })),
  inSix(transitionCodec, (d) => ({
    ...record(d),
    adversary: 'quorum' as const,
    outcome: { kind: 'done' as const, ...trieSize(d) },
  })),
  inSix(tableErasCodec, (d) => ({
    next: count(d),
    version: count(d),
    eras: [],
    converted: count(d),
  })),
  inSix(gatheredCodec, (d) => ({
    kind: 'done' as const,
    format: 2 as const,
    ...trieSize(d),
    parts: d.many(3, () => cid(d)),
    messages: count(d),
    partBytes: count(d),
    ...refusals(d),
    ...patchName(d),
  })),
  inSix(groupLogCodec, (d) => (d.flag() ? transactionLog(d, null) : largeLog(d))),
  inSix(groupResultCodec, trieGroupResult),
  inSix(tableProofCodec, (d) => {
    const limit = d.maybe(() => d.int(16_384, 1));
    const range = { prefix: name(d), from: name(d), isAfter: d.flag(), limit };
    const about = d.pick([
      { kind: 'trieRow', key: name(d), witness: d.bytes(8) },
      { kind: 'range', range, witness: d.bytes(8) },
      {
        kind: 'outcome',
        line: d.int(8_192, 1),
        leaf: d.bytes(8),
        path: d.many(3, () => d.digest()),
      },
    ] as const);
    return { magic: tableProofMagic, version: proofVersions[about.kind], state: d.bytes(8), about };
  }),
];

export const tableTypes: readonly WireType[] = [
  ...provedTableTypes,
  wireType(tableHistoryCodec, (d) => ({
    magic: tableHistoryMagic,
    version: 1,
    since: count(d),
    programs: d.many(2, () => cid(d), 1),
    head: d.bytes(8),
    records: d.many(3, () => d.bytes(8), 1),
  })),
  wireType(roundPartCodec, (d) =>
    d.many(3, () => ({ page: page(d), messages: d.bytes(d.below(40)) }), 1),
  ),
  wireType(steppedCodec, (d) => d.many(3, () => stepped(d), 1)),
  wireType(gatheredCodec, gathered),
  wireType(signedTransactionCodec, transactionWith(change), 'signed transaction with a table'),
  wireType(
    signedTransactionCodec,
    transactionWith(changeOfRules5),
    'signed transaction with a table in rules 5',
  ),
  wireType(
    signedTransactionCodec,
    (d) => {
      const { transaction, signature } = transactionWith(change)(d);
      const motion = d.pick([{ kind: 'restrict' }, { kind: 'expel', key: d.digest() }] as const);
      return { transaction: { ...transaction, actions: [motion] }, signature };
    },
    'signed transaction with a motion',
  ),
  wireType(
    signedTransactionCodec,
    (d) => {
      const { transaction, signature } = transactionWith(change)(d);
      const limitChange = d.pick([
        { kind: 'space', bytes: d.int(2 ** 50) },
        { kind: 'issue', to: d.digest(), tokens: 1n + d.big(2n ** 64n - 2n) },
        { kind: 'fee', tokens: d.big(2n ** 64n - 1n) },
      ] as const);
      const motion = { kind: 'motion', number: d.int(2 ** 48, 1), change: limitChange } as const;
      return { transaction: { ...transaction, actions: [motion] }, signature };
    },
    'signed transaction with a motion on the limits',
  ),
  wireType(
    tableProofCodec,
    (d) => ({
      magic: tableProofMagic,
      version: 2,
      state: d.bytes(8),
      about: { kind: 'order' as const },
    }),
    'order receipt',
  ),
  wireType(groupLogCodec, (d) => ({
    terms: groupTerms(d),
    orders: d.many(3, () => order(d), 1),
  })),
  wireType(groupResultCodec, (d) => ({
    format: 1 as const,
    profile: null,
    schedule: null,
    ...size(d),
    log: logName(d),
    results: d.many(
      3,
      () => ({
        failure: d.maybe(() => failure(d)),
        fuel: BigInt(d.int(2 ** 40)),
        growth: d.int(2 ** 20),
        round: d.int(8),
        messages: d.int(32),
        refusals: d.maybe(() => cid(d)),
        refused: d.int(32),
        entry: 'step' as const,
      }),
      1,
    ),
  })),
];
