/**
 * Checks that the job record of a receipt is final: network, votes, record and headers.
 *
 * Every kind of proof starts from a final block header. This folder has the parts that they share:
 *
 * - `votes.ts` checks the quorum of votes that makes a header final, and `handover.ts` proves the
 *   seats of a later epoch from those of an earlier one.
 * - `inclusion.ts` proves block items and older headers under a final header.
 * - `chain-time.ts`, `early-votes.ts` and `signers.ts` detect signatures that a reader cannot rely on.
 * - `verdict.ts` turns the findings of an audit into a verdict, and `trace.ts` records its hashes.
 * - `magic.ts` and `kind.ts` recognize a file by its first bytes.
 *
 * The formats and their audits are in the subfolders: `job/` for job receipts, `state/` for state
 * proofs, and `table/` for rows and transitions. `trust/` has the trust file that all audits need.
 */
import { assert, mark } from '../assert.ts';
import { hex, sameBytes } from '../bytes.ts';
import { tryDecode } from '../codec/codec.ts';
import type { Digest } from '../crypto/hash.ts';
import type { CryptoSuite } from '../crypto/suite.ts';
import { jobId } from '../job/job.ts';
import {
  type Genesis,
  genesisCodec,
  hasEpochs,
  networkId,
  type Seat,
  seatSetHash,
} from '../ledger/genesis.ts';
import { type Header, headerHash } from '../ledger/header.ts';
import {
  featuresOfJob,
  hasPartLanes,
  type JobPlan,
  type JobRecord,
  recordCodec,
} from '../ledger/job-record.ts';
import { stateKeys } from '../ledger/state.ts';
import { verifyInclusion } from '../merkle/list.ts';
import { verifyMapProof } from '../merkle/proof.ts';
import { isKnownVersion, versionAt } from '../versions.ts';
import { isFuture, whyImpossible } from './chain-time.ts';
import { followHandovers, type SeatSet } from './handover.ts';
import { neededHeights } from './job/heights.ts';
import type { Receipt } from './job/receipt.ts';
import { type Signers, signersOf } from './signers.ts';
import { type ProofTrace, traceHashes, traceSignatures } from './trace.ts';
import { genesisHeader } from './trust/genesis-header.ts';
import { confirmedRenewal, otherSuccession, staleSeats } from './trust/renewal.ts';
import { isDevGenesis, sameSeats, type Trust } from './trust/trust.ts';
import { type CheckOutcome, cannotTell, fails, holds } from './verdict.ts';
import { finalVotesFault } from './votes.ts';

/** The network of a receipt or state proof. */
export type Network = {
  readonly genesis: Genesis;
  readonly id: Digest;
  readonly suite: CryptoSuite;
  /** Its seats and their digest: the seats of the genesis, or of the epoch that drew a job. */
  readonly seats: readonly Seat[];
  readonly seatSet: Digest;
  /** Whether the reader trusts it. */
  readonly known: boolean;
};

/** @see spec/protocol/receipt.md V12 to V15 */
export function checkNetwork(
  carried: { readonly genesis: Uint8Array; readonly version?: number; readonly final?: Header },
  trust: Trust | null,
  suite: CryptoSuite,
): CheckOutcome<Network> {
  const genesis = tryDecode(genesisCodec, carried.genesis);
  if (genesis === null) {
    mark('V13');
    return cannotTell(
      'AUDIT_GENESIS',
      'this release cannot decode the genesis in the file; try a newer release',
    );
  }
  const id = networkId(genesis);
  const { seats } = genesis;
  const network = { genesis, id, suite, seats, seatSet: seatSetHash(0, seats) };
  const name = `network ${short(id)} (${seats.length} validators at genesis)`;
  // A file has the version of its latest header.
  const version = versionAt(carried.final ?? {}, genesis);
  const isOfReceipt = carried.version === undefined || carried.version === version;
  if (!isKnownVersion(genesis.version) || !isKnownVersion(version) || !isOfReceipt) {
    mark('V13');
    return cannotTell(
      'AUDIT_NETWORK_VERSION',
      `${name} uses protocol version ${version}, which this release does not support or which ` +
        "does not match the file's version",
    );
  }
  const unknown = (code: string, because: string): CheckOutcome<Network> => {
    mark('V14');
    return cannotTell(code, because, { ...network, known: false });
  };
  if (trust === null)
    return unknown(
      'AUDIT_NO_TRUST',
      `the file is from ${name}, but you have not specified which network you trust`,
    );
  if (trust.kind === 'dev') {
    mark('V12');
    if (!isDevGenesis(genesis))
      return unknown('AUDIT_OTHER_NETWORK', `${name} is not a development network`);
    mark('V15');
    const because = `${name} is a development network; its keys are public, so anyone could have made this file`;
    return holds(because, { ...network, known: true });
  }
  if (!sameBytes(trust.network, id))
    return unknown(
      'AUDIT_OTHER_NETWORK',
      `the file is from ${name}, but your trust file is for network ${short(trust.network)}`,
    );
  const agrees =
    sameBytes(trust.headerHash, headerHash(genesisHeader(genesis))) &&
    sameSeats(trust.seats, genesis.seats);
  if (!agrees)
    return unknown(
      'AUDIT_TRUST_CONTRADICTION',
      `your trust file is for ${name}, but has a different genesis header or validator set; ` +
        'get a new copy of the trust file',
    );
  mark('V15');
  return holds(`${name} matches your trust file`, { ...network, known: true });
}

