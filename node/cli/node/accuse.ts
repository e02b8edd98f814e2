/** Submits the votes in a receipt or proof as evidence, if they are for an epoch that has not begun. */

import { hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { ledgerRules } from '../../../protocol/ledger/chain.ts';
import { contractsOf } from '../../../protocol/ledger/contract-calls.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { earlyVotes } from '../../../protocol/receipt/early-votes.ts';
import { parseReceipt } from '../../../protocol/receipt/job/receipt.ts';
import { isStaged, stagedCodec } from '../../../protocol/receipt/job/staged.ts';
import { proofKindOf } from '../../../protocol/receipt/kind.ts';
import { parseStateProof } from '../../../protocol/receipt/state/proof.ts';
import { nativeSuite } from '../../base/crypto.ts';
import type { AccountKeys } from '../../client/accounts/signer.ts';
import type { Client, EpochView } from '../../client/http/http.ts';
import { withoutEnvelope } from '../../engines/python/receipt/envelope.ts';
import { shortened } from '../connection/connect.ts';
import { catalogued, orderActions } from '../connection/transaction.ts';
import type { Context } from '../frame/command.ts';
import { readProof } from '../verify/read-proof.ts';

export type Accuser = {
  readonly client: Client;
  readonly context: Context;
  readonly genesis: Genesis;
  readonly owner: AccountKeys;
  readonly epoch: EpochView;
};

/** @throws CliError EVIDENCE_INVALID, EVIDENCE_KNOWN; errors from reading the file */
export async function accuseSigners(file: string, accuser: Accuser): Promise<void> {
  const { client, context, owner } = accuser;
  const actions = accusations(file, await readProof(file), accuser);
  // Send one transaction per seat. In a single transaction, one seat that was already slashed would
  // invalidate all the accusations.
  const outcomes = await Promise.allSettled(
    actions.map((action) => orderActions(client, owner, [action], context)),
  );
  const convicted: string[] = [];
  const known: string[] = [];
  for (const [at, outcome] of outcomes.entries()) {
    if (outcome.status === 'rejected' && !isKnown(outcome.reason)) throw outcome.reason;
    (outcome.status === 'fulfilled' ? convicted : known).push(hex(actions[at]!.second));
  }
  if (convicted.length === 0)
    throw catalogued('EVIDENCE_KNOWN', `all signers of ${file} were already slashed, or have left`);
  context.output.result(
    { convicted, known },
    [
      ...convicted.map(
        (key) => `seat ${shortened(key)} is slashed: it loses its bond and its seat`,
      ),
      ...known.map((key) => `seat ${shortened(key)} was already slashed, or has left`),
    ].join('\n'),
  );
}

function isKnown(error: unknown): boolean {
  return error instanceof ProtocolError && error.code === 'EVIDENCE_KNOWN';
}

/** Of a staged receipt, this is the job with the latest epoch, which has all earlier seat changes. */
function signedProof(bytes: Uint8Array) {
  if (proofKindOf(bytes) === 'state-proof') return parseStateProof(bytes);
  const receipts = isStaged(bytes)
    ? stagedCodec.decode(bytes).stages.flat()
    : [withoutEnvelope(bytes)];
  return receipts.map(parseReceipt).reduce((a, b) => (b.final.epoch > a.final.epoch ? b : a));
}

function accusations(file: string, bytes: Uint8Array, { genesis, epoch }: Accuser) {
  const proof = signedProof(bytes);
  const rules = ledgerRules(genesis, nativeSuite, contractsOf(genesis));
  const invalid = (why: string, hint: string) =>
    catalogued('EVIDENCE_INVALID', `${file} ${why}`, hint);
  if (!sameBytes(proof.final.network, rules.network))
    throw invalid('belongs to another network', 'Name a node of its network with --api URL.');
  const present = epoch.seats.flatMap(({ seat, key }) => (seat === null ? [] : [unhex(key)!]));
  const actions = earlyVotes(proof, rules, epoch.number, present);
  if (actions.length > 0) return actions;
  throw proof.final.epoch > epoch.number
    ? invalid(
        'has no vote that a seat has signed',
        'Anyone could have made this file, and it would fail verification.',
      )
    : invalid(
        `is of epoch ${proof.final.epoch}, which has begun`,
        `Only votes for an epoch after the present one, ${epoch.number}, are sufficient evidence by themselves.`,
      );
}
