/**
 * Generates the vectors in spec/vectors: the outputs of the specification's functions for sample inputs.
 */

import { partitionsSum, sumDigest } from '../../../node/engines/sql/stages/exchange.ts';
import { foldPlan, noiseSeed, saltInput } from '../../../protocol/algebra/execution-order.ts';
import { itemSalt } from '../../../protocol/algebra/legacy/work.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { voteMessage } from '../../../protocol/consensus/message.ts';
import { leaderOf } from '../../../protocol/consensus/seats.ts';
import type { HashDomain, SignatureDomain } from '../../../protocol/crypto/domain.ts';
import { type Digest, hash, sha256, uint64 } from '../../../protocol/crypto/hash.ts';
import {
  portableKeys,
  seatSecrets,
  signedMessage,
  verifySignature,
} from '../../../protocol/crypto/signature.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { vrfProver, vrfVerify } from '../../../protocol/crypto/vrf.ts';
import { type AdversaryName, assumedAdversary, jobId } from '../../../protocol/job/job.ts';
import { messageHash } from '../../../protocol/job/statement.ts';
import { blockItemCodec } from '../../../protocol/ledger/block.ts';
import { networkId, seatSetHash } from '../../../protocol/ledger/genesis.ts';
import { headerHash } from '../../../protocol/ledger/header.ts';
import { recordCodec } from '../../../protocol/ledger/job-record.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { tableHolders } from '../../../protocol/ledger/tables/storing.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { inclusionProof, leafHash, listRoot } from '../../../protocol/merkle/list.ts';
import {
  emptyMap,
  mapLeafHash,
  mapPath,
  mapRoot,
  mapUpdate,
} from '../../../protocol/merkle/map.ts';
import { type MapProof, proveKey, verifyMapProof } from '../../../protocol/merkle/proof.ts';
import { ratio } from '../../../protocol/ratio.ts';
import { auditReceipt } from '../../../protocol/receipt/job/audit.ts';
import { parseReceipt } from '../../../protocol/receipt/job/receipt.ts';
import { claimMessage, saltedLeaves } from '../../../protocol/receipt/table/statement.ts';
import { devSeat } from '../../../protocol/receipt/trust/dev-keys.ts';
import { genesisHeader } from '../../../protocol/receipt/trust/genesis-header.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { laneTable, tableRisk } from '../../../protocol/sampling/accept-table.ts';
import { beaconInput, nextBeacon } from '../../../protocol/sampling/beacon.ts';
import { drawId, drawSeats } from '../../../protocol/sampling/draw.ts';
import { drawPlan } from '../../../protocol/sampling/plan.ts';
import { tableAddress } from '../../../protocol/table/encoding/change.ts';
import { bucketOf, holdersOf } from '../../../protocol/table/holders.ts';
import { emptyTableList } from '../../../protocol/table/legacy/page.ts';
import { parseJsonText, valueText } from '../../../protocol/table/row.ts';
import { runTransition, type TransitionResult } from '../../../protocol/table/table.ts';
import { leafOfWork, subtaskWork } from '../lane/work-commitments.ts';
import { devWorld } from '../ledger/world.ts';
import { conservationCases, conservationVector } from '../machines/conservation-cases.ts';
import { scene } from '../receipt/scene.ts';
import { TableHost } from '../tables/model.ts';
import { sevenTypes } from './certificate-cases.ts';
import { certificateVectors } from './certificate-vectors.ts';
import { orderVectors } from './order-vectors.ts';
import { scanVectors } from './scan-vectors.ts';
import { eightTypes } from './schedule-cases.ts';
import { signatureVectors } from './signature-vectors.ts';
import { elementSum, exchangeCases, exchangeVector } from './stage-cases.ts';
import { sixStatementType } from './statement-types.ts';
import { provedTableTypes, sixTypes, trieTypes } from './table-cases.ts';
import { timeVectors } from './time-vectors.ts';
import { trieVectors } from './trie-vectors.ts';
import { type Json, plain, type Vectors, vectors } from './vector-cases.ts';
import { fourTypes, wireTypes } from './wire-cases.ts';
import { withoutTags } from './wire-of-form.ts';

