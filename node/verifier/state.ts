/** Reads a state proof: the value under one key at a final block. */
import { hex } from '../../protocol/bytes.ts';
import { formatStateKey } from '../../protocol/ledger/state-entry.ts';
import {
  auditStateProof,
  type ProvedEntry,
  type StateAudit,
} from '../../protocol/receipt/state/audit.ts';
import { oneLine } from '../base/text.ts';
import type { Dependency, FileEvidence, ProvedOutcome, SignedPiece } from './evidence.ts';
import { auditSettings, type VerifyRequest } from './request.ts';
import { entryWords } from './state-entry.ts';
import { dateText } from './text.ts';

export type StateFields = {
  readonly kind: 'state-proof';
  /** The key that the file claims to be about; null if it cannot be read. */
  readonly key: string | null;
  readonly proved: ProvedEntry | null;
};

export function stateEvidence(
  bytes: Uint8Array,
  request: VerifyRequest,
): FileEvidence<StateFields> {
  const audit = auditStateProof(bytes, request.trust, auditSettings(request));
  const { proof, proved, findings } = audit;
  const key = proof && formatStateKey(proof.key);
  const isEntry = proved !== null && key!.startsWith('entry/');
  return {
    fields: { kind: 'state-proof', key, proved },
    title: oneLine(key ?? ''),
    findings,
    parts: stateParts(audit),
    bounds: [{ kind: 'consensus' }],
    question: isEntry ? [unknownWriter] : [],
    outcome: proved && { ...stateOutcome(proved), warnings: isEntry ? [policyWarning] : [] },
  };
}

/** The signed part of a state proof; none unless a quorum signed it. */
export function stateParts(audit: StateAudit | null): readonly SignedPiece[] {
  if (audit === null || audit.signers === null) return [];
  const history = audit.proof!;
  const name = `the proof of ${oneLine(formatStateKey(history.key))}`;
  return [{ name, id: hex(history.key), isUsed: true, signers: audit.signers, history }];
}

/** The file does not have the record of the machine, so it has neither its program nor its bound. */
const unknownWriter: Dependency = {
  role: 'writer',
  description:
    'the proof does not include the program or the error probability of the machine that wrote this value',
  status: 'not-compared',
};

const policyWarning =
  "Your policy could not be applied to the machine's error bound. A proof from `machine ask --proof` includes that bound.";

function stateOutcome({ key, value, height, timeMs }: ProvedEntry): ProvedOutcome {
  return {
    summary: 'The state of the network had this entry at that time. It may have changed since.',
    facts: [
      {
        name: 'entry',
        text: `${oneLine(formatStateKey(key))} held ${entryWords(key, value, height)}`,
      },
      { name: 'at', text: `height ${height}, ${dateText(timeMs)}; it may have changed since` },
    ],
  };
}
