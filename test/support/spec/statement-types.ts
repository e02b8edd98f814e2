/** Seeded values of the wire types for proofs of several rows, and for statements. */
import { tableProofMagic } from '../../../protocol/receipt/table/proof.ts';
import { rowsProofCodec } from '../../../protocol/receipt/table/rows-proof.ts';
import {
  type StatementClaim,
  type StatementFile,
  statementFileCodec,
  statementMagic,
  statementRequestCodec,
  trieStatementRequestCodec,
} from '../../../protocol/receipt/table/statement.ts';
import { name, page } from './table-cases.ts';
import { type Draw, inSix, stateProof, wireType } from './wire-cases.ts';

const pageProof = (d: Draw) => ({
  page: page(d),
  index: d.int(2 ** 18 - 1),
  path: d.many(3, () => d.digest()),
  lines: d.bytes(d.below(40)),
});

const claim = (d: Draw): StatementClaim => ({
  seatSet: d.digest(),
  owner: d.digest(),
  name: `t${d.int(999)}`,
  lossExponent: d.int(15, 1),
  adversary: '1/5',
  program: null,
  isEdit: d.flag(),
  control: d.maybe(() => ({
    ownerCount: d.int(8, 1),
    threshold: d.maybe(() => d.int(8, 1)),
    since: d.int(2 ** 32),
  })),
  version: d.int(2 ** 32),
  fromMs: d.int(2 ** 42),
  untilMs: d.int(2 ** 42),
  count: d.int(100, 1),
  root: d.digest(),
});

function statementFile(d: Draw): StatementFile {
  const { version, genesis, final, votes } = stateProof(d);
  return {
    magic: statementMagic,
    version: 1,
    seats: { version, genesis, final, votes },
    claim: claim(d),
    signatures: votes,
    leaf: d.bytes(d.below(40)),
    index: d.int(99),
    path: d.many(3, () => d.digest()),
  };
}

export const sixStatementType = inSix(statementFileCodec, (d) => {
  const file = statementFile(d);
  const later = d.flag() ? { adversary: 'quorum' as const } : { isEdit: false, isConversion: true };
  return { ...file, version: 2, claim: { ...file.claim, ...later } };
});

export const statementTypes = [
  wireType(rowsProofCodec, (d) => ({
    magic: tableProofMagic,
    version: 3,
    state: d.bytes(8),
    later: d.maybe(() => d.bytes(8)),
    tableVersion: d.int(2 ** 32),
    pageCount: d.int(2 ** 18, 1),
    keys: d.many(3, () => name(d), 1),
    pages: d.many(2, () => pageProof(d), 1),
  })),
  wireType(statementFileCodec, statementFile),
  wireType(statementRequestCodec, (d) => {
    const { key, mapProof } = stateProof(d);
    return {
      claim: claim(d),
      seed: d.digest(),
      entries: [{ height: d.int(2 ** 32), key: key.subarray(0, 64), value: d.bytes(8), mapProof }],
      pageCount: d.int(2 ** 18, 1),
      page: pageProof(d),
      key: d.maybe(() => name(d)),
    };
  }),
];

export const trieStatementType = wireType(trieStatementRequestCodec, (d) => {
  const { key, mapProof } = stateProof(d);
  return {
    claim: { ...claim(d), ...(d.flag() && { isEdit: false, isConversion: true }) },
    seed: d.digest(),
    entries: [{ height: d.int(2 ** 32), key: key.subarray(0, 64), value: d.bytes(8), mapProof }],
    witness: d.bytes(d.below(40)),
    key: d.maybe(() => name(d)),
  };
});