/** The first digits of a digest, for display. */
export function short(digest: Uint8Array): string {
  return hex(digest).slice(0, 12);
}

/** A final header, and the seat sets from the genesis up to that header. */
export type Finality = {
  readonly final: Header;
  readonly sets: readonly SeatSet[];
  readonly signers: Signers;
};

/** @see spec/protocol/receipt.md V16, V17 */
export function checkFinality(
  signed: Pick<Receipt, 'final' | 'votes' | 'handovers'>,
  network: Network,
  trust: Trust | null,
  nowMs: number | undefined,
  trace?: ProofTrace,
): CheckOutcome<Finality> {
  const votes: ProofTrace = [];
  const outcome = checkFinalHeader(signed, network, trust, nowMs, trace && votes);
  const changes = signed.handovers?.length ?? 0;
  const isTrusted = network.known && outcome.status === 'ok';
  trace?.push(
    { name: 'trust', network: network.id, changes, holds: isTrusted, hashes: [] },
    ...votes,
  );
  return outcome;
}

function checkFinalHeader(
  { final, votes, handovers = [] }: Pick<Receipt, 'final' | 'votes' | 'handovers'>,
  network: Network,
  trust: Trust | null,
  nowMs: number | undefined,
  trace?: ProofTrace,
): CheckOutcome<Finality> {
  const first = { digest: network.seatSet, seats: network.seats };
  const sets = followHandovers(first, handovers, network);
  if (typeof sets === 'string') return fails('AUDIT_HANDOVER', sets);
  const last = sets.at(-1)!;
  const mismatch = foreign(final, network, [last]);
  if (mismatch !== null) {
    mark('V16');
    return fails('AUDIT_FINAL_HEADER', `the final block header ${mismatch}`);
  }
  const link = { name: 'signatures', height: final.height, seats: last.seats } as const;
  const wrong = traceSignatures(trace, link, network.suite, (suite) =>
    finalVotesFault(final, votes, last.seats, { id: network.id, suite }),
  );
  if (wrong !== null) {
    mark('V16');
    return fails(
      'AUDIT_CERTIFICATE',
      `the signatures that finalize block ${final.height} are invalid: ${wrong}`,
    );
  }
  const { genesis } = network;
  const signed = [...handovers.map(({ header }) => header), final];
  for (const header of signed) {
    const never = whyImpossible(header, genesis);
    if (never !== null) return fails('AUDIT_IMPOSSIBLE_HEADER', `block ${header.height} ${never}`);
  }
  const signers = signersOf(genesis, sets, network.known ? trust : null, nowMs);
  const finality = { final, sets, signers };
  const early = signed.find(({ timeMs }) => isFuture(timeMs, genesis, nowMs));
  if (early !== undefined) {
    const minutes = Math.floor((early.timeMs - nowMs!) / 60_000);
    const because = `block ${early.height} is dated ${minutes} minutes in the future; check this computer's clock`;
    return cannotTell('AUDIT_FUTURE', because, finality);
  }
  if (trust?.kind === 'checkpoint' && network.known) {
    if (isFuture(trust.renewed?.timeMs ?? 0, genesis, nowMs))
      return cannotTell(
        'AUDIT_FUTURE',
        "the last renewal of your trust file is dated in the future; check this computer's clock",
        finality,
      );
    const renewed = confirmedRenewal(trust.renewed);
    const other = otherSuccession({ renewed }, { final, handovers });
    if (other !== null) return fails('AUDIT_OTHER_SUCCESSION', other);
    const disputed = otherSuccession(trust, { final, handovers });
    if (disputed !== null) {
      const doubt =
        'your trust file was renewed from a single source, so either could be wrong; get a trust ' +
        'file from a node that you trust';
      return cannotTell('AUDIT_RENEWAL_DISPUTED', `${disputed}; ${doubt}`, finality);
    }
    const stale = staleSeats(trust, { final, handovers }, genesis, nowMs);
    if (stale !== null) return cannotTell(stale.code, stale.because, finality);
  }
  mark('V17');
  const { epoch, height } = final;
  const times = handovers.length === 1 ? 'once' : `${handovers.length} times`;
  const crossed = `; the validator set changed ${times} between epochs 0 and ${epoch}`;
  return holds(
    `${votes.length} of ${last.seats.length} validators signed block ${height} ` +
      `(${short(headerHash(final))}) as final${epoch === 0 ? '' : crossed}`,
    finality,
  );
}