const some = (name: string): Digest => hash('dev', 'vector', name);

/**
 * Sample values of each type with their encodings: one for each combination of kinds and nulls, up to
 * four.
 */
function typeVectors(): Readonly<Record<string, Json>> {
  const ofNodes = ['order outcomes', 'trie queries', 'lane proof'];
  const six = [...trieTypes, ...sixTypes, sixStatementType];
  const all = [
    ...wireTypes,
    ...fourTypes,
    ...provedTableTypes,
    ...six,
    ...sevenTypes,
    ...eightTypes,
  ];
  const published = all.filter(({ name }) => !ofNodes.includes(name));
  const samples = published.map(({ name, codec, value }) => {
    const kinds = new Map<string, Json>();
    for (let index = 0; index < 64 && kinds.size < 4; index++) {
      const json = JSON.stringify(plain(kindly(withoutTags(value(index), codec.shape))), hexPaths);
      const key = [...json.matchAll(/"kind":"[^"]*"|null/g)].join();
      const bytes = plain(codec.encode(value(index)));
      if (!kinds.has(key)) kinds.set(key, { value: JSON.parse(json) as Json, bytes });
    }
    return [name, [...kinds.values()]] as const;
  });
  return Object.fromEntries(samples);
}

/** The code holds the paths of a change list and of a part as text, with one character for each byte. */
function hexPaths(this: object, name: string, value: unknown): unknown {
  const isPath =
    name === 'first' ? 'cid' in this : ['from', 'to'].includes(name) && 'lists' in this;
  return isPath && typeof value === 'string' ? Buffer.from(value, 'latin1').toString('hex') : value;
}

/**
 * The code represents a subtask's result with an `ok` flag, where the specification has a tagged union.
 */
function kindly(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(kindly);
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  const { ok, ...rest } = value as Record<string, unknown>;
  if (ok === true) return { kind: 'ok', ...rest };
  if (ok === false)
    return rest.class === 'combine-failed'
      ? { kind: 'combine-failed' }
      : { kind: 'failed', ...rest };
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, kindly(one)]));
}

