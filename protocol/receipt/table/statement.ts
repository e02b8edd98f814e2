/**
 * Statements: files that show one row of a table, and no other.
 *
 * A page is hashed as a whole, so the proof of a row contains its neighbors. For a statement, each validator
 * checks such a proof, and signs a *claim*: the table, the version, and the root of a tree of salted rows.
 * A file has the claim, the signatures of a quorum, and one leaf. `statement-audit.ts` verifies it.
 */

import { mark } from '../../assert.ts';
import { compareBytes, concatBytes, utf8 } from '../../bytes.ts';
import { type Codec, codec, tryDecode } from '../../codec/codec.ts';
import { addressShape, sizedText } from '../../codec/common.ts';
import {
  bool,
  bytesUpTo,
  extended,
  fixedBytes,
  list,
  nullable,
  type ShapeOf,
  struct,
  text,
  uint,
} from '../../codec/schema.ts';
import { hash } from '../../crypto/hash.ts';
import { signedMessage } from '../../crypto/signature.ts';
import { genesisCodec } from '../../ledger/genesis.ts';
import { headerShape } from '../../ledger/header.ts';
import { listProofShape } from '../../merkle/list.ts';
import { mapProofShape } from '../../merkle/proof.ts';
import { blobBlockBytes, digestBytes, heightMax, timeMsMax } from '../../params.ts';
import {
  isConversion,
  ownerCountMax,
  tableNameShape,
  tableTermFields,
} from '../../table/encoding/change.ts';
import { pageLimits } from '../../table/encoding/page.ts';
import { cidShape, countShape, pageCountMax } from '../../table/encoding/rounds.ts';
import { keyText, rowKeyBytesMax } from '../../table/row.ts';
import { grains, select, spanQuery } from '../../table/trie/view.ts';
import { viewOfWitness, witnessRowCount } from '../../table/trie/witness.ts';
import { handoverCountMax, handoverShape } from '../handover.ts';
import { stateProofBytesMax } from '../state/proof.ts';
import { type CheckOutcome, fails, holds } from '../verdict.ts';
import { finalVotesShape } from '../votes.ts';
import { checkPage, pageLines, pageProofShape } from './legacy/pages.ts';
import { checkVersion, type DatedEntry } from './rows-proof.ts';
import { checkTrieRows } from './trie-rows.ts';

export const statementMagic = 'anwansi-statement';
export const statementVersions: readonly number[] = [1, 2];
export const statementSeedBytes = 32;
export const statementSaltBytes = 16;

/** It has no root of the table, which would confirm a guess of the other rows. */
const claimFields = {
  seatSet: fixedBytes(digestBytes),
  owner: addressShape,
  name: tableNameShape,
  ...tableTermFields,
  /** The program and the terms of control at `fromMs`. An owner's edit has no program. */
  program: nullable(cidShape),
  isEdit: bool,
  control: nullable(
    struct({
      ownerCount: uint(ownerCountMax, 1),
      threshold: nullable(uint(ownerCountMax, 1)),
      since: countShape,
    }),
  ),
  version: countShape,
  fromMs: uint(timeMsMax),
  untilMs: uint(timeMsMax),
  /** The number of leaves, and their root. */
  count: uint(pageLimits.rows, 1),
  root: fixedBytes(digestBytes),
};
/** `isConversion` is present, and true, if a conversion made the version. Its record has no program. */
const claimShape = extended(claimFields, { isConversion: bool });
export type StatementClaim = ShapeOf<typeof claimShape>;
const claimCodec = /* @__PURE__ */ codec('claim of a statement', 512, claimShape);

/** A release that cannot decode the claim must find an unknown version, and not a damaged file. */
export function statementVersionOf({ adversary, isConversion }: StatementClaim): number {
  return adversary === 'quorum' || isConversion !== undefined ? 2 : 1;
}

export function claimMessage(network: Uint8Array, claim: StatementClaim): Uint8Array {
  return signedMessage('statement', network, claimCodec.encode(claim));
}

const statementShape = struct({
  magic: text(statementMagic.length),
  version: uint(statementVersions.length, 1),
  /** A final header of the seats that have signed, as in a state proof. */
  seats: extended(
    {
      version: uint(2 ** 32),
      genesis: bytesUpTo(genesisCodec.bytesMax),
      final: headerShape,
      votes: finalVotesShape,
    },
    { handovers: list(handoverShape, handoverCountMax, 1) },
  ),
  claim: claimShape,
  signatures: finalVotesShape,
  leaf: bytesUpTo(pageLimits.bytes),
  index: uint(pageLimits.rows - 1),
  path: listProofShape,
});
export type StatementFile = ShapeOf<typeof statementShape>;
export const statementFileCodec: Codec<StatementFile> = /* @__PURE__ */ codec(
  'statement of a row',
  stateProofBytesMax,
  statementShape,
  2 ** 20,
);

/** A proof of rows without headers and votes, because a validator has the blocks itself. */
const requestFields = {
  claim: claimShape,
  seed: fixedBytes(statementSeedBytes),
  entries: list(
    struct({
      height: uint(heightMax),
      key: bytesUpTo(64),
      value: bytesUpTo(8_192),
      mapProof: mapProofShape,
    }),
    2,
    1,
  ),
};
/** Null for all rows of the page. */
const keyShape = nullable(sizedText(rowKeyBytesMax, 1));
const requestShape = struct({
  ...requestFields,
  pageCount: uint(pageCountMax, 1),
  page: pageProofShape,
  key: keyShape,
});
export type StatementRequest = ShapeOf<typeof requestShape>;
export const statementRequestCodec: Codec<StatementRequest> = /* @__PURE__ */ codec(
  'request for statements',
  2 * pageLimits.bytes,
  requestShape,
);