/** Why a header belongs to another network, or to seats that are not among `sets`; null if it does not. */
function foreign(
  { network, epoch, seatSetHash: digest }: Header,
  { id, genesis }: Network,
  sets: readonly SeatSet[],
): string | null {
  if (!sameBytes(network, id)) return 'belongs to a different network';
  if (epoch !== 0 && !hasEpochs({ genesis }))
    return `claims epoch ${epoch}, but this network has only epoch 0`;
  if (!sets.some((set) => sameBytes(set.digest, digest)))
    return 'refers to a different validator set';
  return null;
}

/** The part of a receipt that proves the job's record and the headers that the record refers to. */
export type RecordEvidence = Omit<Receipt, 'magic' | 'jobPath' | 'lanes' | 'program'>;

/** The job as recorded in the final state. */
export type ProvedRecord = {
  readonly id: Digest;
  readonly record: JobRecord;
  readonly plan: JobPlan;
  readonly ended: number;
};

/** @see spec/protocol/receipt.md V18, V19 */
export function checkRecord(
  receipt: RecordEvidence,
  final: Header,
  trace?: ProofTrace,
): CheckOutcome<ProvedRecord> {
  const id = jobId(receipt.job.job);
  const wrong = (code: string, because: string): CheckOutcome<never> => {
    mark('V18');
    return fails(code, because);
  };
  const record = tryDecode(recordCodec, receipt.record);
  const { stateRoot, height } = record === null ? final : recordHeader(receipt, record, final);
  const key = stateKeys.job(id);
  const isInState = traceHashes(trace, { name: 'state', key, height, expected: stateRoot }, () =>
    verifyMapProof(stateRoot, key, receipt.record, receipt.recordProof),
  );
  if (!isInState)
    return wrong(
      'AUDIT_RECORD_PROOF',
      `the record of job ${short(id)} does not match the finalized state`,
    );
  if (record === null) return wrong('AUDIT_RECORD', 'the job record cannot be decoded');
  const { plan, ended, lanes, state } = record;
  if (plan === null || ended === null || (state !== 'settled' && state !== 'failed'))
    return wrong(
      'AUDIT_JOB_UNFINISHED',
      `the job is ${state}, but only settled and failed jobs have receipts`,
    );
  // A group ends with its lane 0, whatever has become of its lanes of parts (PT11).
  const deciding = hasPartLanes(record) ? lanes.slice(0, 1) : lanes;
  const whole =
    record.includedHeight >= 1 &&
    lanes.length === plan.lanes &&
    ended === Math.max(...deciding.map(({ closed }) => closed ?? Number.POSITIVE_INFINITY)) &&
    deciding.every(
      ({ outcome, claim, waves }) =>
        outcome === 'accepted' &&
        claim !== null &&
        waves.length > 0 &&
        waves.every(({ base }) => base >= 1),
    ) &&
    ended <= final.height;
  if (!whole)
    return wrong('AUDIT_RECORD', 'the job record does not show an accepted result for every lane');
  const failed = deciding.some(({ claim }) => claim!.valueCid === null);
  const [end, reason] = failed ? ['failed', 'JOB_ITEM_FAILED'] : ['settled', 'JOB_SETTLED'];
  if (state !== end || record.reason !== reason)
    return wrong(
      'AUDIT_RECORD',
      `the job record says that the job ${state}, which is inconsistent with its lanes (${end}) or its reason code`,
    );
  mark('V19');
  const fuel = deciding.reduce((sum, { claim }) => sum + claim!.mapFuel, 0n);
  const because =
    `the finalized state shows that job ${short(id)} ${state} at height ${ended}; running ` +
    `its items${record.fuelFold ? ' and combining their results' : ''} once took ${fuel} ` +
    'units of fuel';
  return holds(because, { id, record, plan, ended });
}

