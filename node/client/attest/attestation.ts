/**
 * Makes and opens attestations: results that a quorum of the validators has signed for a contract.
 *
 * 1. The client verifies a receipt or row proof. `item-lists.ts` adds what a staged receipt lacks.
 *    Together with the ABI types, that is the *subject*.
 * 2. `node/verifier/attest/` decides whether the subject may be attested, and derives its *statement*.
 *    Each validator runs the same code, so most refusals appear before a request is sent.
 * 3. `collect.ts` asks the validators, and checks their signatures against a list from `signers.ts`.
 *
 * The file contains the subject. So it can be verified offline, gives the proof of each row,
 * and can be signed again by later validators. `library.ts` has the exported functions.
 */
import { loadTreeBuilder } from '#job-host';
import { type AbiValue, abiType, type EvmHex, evmHex } from '../../../protocol/attest/abi.ts';
import { AttestError } from '../../../protocol/attest/error.ts';
import {
  type AttestationFile,
  type AttestSubject,
  attestationCodec,
  attestationMagic,
  attestationVersionOf,
  subjectBytesMax,
} from '../../../protocol/attest/formats.ts';
import {
  type AttestedResult,
  type DsseEnvelope,
  dsseEnvelope,
  statementJson,
} from '../../../protocol/attest/messages.ts';
import { checkControl } from '../../../protocol/attest/row-terms.ts';
import { packSignatures } from '../../../protocol/attest/signatures.ts';
import { sameBytes } from '../../../protocol/bytes.ts';
import type { AdversaryName } from '../../../protocol/job/job.ts';
import { type TableHead, tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { auditStateProof } from '../../../protocol/receipt/state/audit.ts';
import { headOfEntry } from '../../../protocol/receipt/table/audit.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { checkpointOf, isDevGenesis, type Trust } from '../../../protocol/receipt/trust/trust.ts';
import type { ProofTree } from '../../base/interfaces.ts';
import { ClientError } from '../../program/error.ts';
import type { VerifyReport } from '../../verifier/any-report.ts';
import { checkAttestable } from '../../verifier/attest/attestable.ts';
import { checkStatement, readAttestation } from '../../verifier/attest/file.ts';
import { commaList } from '../../verifier/attest/ids.ts';
import {
  attestPolicy,
  type DerivedStatement,
  deriveStatement,
} from '../../verifier/attest/statement.ts';
import { fileKindOf } from '../../verifier/kinds.ts';
import type { AccountKeys } from '../accounts/signer.ts';
import { checkNoOtherRows } from '../tables/read/other-rows.ts';
import { collectSignatures, validSignatures } from './collect.ts';
import { itemLists } from './item-lists.ts';
import { fetchLists, listWarnings, type SignersOptions } from './signers.ts';

export type AttestTerms = SignersOptions & {
  /** A Solidity type for each column, such as `address,uint128:18`. An attestation has its own. */
  readonly abi?: string | readonly string[] | undefined;
  /** For a row: the fields that follow its key. Default: the whole value, which must not be an object. */
  readonly fields?: string | readonly string[] | undefined;
  /** The account that asks. Default: a public account of development networks. */
  readonly keys?: AccountKeys | undefined;
  /** Accepts that the file has other rows in plain text, as the proof of a row in table format 1 does. */
  readonly allowOtherRows?: boolean | undefined;
};

/** A signed result, in the forms that contracts and other services take. */
export type Attestation = {
  /** The attestation file, which contains the receipt or proof. */
  readonly bytes: Uint8Array;
  /** The first two arguments of `Anwansi.verify`. */
  readonly result: AttestedResult;
  readonly signatures: EvmHex;
  readonly envelope: DsseEnvelope;
  readonly columns: readonly string[];
  readonly abi: readonly string[];
  /** The rows as the contract receives them, with scaled integers. */
  readonly rows: readonly (readonly AbiValue[])[];
  /** The proof of a row for `Rows.check`. @throws RangeError */
  readonly proof: (index: number) => readonly EvmHex[];
  /** Such as a warning that the contract needs an update. */
  readonly warnings: readonly string[];
};

/** Runs the verifier, with the caller's sandbox and copies. */
export type ProofVerifier = (proof: Uint8Array, trust: Trust) => Promise<VerifyReport>;

/** @throws AttestError; errors of the node */
export async function makeAttestation(
  bytes: Uint8Array,
  terms: AttestTerms & { readonly adversary: AdversaryName | undefined },
  verify: ProofVerifier,
): Promise<Attestation> {
  const earlier = fileKindOf(bytes) === 'attestation' ? decoded(bytes) : undefined;
  const asked: Omit<AttestSubject, 'items' | 'adversary'> = {
    proof: earlier?.subject.proof ?? bytes,
    abi: commaList(terms.abi ?? earlier?.subject.abi ?? []),
    fields: commaList(terms.fields ?? earlier?.subject.fields ?? []),
  };
  if (asked.abi.map(abiType).length === 0)
    throw new AttestError('ATTEST_TERMS', 'the Solidity types of the columns are missing');
  if (asked.proof.length > subjectBytesMax)
    throw new AttestError('ATTEST_KIND', `the file has more than ${subjectBytesMax} bytes`);
  checkAttestable(asked.proof);
  const [genesis, { lists, peerId }] = await Promise.all([
    terms.node.genesis({ signal: terms.signal }),
    fetchLists(terms),
  ]);
  if (terms.keys === undefined && !isDevGenesis(genesis))
    throw new ClientError({ code: 'ACCOUNT_KEY_NEEDED' });
  const trust = checkpointOf(genesis, attestPolicy);
  const report = await verify(asked.proof, trust);
  const subject = {
    ...asked,
    adversary: terms.adversary ?? earlier?.subject.adversary ?? ownAdversary(report),
    items: earlier?.subject.items ?? (await itemLists(report, terms)),
  };
  // The caller's copies can add cautions that the validators do not see. Those are only passed on.
  const hasCopies =
    report.verdict === 'verified' && report.dependencies.some(({ status }) => status === 'same');
  const derived = deriveStatement(
    hasCopies ? { ...report, warnings: [] } : report,
    subject,
    await loadTreeBuilder(),
  );
  if (derived.row !== undefined) {
    if (terms.allowOtherRows !== true) checkNoOtherRows(subject.proof, 1);
    checkControl(derived.row, await latestHead(terms, derived.row.table, trust));
  }
  const unsigned = {
    magic: attestationMagic,
    version: attestationVersionOf(subject),
    subject,
    statement: derived.statement,
    list: lists[0]!.list,
    signatures: earlier?.signatures ?? [],
  };
  const signatures = await collectSignatures(unsigned, trust.network, {
    ...terms,
    holder: peerId,
    keys: terms.keys ?? devAccount(0),
  });
  const warnings = [
    ...(hasCopies ? report.warnings : []),
    ...listWarnings(lists, terms.epoch, genesis),
  ];
  return { ...presented({ ...unsigned, signatures }, trust.network, derived), warnings };
}

/** Checks the file only against the network that it names. @throws AttestError */
export async function loadAttestation(
  bytes: Uint8Array,
  verify: ProofVerifier,
): Promise<Attestation> {
  const file = decoded(bytes);
  const { subject } = file;
  const trust = checkpointOf(checkAttestable(subject.proof), attestPolicy);
  const derived = deriveStatement(
    await verify(subject.proof, trust),
    subject,
    await loadTreeBuilder(),
    file.statement,
  );
  checkStatement(file, derived.statement);
  return presented(
    { ...file, signatures: validSignatures(trust.network, file) },
    trust.network,
    derived,
  );
}

/** Each validator compares its own head too, but cannot take back the signatures in an earlier file. */
async function latestHead(
  { node, signal }: SignersOptions,
  table: Uint8Array,
  trust: Trust,
): Promise<TableHead> {
  const { proved } = auditStateProof(
    await node.stateProof(tableKeys.head(table), { signal }),
    trust,
  );
  const found = proved && headOfEntry(proved);
  if (found === null || !sameBytes(found.table, table))
    throw new AttestError('ATTEST_UNAVAILABLE', "the node did not prove the table's head");
  return found.head;
}

function ownAdversary(report: VerifyReport): AdversaryName {
  if (report.kind === 'table-proof' && report.proved?.kind === 'row')
    return report.proved.head.adversary;
  const isQuery = report.kind === 'receipt' || report.kind === 'staged';
  // A file without a job is refused later, with its reason.
  return (isQuery && report.audit.job?.adversary) || 'max';
}

function decoded(bytes: Uint8Array): AttestationFile {
  const { value, code, because } = readAttestation(bytes);
  if (value === null) throw new AttestError(code!, because);
  return value;
}

function presented(
  file: AttestationFile,
  network: Uint8Array,
  { columns, rows, tree, warnings }: DerivedStatement<ProofTree>,
): Attestation {
  const { statement, list, signatures, subject } = file;
  const packed = packSignatures(
    list.signers,
    signatures.map(({ evm }) => evm),
  );
  if (packed === null)
    throw new AttestError('ATTEST_WRONG', 'the attestation has too few valid signatures');
  return {
    bytes: attestationCodec.encode(file),
    result: statementJson(statement),
    signatures: evmHex(packed),
    envelope: dsseEnvelope(network, statement, signatures),
    columns,
    abi: subject.abi,
    rows,
    proof: (index) => {
      if (rows[index] === undefined)
        throw new RangeError(`the result has no row with the index ${index}`);
      return tree.proof(index).map(evmHex);
    },
    warnings,
  };
}