/** A seat fetches a request in one piece. */
export const statementRequestBytesMax = blobBlockBytes;
/** Leaves room for the entries. Only a row that is about a thousand levels deep needs more. */
export const statementWitnessBytesMax = 224 * 1024;

const trieRequestShape = struct({
  ...requestFields,
  witness: bytesUpTo(statementWitnessBytesMax),
  key: keyShape,
});
export type TrieStatementRequest = ShapeOf<typeof trieRequestShape>;
export const trieStatementRequestCodec: Codec<TrieStatementRequest> = /* @__PURE__ */ codec(
  'request for statements in table format 2',
  statementRequestBytesMax,
  trieRequestShape,
);

/** The part of a request that proves its rows, in either table format. */
export type RequestedRows =
  | ({ readonly format: 1 } & Pick<StatementRequest, 'pageCount' | 'page' | 'key'>)
  | ({ readonly format: 2 } & Pick<TrieStatementRequest, 'witness' | 'key'>);
type AnyStatementRequest = Pick<StatementRequest, keyof typeof requestFields> & RequestedRows;

export function encodeStatementRequest(request: AnyStatementRequest): Uint8Array {
  return request.format === 2
    ? trieStatementRequestCodec.encode(request)
    : statementRequestCodec.encode(request);
}

/** @throws ProtocolError */
export function decodeStatementRequest(bytes: Uint8Array): AnyStatementRequest {
  const request = tryDecode(trieStatementRequestCodec, bytes);
  if (request !== null) return { ...request, format: 2 };
  return { ...statementRequestCodec.decode(bytes), format: 1 };
}

/** They are sorted by their salts, so that an index says nothing about the other keys. */
export function saltedLeaves(
  seed: Uint8Array,
  lines: readonly Uint8Array[],
): readonly Uint8Array[] {
  mark('Z93');
  return lines
    .map((line) =>
      concatBytes(hash('statement-salt', seed, line).slice(0, statementSaltBytes), line),
    )
    .sort(compareBytes);
}

export type DerivedClaim = {
  readonly claim: Omit<StatementClaim, 'seatSet' | 'root'>;
  readonly leaves: readonly Uint8Array[];
};

/** @param entries - Those of the request, once they are known to be final. */
export function deriveClaim(
  version: number,
  request: RequestedRows & Pick<StatementRequest, 'seed'>,
  entries: readonly DatedEntry[],
): CheckOutcome<DerivedClaim> {
  mark('Z94');
  const shown = checkVersion(version, entries);
  if (shown.value === null) return { ...shown, value: null };
  const { entry, root, fromMs, untilMs } = shown.value;
  // A failed transition names the program that its writer asked for, which need not be the table's.
  if (fromMs === null)
    return fails('AUDIT_TABLE', `the transition that made version ${version} is not proved`);
  const lines = request.format === 2 ? witnessedLines(root, request) : provedLines(root, request);
  if (lines.value === null) return { ...lines, value: null };
  const { owner, name, lossExponent, adversary, program, control } = entry;
  const isConverted = 'isEdit' in entry && isConversion(entry);
  const claim = {
    owner,
    name,
    lossExponent,
    adversary,
    program,
    isEdit: 'isEdit' in entry && entry.isEdit && !isConverted,
    control: control
      ? { ownerCount: control.owners.length, threshold: control.threshold, since: control.since }
      : null,
    version,
    fromMs,
    untilMs: Math.max(fromMs, untilMs ?? 0),
    count: lines.value.length,
    ...(isConverted && { isConversion: true }),
  };
  return holds('the rows are proved', { claim, leaves: saltedLeaves(request.seed, lines.value) });
}

function lineOf(key: string, value: string | null): Uint8Array {
  return utf8(`[${keyText(key)},${value ?? 'null'}]`);
}

/** @see spec/protocol/statements.md Z115 */
function witnessedLines(
  root: Uint8Array,
  { witness, key }: Pick<TrieStatementRequest, 'witness' | 'key'>,
): CheckOutcome<readonly Uint8Array[]> {
  mark('Z115');
  const count = witnessRowCount(witness);
  if (count > pageLimits.rows) return fails('AUDIT_ROW', `the witness has ${count} rows`);
  if (key !== null) {
    const rows = checkTrieRows(root, witness, [key]);
    return { ...rows, value: rows.value && [lineOf(key, rows.value[0]!.value)] };
  }
  const view = viewOfWitness(root, witness);
  if (view === null) return fails('AUDIT_ROW', "the witness does not match the table's root hash");
  const { pieces } = select(view.top, spanQuery(grains.rows), view.tryOpen);
  return pieces.length > 0
    ? holds(
        'the witness matches the root',
        pieces.map(({ line }) => utf8(line!)),
      )
    : fails('AUDIT_ROW', `the witness has ${pieces.length} rows`);
}

function provedLines(
  root: Uint8Array,
  { pageCount: pages, page, key }: Pick<StatementRequest, 'pageCount' | 'page' | 'key'>,
): CheckOutcome<readonly Uint8Array[]> {
  if (key === null) return pageLines({ root, pages }, page);
  const row = checkPage({ root, pages }, { ...page, key });
  if (row.value === null) return { ...row, value: null };
  return holds(row.because, [lineOf(key, row.value.value)]);
}