function cryptoVectors(): Readonly<Record<string, Vectors>> {
  const seeds = ['first', 'second'].map(some);
  const keys = portableKeys(seeds[0]!);
  const message = signedMessage('job', some('network'), utf8('a body'));
  const signature = keys.sign(message);
  // The same S modulo the order of the base point, in 32 bytes.
  const order = 2n ** 252n + 27_742_317_777_372_353_535_851_937_790_883_648_493n;
  const scalar =
    signature.slice(32).reduceRight((sum, byte) => sum * 256n + BigInt(byte), 0n) + order;
  const larger = signature.map((byte, at) =>
    at < 32 ? byte : Number((scalar >> BigInt(8 * (at - 32))) & 255n),
  );
  const identity = new Uint8Array(32).with(0, 1);
  const signed = { publicKey: keys.publicKey, message, signature };
  return {
    hash: vectors(
      'K1',
      [
        { domain: 'header', parts: [] },
        { domain: 'dev', parts: [{ text: 'seat' }, { integer: 7 }] },
        { domain: 'message', parts: [{ bytes: some('part') }, { bytes: new Uint8Array() }] },
      ],
      ({ domain, parts }) =>
        hash(
          domain as HashDomain,
          ...parts.map(
            (part: { text?: string; integer?: number; bytes?: Uint8Array }) =>
              (part.text ?? part.integer ?? part.bytes)!,
          ),
        ),
    ),
    secrets: vectors('K2', seeds, seatSecrets),
    message: vectors(
      'K3',
      [{ purpose: 'reveal', network: some('network'), body: utf8('a body') }],
      (of) => signedMessage(of.purpose as SignatureDomain, of.network, of.body),
    ),
    signature: vectors(
      'K4 to K8',
      [
        signed,
        { ...signed, message: utf8('another message') },
        { ...signed, signature: larger },
        { ...signed, publicKey: identity, signature: new Uint8Array(64).with(0, 1) },
      ],
      (of) => verifySignature(of.publicKey, of.message, of.signature),
    ),
    vrf: vectors(
      'K10 to K14',
      seeds.map((seed) => ({ secretKey: seatSecrets(seed).vrf, input: some('input') })),
      ({ secretKey, input }) => {
        const { publicKey } = vrfProver(secretKey);
        const { proof } = vrfProver(secretKey).prove(input);
        return { publicKey, proof, output: vrfVerify(publicKey, input, proof) };
      },
    ),
    stream: vectors(
      'K16 to K18',
      [
        {
          seed: some('stream'),
          below: [1, 2, 10, 1_000, 3 * 2 ** 30, 3 * 2 ** 30, 2 ** 32, 6, 7, 8, 9],
        },
      ],
      ({ seed, below }) => {
        const chance = stream(seed);
        return below.map((n) => chance.below(n));
      },
    ),
    shuffle: vectors(
      'K19',
      [1, 2, 20].map((n) => ({ seed: some('stream'), n })),
      ({ seed, n }) => [...stream(seed).shuffled(n)],
    ),
    devSeat: vectors('V1, K15', [0, 6], devSeat),
  };
}

function merkleVectors(): Readonly<Record<string, Vectors>> {
  const entries = Array.from({ length: 7 }, (_, at) => utf8(`entry ${at}`));
  const map = mapUpdate(
    emptyMap,
    entries.map((key, at) => ({ key, value: uint64(at) })),
  );
  const key = entries[3]!;
  const other = utf8('another key');
  const shown = (of: Uint8Array, value: Uint8Array | null, proof: MapProof) => ({
    ...{ root: mapRoot(map), key: of, value, proof },
  });
  return {
    listRoot: vectors(
      'M1, M2',
      [0, 1, 2, 3, 7].map((n) => entries.slice(0, n)),
      listRoot,
    ),
    inclusion: vectors(
      'M3, M4',
      [0, 3, 6].map((index) => ({ entries, index })),
      ({ index }) => inclusionProof(entries, index),
    ),
    mapRoot: vectors(
      'M9 to M16',
      [0, 1, 2, 7].map((n) =>
        entries.slice(0, n).map((of, at) => ({ key: of, value: uint64(at) })),
      ),
      (held) => mapRoot(mapUpdate(emptyMap, held)),
    ),
    mapProof: vectors(
      'M17 to M22',
      [
        shown(key, uint64(3), proveKey(map, key)),
        shown(key, uint64(4), proveKey(map, key)),
        shown(key, null, proveKey(map, key)),
        ...entries
          .map((_, at) => utf8(`absent ${at}`))
          .map((of) => shown(of, null, proveKey(map, of))),
        shown(other, null, proveKey(map, key)),
      ],
      (of) => verifyMapProof(of.root, of.key, of.value, of.proof),
    ),
    blobCid: vectors(
      'M25, M26',
      [0, 1, 262_144, 262_145, 600_000].map((zeros) => ({ zeros })),
      ({ zeros }) => blobCid(new Uint8Array(zeros)),
    ),
  };
}

