/** The functions of `anwansi/client` for attestations. They load their code on demand. */

import { AttestError } from '../../../protocol/attest/error.ts';
import type { CallOptions } from '../jobs/library.ts';
import { adversaryOf } from '../jobs/session.ts';
import { checkOptions, networkFields } from '../options.ts';
import { bytesOf, type VerifyOptions, verify } from '../verify.ts';
import type { Attestation, AttestTerms } from './attestation.ts';
import type { ContractSigners, SignersOptions } from './signers.ts';

type FileBytes = Parameters<typeof verify>[0];

/** The options of {@link attest}. A staged query needs `input` once the network has deleted its data. */
export type AttestOptions = AttestTerms &
  Pick<VerifyOptions, 'input' | 'table' | 'rows' | 'executor'> & {
    /** The share of colluding validators that the result must tolerate. Default: that of the job or table. */
    readonly adversary?: CallOptions['adversary'];
  };

/**
 * Asks the validators to sign the receipt of a query, the proof of a row, or an earlier attestation.
 * @throws AttestError; errors of the node; the signal's reason
 */
export async function attest(file: FileBytes, options: AttestOptions): Promise<Attestation> {
  const {
    node,
    abi,
    fields,
    keys,
    epoch,
    allowOtherRows,
    adversary: share,
    input,
    table,
    rows,
    executor,
    signal,
    ...others
  } = options;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    throw new AttestError('ATTEST_TERMS', `attest has no option ${unknown}`);
  const adversary = share === undefined ? undefined : adversaryOf(share, 0);
  const { makeAttestation } = await import('./attestation.ts');
  return makeAttestation(
    await bytesOf(file, null),
    { node, abi, fields, keys, epoch, adversary, allowOtherRows, signal },
    (proof, trust) => verify(proof, { trust, input, table, rows, executor, signal }),
  );
}

/**
 * Opens an attestation file offline, for its rows and their proofs. It does not check which network the
 * file is from: the contract does that, and so does {@link verify}.
 * @throws AttestError
 */
export async function openAttestation(
  file: FileBytes,
  options: Pick<VerifyOptions, 'executor' | 'signal'> = {},
): Promise<Attestation> {
  checkOptions('openAttestation', options, networkFields);
  const { executor, signal } = options;
  const { loadAttestation } = await import('./attestation.ts');
  return loadAttestation(await bytesOf(file, null), (proof, trust) =>
    verify(proof, { trust, executor, signal }),
  );
}

/**
 * The latest signers of a network, and the calls that update a contract from an earlier `epoch`.
 * @throws AttestError; errors of the node
 */
export async function attestSigners(options: SignersOptions): Promise<ContractSigners> {
  checkOptions('attestSigners', options, { ...networkFields, epoch: true });
  return (await import('./signers.ts')).contractSigners(options);
}
