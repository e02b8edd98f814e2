// Goal: a history names exactly the writers and the approving owners that it proves, and counts the rest.
// Method: verify valid, forged and damaged files of a real ledger. Then gather an audit from a node that has
// the records only in its journal. spec-check.whole.test.ts gives the same files to the Python checker.
import { describe, expect, test } from 'vitest';
import { orderProofsCodec } from '../../../node/api-schema/order-proofs.ts';
import { nativeSuite } from '../../../node/base/crypto.ts';
import { ApiError } from '../../../node/client/http/error.ts';
import { auditTable, withheldFromJournal } from '../../../node/client/tables/read/audit.ts';
import type { TableSession } from '../../../node/client/tables/session.ts';
import { verify } from '../../../node/client/verify.ts';
import { hex } from '../../../protocol/bytes.ts';
import { erasKey, tableErasCodec } from '../../../protocol/ledger/tables/eras.ts';
import {
  tableHeadCodec,
  tableKeys,
  transitionCountMax,
} from '../../../protocol/ledger/tables/store.ts';
import { formatCid } from '../../../protocol/merkle/blob.ts';
import { mapUpdate } from '../../../protocol/merkle/map.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { auditTableHistory } from '../../../protocol/receipt/table/history.ts';
import { historyLimits, issueTableHistory } from '../../../protocol/receipt/table/history-proof.ts';
import { issueTableProof } from '../../../protocol/receipt/table/proof.ts';
import { checkpointOf, devPolicy, devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { rounds } from '../../support/effort.ts';
import { proofOf } from '../../support/receipt/state-proof-scene.ts';
import { damaged } from '../../support/receipt/verdict-cases.ts';
import { linesElsewhere } from '../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';
import { accountsScene, nextId } from '../../support/tables/accounts-scene.ts';

reachEveryLine('table', linesElsewhere('table', [[178, 179]]));

const { world, table, groups, parts, honest, forged, asVersion2 } = accountsScene();
const keys: string[] = [0, 1, 2].map((account) => hex(world.address(account)));
const names = [{ key: keys[1]!, name: 'Beta Bank', url: '' }];
const trust = { ...checkpointOf(world.genesis, devPolicy), names };
const auditOf = (bytes: Uint8Array) => auditTableHistory(bytes, devTrust, { suite: nativeSuite });

async function summaryOf(bytes: Uint8Array) {
  const report = await verify(bytes, { trust });
  if (report.kind !== 'table-history' || report.proved === null)
    throw new Error(`${report.reason}`);
  const { writers, unnamedVersions, approvals } = report.proved;
  return {
    writers: Object.fromEntries(writers.map(({ id, versions }) => [keys.indexOf(id), versions])),
    unnamedVersions,
    approvers: approvals.map(({ signatures }) =>
      signatures.map(({ owner }) => keys.indexOf(owner)).sort(),
    ),
    text: report.facts
      .flatMap(({ name, text, details = [] }) => [`${name}: ${text}`, ...details])
      .join('\n'),
  };
}

test('names the writers of successful orders, once for each version, and the owners who signed', async () => {
  for (const bytes of [honest.all, honest.withoutEras]) {
    const { text, ...summary } = await summaryOf(bytes);
    expect(summary).toEqual({ writers: { 1: 1, 2: 2 }, unnamedVersions: 0, approvers: [[0, 1]] });
    expect(text).toContain(`writer: "Beta Bank", ${keys[1]}, 1 version`);
    expect(text).toContain(
      `2 owners signed an approval of program ${formatCid(nextId)}, used from version 3`,
    );
    expect(text).toContain(`"Beta Bank", ${keys[1]}, in a transaction`);
    expect(text).not.toContain('not shown');
  }
});

test('says what a file leaves out', async () => {
  const { text, ...summary } = await summaryOf(honest.lastGroup);
  expect(summary).toEqual({ writers: { 2: 1 }, unnamedVersions: 1, approvers: [[]] });
  expect(text).toMatch(/writer: not shown for 1 version\napproval: not shown for program/);
  expect(await summaryOf(honest.oneApproval)).toMatchObject({
    unnamedVersions: 2,
    approvers: [[1]],
  });
});

test.each(forged)('refutes %s', (_, bytes) => {
  expect(auditOf(bytes)).toMatchObject({ verdict: 'refuted', code: 'AUDIT_TABLE_ACCOUNTS' });
});

test('no changed bit verifies', () => {
  expect(auditOf(asVersion2).code).toBe('TABLE_PROOF_MALFORMED');
  const approval = honest.oneApproval;
  // A file ends with its decisions.
  const inApproval = Array.from({ length: rounds(parts.decisions[0]!.length) }, (_, at) => {
    const place = approval.length - 1 - ((at * 37) % parts.decisions[0]!.length);
    return [`byte ${place}`, approval.with(place, approval[place]! ^ (1 << (at % 8)))] as const;
  });
  for (const [name, bytes] of [...damaged(['all', honest.all], rounds(600)), ...inApproval])
    expect(auditOf(bytes).verdict, name).not.toBe('verified');
});

describe('an audit of versions whose records have left the state', () => {
  const head = world.head(table);
  const eras = tableErasCodec.decode(proofOf(world, erasKey(table)).value!);
  const entryOf = (key: Uint8Array) => {
    const { value, mapProof } = proofOf(world, key);
    return { value: value!, mapProof };
  };
  const receiptOf = (number: number) =>
    issueTableProof(parts.records[number]!, { kind: 'transition' });
  const lack = (): never => {
    const detail = {
      code: 'API_TABLE_UNKNOWN',
      status: 404,
      title: '',
      remedy: '',
      retryable: false,
    };
    throw new ApiError(detail, 'unknown');
  };

  /** A node with the records from `oldest` on, the eras from `firstEra` on, and no record of the last `skipped` versions. */
  function nodeWith({
    skipped = transitionCountMax,
    oldest = 0,
    firstEra = 0,
    ordersOf = (number: number) => groups[number - 1]!,
  }) {
    const later = { version: head.version + skipped, next: head.transitions + skipped };
    const map = mapUpdate(world.tip.map, [
      {
        key: tableKeys.head(table),
        value: tableHeadCodec.encode({ ...head, version: later.version, transitions: later.next }),
      },
      {
        key: erasKey(table),
        value: tableErasCodec.encode({ ...eras, ...later, eras: eras.eras.slice(firstEra) }),
      },
    ]);
    const advice: string[] = [];
    const session = {
      node: {
        stateProof: async (key: Uint8Array) => stateProofCodec.encode(proofOf(world, key, { map })),
      },
      ask: {
        receipt: async (_: Uint8Array, number: number) =>
          number >= oldest && number < head.transitions ? receiptOf(number) : lack(),
        orderProofs: async (_: Uint8Array, number: number) =>
          orderProofsCodec.encode({
            receipt: receiptOf(number),
            entries: ordersOf(number).map(entryOf),
          }),
        transitions: async () => ({ data: [] }),
        changes: async () => lack(),
      },
      genesis: world.genesis,
      network: world.rules.network,
      trust,
      suite: nativeSuite,
      signal: new AbortController().signal,
      advise: (text: string) => void advice.push(text),
    } as unknown as TableSession;
    const audit = (options: Parameters<typeof auditTable>[2] = {}) =>
      auditTable(session, table, {
        since: 1,
        programs: parts.programs,
        suite: nativeSuite,
        ...options,
      });
    return { audit, advice };
  }
  const all = { writers: { 1: 1, 2: 2 }, unnamedVersions: transitionCountMax };

  test('takes them from the journal, and keeps what a saved file has', async () => {
    const { evidence } = await nodeWith({}).audit();
    expect(await summaryOf(evidence)).toMatchObject(all);
    const short = await nodeWith({ oldest: 2 }).audit();
    expect(await summaryOf(short.evidence)).toMatchObject({
      unnamedVersions: transitionCountMax + 1,
    });
    expect(
      await summaryOf((await nodeWith({}).audit({ saved: short.evidence })).evidence),
    ).toMatchObject(all);
    const resumed = await nodeWith({ oldest: 3 }).audit({ saved: honest.all });
    expect(await summaryOf(resumed.evidence)).toMatchObject({ ...all, approvers: [[0, 1]] });
  });

  test('leaves out a group for which the node hides an order', async () => {
    const { audit, advice } = nodeWith({ ordersOf: (number) => groups[number - 1]!.slice(0, 2) });
    expect((await summaryOf((await audit()).evidence)).writers).toEqual({ 2: 1 });
    expect(advice).toEqual([expect.stringContaining('some writers are not shown')]);
  });

  test('stops at the limits of the file', async () => {
    const { records, orders } = historyLimits;
    try {
      for (const limits of [
        { records: 1, orders },
        { records, orders: 4 },
      ]) {
        Object.assign(historyLimits, limits);
        const { audit, advice } = nodeWith({});
        const { evidence } = await audit({ saved: (await audit()).evidence });
        expect((await summaryOf(evidence)).writers).toEqual({ 2: 1 });
        expect(advice.at(-1)).toContain('is full');
      }
    } finally {
      Object.assign(historyLimits, { records, orders });
    }
  });

  test('continues a full file only if the eras cover the new versions', async () => {
    const saved = issueTableHistory({
      ...parts,
      records: [parts.records[1]!],
      orders: [],
      decisions: [],
    });
    const { records } = historyLimits;
    try {
      Object.assign(historyLimits, { records: 1 });
      expect((await nodeWith({ skipped: 0 }).audit({ saved })).report.verdict).toBe('verified');
      await expect(nodeWith({ skipped: 0, firstEra: 3 }).audit({ saved })).rejects.toMatchObject({
        code: 'TABLE_AUDIT_FILE',
      });
    } finally {
      Object.assign(historyLimits, { records });
    }
  });

  test('notices if the journal omits the record that decides the allowed program', () => {
    const records = world.records(table);
    const history = {
      since: 2,
      head: { ...head, transitions: head.transitions + transitionCountMax },
    };
    expect(withheldFromJournal({ ...history, records })).toBeNull();
    expect(withheldFromJournal({ ...history, records: records.toSpliced(1, 1) })).toBe(1);
  });
});