function samplingVectors(): Readonly<Record<string, Vectors>> {
  const [network, beacon] = [some('network'), some('beacon')];
  const words = (of: {
    adversary: AdversaryName;
    seats: number;
    lossExponent: number;
    skippedViews: number;
  }) => ({
    ...of,
    adversary: assumedAdversary(of.adversary),
  });
  const link = { parentBeacon: beacon, epoch: 0, view: 12 };
  return {
    leader: vectors(
      'C1',
      [0, 1, 2, 3, 4, 5, 700].map((view) => ({
        network,
        leaderSeed: beacon,
        epoch: 0,
        view,
        seats: 5,
      })),
      leaderOf,
    ),
    draw: vectors(
      'S17, S20',
      [7, 64].map((seats) => ({
        network,
        height: 9,
        blockHash: some('block'),
        wave: 1,
        beacon,
        seats,
      })),
      (of) => ({ order: drawSeats(of), drawId: drawId(of) }),
    ),
    plan: vectors(
      'S6 to S11, S27, S28',
      [
        { seats: 7, adversary: 'max' as const, lossExponent: 9, skippedViews: 0 },
        { seats: 64, adversary: '1/5' as const, lossExponent: 6, skippedViews: 0 },
        { seats: 64, adversary: '1/10' as const, lossExponent: 6, skippedViews: 3 },
        { seats: 1_024, adversary: '1/20' as const, lossExponent: 9, skippedViews: 0 },
        ...[4, 5, 6, 7, 1_024].map((seats) => ({
          seats,
          adversary: 'quorum' as const,
          lossExponent: 1,
          skippedViews: 0,
        })),
      ],
      (of) => {
        const { adversarial, perLane, lanesMax } = drawPlan(words(of));
        return { adversarial, perLane, lanesMax };
      },
    ),
    acceptTable: vectors(
      'S1, S2, S23',
      [
        { seats: 64, adversarial: 13, lossExponent: 9, least: 1 },
        { seats: 64, adversarial: 21, lossExponent: 3, least: 1 },
        { seats: 200, adversarial: 10, lossExponent: 6, least: 5 },
        { seats: 7, adversarial: 2, lossExponent: 2, least: 1 },
      ],
      ({ seats, adversarial, lossExponent, least }) => {
        const loss = ratio(1n, 10n ** BigInt(lossExponent));
        const table = laneTable({ seats, adversarial, loss, votesMin: least });
        const risk = tableRisk(table, adversarial)!;
        const needed = Array.from({ length: 12 }, (_, others) => table.needed(others));
        return { needed, risk: `${risk.numerator}/${risk.denominator}` };
      },
    ),
    beacon: vectors('S21, S22', [{ ...link, output: new Uint8Array(64).fill(5) }], (of) => ({
      input: beaconInput(of.parentBeacon, of.epoch, of.view),
      beacon: nextBeacon(of),
    })),
  };
}

function algebraVectors(): Readonly<Record<string, Vectors>> {
  const [beacon, job, saltKey] = [some('beacon'), some('job'), some('salt key')];
  const seat = { beacon, job, subtask: 3, wave: 0, seat: 5 };
  return {
    noise: vectors(
      'N1 to N4',
      [1, 2, 3, 12].map((items) => ({ ...seat, items })),
      (of) => {
        const seed = noiseSeed(of);
        return { seed, plan: foldPlan(seed, of.items) };
      },
    ),
    salt: vectors(
      'N5, N6',
      [{ drawId: beacon, job, lane: 2, saltKey, subtask: 3, item: 40 }],
      (of) => ({
        input: saltInput(of.drawId, of.job, of.lane),
        salt: itemSalt(of.saltKey, of.subtask, of.item),
      }),
    ),
    work: vectors(
      'N12 to N17',
      [1, 4].map((items) => ({
        ...{ saltKey, subtask: 3, first: 40, plan: foldPlan(noiseSeed(seat), items) },
        values: Array.from({ length: items }, (_, at) => some(`value ${at}`)),
        folds: Array.from({ length: items - 1 }, (_, at) => some(`fold ${at}`)),
      })),
      ({ values, saltKey: key, ...trace }) => {
        const items = values.map((valueHash) => ({ ok: true, valueHash }) as const);
        const work = subtaskWork({ ...trace, items }, key);
        return { rootA: work.rootA, rootB: work.rootB, leaf: leafOfWork(work) };
      },
    ),
  };
}