/**
 * The header whose state has a record. In networks of version 2 it is that of the block that ended
 * the job, because records leave the state later; {@link checkHistory} proves that block.
 * @see spec/protocol/receipt.md V70
 */
function recordHeader({ headers }: RecordEvidence, record: JobRecord, final: Header): Header {
  if (!featuresOfJob(record).retiredRecords || record.ended === final.height) return final;
  mark('V70');
  const carried = headers.find(({ header }) => header.height === record.ended);
  return carried?.header ?? final;
}

/** The header at a height that the receipt depends on. */
export type HeaderAt = (height: number) => Header;

/** @see spec/protocol/receipt.md V20, V21 */
export function checkHistory(
  receipt: RecordEvidence,
  network: Network,
  sets: readonly SeatSet[],
  { record, ended }: ProvedRecord,
  trace?: ProofTrace,
): CheckOutcome<HeaderAt> {
  const { final, headers } = receipt;
  const wrong = (because: string): CheckOutcome<never> => {
    mark('V20');
    return fails('AUDIT_HISTORY', because);
  };
  const needed = neededHeights({ record, ended, anchorHeight: receipt.job.job.anchorHeight });
  if (needed.at(-1)! > final.height)
    return wrong("the job record refers to blocks after the receipt's final block");
  const below = needed.filter((height) => height < final.height);
  const carried = headers.map(({ header }) => header.height);
  if (below.length !== carried.length || below.some((height, at) => height !== carried[at]))
    return wrong(
      `the receipt should contain the headers of blocks [${below.join(', ')}], but contains [${carried.join(', ')}]`,
    );
  const first = genesisHeader(network.genesis);
  const known = new Map<number, Header>([
    [0, first],
    [final.height, final],
  ]);
  const proved = [{ header: first, proof: receipt.genesisProof }, ...headers];
  for (const { header, proof } of proved) {
    const { height } = header;
    const mismatch = foreign(header, network, sets);
    if (mismatch !== null) return wrong(`block ${height} ${mismatch}`);
    const claim = { root: final.historyRoot, size: final.height, index: height, proof };
    const provesRecord = height === ended && featuresOfJob(record).retiredRecords;
    const isAncestor = traceHashes(
      provesRecord ? trace : undefined,
      { name: 'history', height, finalHeight: final.height, expected: claim.root },
      () => verifyInclusion({ ...claim, leaf: headerHash(header) }),
    );
    if (!isAncestor)
      return wrong(`block ${height} is not proved to be an ancestor of the final block`);
    known.set(height, header);
  }
  mark('V21');
  return holds(
    `the genesis and ${headers.length} other blocks are ancestors of final block ${final.height}`,
    (height) => known.get(height)!,
  );
}

/** The network with the seats from which a job was drawn, which are the seats of the job's block. */
export function networkOfJob(
  network: Network,
  sets: readonly SeatSet[],
  { seatSetHash: digest }: Header,
): Network {
  const own = sets.find((set) => sameBytes(set.digest, digest));
  assert(own !== undefined, 'the headers of the history are of known seats');
  return { ...network, seats: own.seats, seatSet: own.digest };
}