/** A receipt for a job with a liar, a silent seat and later waves, and all its intermediate hashes. */
function receiptVectors(): Json {
  const made = scene({
    seats: 7,
    network: (seats) => devWorld(seats, 1),
    roles: { 1: 'lie', 3: 'silent' },
  });
  const receipt = parseReceipt(made.bytes);
  const { genesis } = made.world;
  const { final, votes, headers, job, lanes, program } = receipt;
  const network = networkId(genesis);
  const id = jobId(job.job);
  const path = mapPath(stateKeys.job(id));
  const record = recordCodec.decode(receipt.record);
  const headerAt = (height: number) => headers.find((one) => one.header.height === height)!.header;
  const subject = { kind: 'final', epoch: 0, view: final.view, block: headerHash(final) } as const;
  const reports = auditReceipt(made.bytes, devTrust).lanes!;
  const gives = {
    network,
    seatSet: seatSetHash(0, genesis.seats),
    headerOfHeight0: headerHash(genesisHeader(genesis)),
    finalHeader: headerHash(final),
    messageOfFirstVote: voteMessage(network, subject, votes[0]!.seat),
    headers: headers.map(({ header }) => ({ height: header.height, id: headerHash(header) })),
    job: id,
    leafOfJobInItsBlock: leafHash(blockItemCodec.encode({ kind: 'job', signed: job })),
    pathOfRecord: path,
    leafOfRecord: mapLeafHash(path, sha256(receipt.record)),
    program: blobCid(program),
    lanes: lanes.map(({ log }, lane) => ({
      draws: record.lanes[lane]!.waves.map(({ base }, wave) => {
        const { beacon } = headerAt(base + 1);
        return drawId({
          network,
          height: base,
          blockHash: headerHash(headerAt(base)),
          wave,
          beacon,
        });
      }),
      seats: reports[lane]!.seats,
      messages: log.map(({ signed }) => messageHash(signed)),
      logRoot: record.lanes[lane]!.logRoot,
      laneRoot: record.lanes[lane]!.claim!.laneRoot,
      value: record.lanes[lane]!.claim!.valueCid,
    })),
  };
  return { trust: 'dev', receipt: plain(made.bytes), gives: plain(gives) };
}

function tableVectors(): Readonly<Record<string, Vectors>> {
  const defaults = {
    table: some('table'),
    writer: some('writer'),
    timeMs: 0,
    each: null,
    fuel: 1n,
  };
  return {
    address: vectors(
      'Z31',
      [{ network: some('network'), owner: some('owner'), name: 'bänk' }],
      ({ network, owner, name }) => tableAddress(network, owner, name),
    ),
    value: vectors(
      'Z2',
      [
        '{"b": [1.50, -0, 1e2, 1e-7], "a": "\\u00e9\\u001f"}',
        '{"\\ufb33":1,"\\ud83d\\ude00":0.000001}',
      ],
      (text) => valueText(parseJsonText(text)),
    ),
    statementTree: vectors(
      'Z93',
      [['["nobody",null]'], ['["a",1]', '["b",{"cents":2}]', '["é",[]]']].map((lines) => ({
        seed: some('seed'),
        lines,
      })),
      ({ seed, lines }) => {
        const leaves = saltedLeaves(seed, lines.map(utf8));
        return { leaves, root: listRoot(leaves) };
      },
    ),
    statementMessage: vectors(
      'Z94, Z115',
      [
        {
          program: blobCid(utf8('program')),
          isEdit: false,
          control: { ownerCount: 3, threshold: null, since: 5 },
        },
        { program: null, isEdit: true, control: null },
        {
          program: null,
          isEdit: false,
          control: null,
          adversary: 'quorum' as const,
          isConversion: true,
        },
      ].map((terms) => ({
        network: some('network'),
        claim: {
          seatSet: some('seats'),
          owner: some('owner'),
          name: 'bänk',
          lossExponent: 9,
          adversary: '1/5' as const,
          ...terms,
          version: 7,
          fromMs: 1_800_000_000_000,
          untilMs: 1_800_000_060_000,
          count: 3,
          root: some('root'),
        },
      })),
      ({ network, claim }) => claimMessage(network, claim),
    ),
    holderCount: vectors(
      'Z21, Z146, S26',
      [6, 7].flatMap((seats) =>
        (['1/20', '1/5', 'max', 'quorum'] as const).map((adversary) => ({ seats, adversary })),
      ),
      (given) => {
        const seats = Array.from({ length: given.seats }, (_, at) => devSeat(at));
        return tableHolders(given, { seats, seatSet: some(`${given.seats} seats`) })[0]!.length;
      },
    ),
    holders: vectors(
      'Z20, Z21',
      ['', '1', '0110101'].map((prefix) => ({
        table: some('table'),
        prefix,
        seats: 7,
        adversarial: 1,
      })),
      ({ table, prefix, seats, adversarial }) => {
        const all = {
          seats: Array.from({ length: seats }, (_, at) => devSeat(at)),
          seatSet: some('seats'),
        };
        return holdersOf(all, 2 * adversarial + 1)[bucketOf(table, prefix)];
      },
    ),
    pages: vectors(
      'Z1, Z3 to Z5. The key of row i is U+FF5E, or U+1F600 if i is odd, and then i; its value has so many letters x',
      [
        { rows: 1, letters: 0 },
        { rows: 1_024, letters: 1 },
        { rows: 1_025, letters: 1 },
        { rows: 24, letters: 16_000 },
      ],
      ({ rows, letters }) => {
        const host = new TableHost();
        const lines = Array.from({ length: rows }, (_, at) => [
          `${at % 2 === 0 ? '\uff5e' : '\u{1f600}'}${at}`,
          'x'.repeat(letters),
        ]);
        const input = {
          ...defaults,
          root: emptyTableList.cid,
          batch: host.batch(lines),
          isEdit: true,
          rounds: 1,
        };
        const { root } = host.run(runTransition(input)) as TransitionResult;
        return { pages: host.pages(root), root };
      },
    ),
  };
}

export function machineVectors(
  settings = Object.values(conservationCases).flatMap((some) => Object.entries(some)),
): Readonly<Record<string, Vectors>> {
  const cases = settings
    .map((one) => conservationVector(...one))
    .map(({ given, gives }) => ({ given: plain(given), gives: plain(gives) }));
  return { conservation: { lines: 'U1 to U9', cases } };
}

function stageVectors(): Readonly<Record<string, Vectors>> {
  const elements = [1, 2].flatMap((tag) =>
    [new Uint8Array(4), some('piece')].map((content) => ({ tag, content })),
  );
  return {
    exchange: vectors('I12, I13', exchangeCases, exchangeVector),
    elementDigest: vectors('I8, I10', elements, ({ tag, content }) =>
      sumDigest(elementSum(tag, content)),
    ),
    partitionsDigest: vectors('I8 to I10', [0, 1, 70, 3, 64, 65], (count) =>
      sumDigest(partitionsSum(count)),
    ),
  };
}

/** The files in spec/vectors that this module generates, by name. */
export function makeSpecVectors(): Readonly<Record<string, unknown>> {
  return {
    types: typeVectors(),
    crypto: cryptoVectors(),
    merkle: merkleVectors(),
    sampling: samplingVectors(),
    algebra: algebraVectors(),
    receipt: receiptVectors(),
    table: tableVectors(),
    trie: trieVectors(),
    time: timeVectors(),
    orders: orderVectors(),
    certificates: certificateVectors(),
    scans: scanVectors(),
    machine: machineVectors(),
    stages: stageVectors(),
    signatures: signatureVectors(),
  };
}
