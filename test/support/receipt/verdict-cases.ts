/** Altered copies of files, and our verdicts in the form in which tests compare them with check.py. */
import * as dagCbor from '@ipld/dag-cbor';
import { nativeSuite } from '../../../node/base/crypto.ts';
import { fileKindOf } from '../../../node/verifier/kinds.ts';
import type { Wire } from '../../../protocol/codec/schema.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { auditReceipt, concludeAudit } from '../../../protocol/receipt/job/audit.ts';
import { auditStateProof } from '../../../protocol/receipt/state/audit.ts';
import { auditTableProof } from '../../../protocol/receipt/table/audit.ts';
import { auditTableHistory } from '../../../protocol/receipt/table/history.ts';
import { isTableHistory } from '../../../protocol/receipt/table/history-proof.ts';
import { isTableProof } from '../../../protocol/receipt/table/proof.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import { auditRowsProof, auditStatement, isRowsProof } from '../../../protocol/verify.ts';
import { mutations } from './forger.ts';
import { rendered } from './scene.ts';

export type Case = readonly [name: string, bytes: Uint8Array];

/** The verdict of our auditor and its failed check, with a stub for the fold and render. */
export function audited(bytes: Uint8Array, trust: Trust | null): string {
  const options = { suite: nativeSuite, nowMs: Date.now() };
  const proof = auditStateProof(bytes, trust, options);
  const audit = isRowsProof(bytes)
    ? auditRowsProof
    : isTableProof(bytes)
      ? auditTableProof
      : isTableHistory(bytes)
        ? auditTableHistory
        : fileKindOf(bytes) === 'statement'
          ? auditStatement
          : null;
  const { verdict, findings } = audit
    ? audit(bytes, trust, options)
    : proof.code === 'STATE_PROOF_NOT_A_PROOF'
      ? concludeAudit(auditReceipt(bytes, trust, options), rendered)
      : proof;
  const refuting = findings.find(({ status }) => status === 'failed')?.check ?? '';
  return `${verdict.replace('-', ' ').toUpperCase()} ${refuting}`.trimEnd();
}

/** Copies of a file, each with one bit flipped or truncated at some position. */
export function damaged([name, bytes]: Case, count: number): readonly Case[] {
  const chance = stream(hash('dev', 'damage', name));
  return Array.from({ length: count }, (_, at): Case => {
    const bit = chance.below(bytes.length * 8);
    if (at % 8 === 0) return [`${name}, cut at ${bit >> 3}`, bytes.subarray(0, bit >> 3)];
    return [`${name}, bit ${bit}`, bytes.with(bit >> 3, bytes[bit >> 3]! ^ (1 << (bit & 7)))];
  });
}

/** Every `step`-th of the copies of a file that differ from it in one field. */
export function mutated([name, bytes]: Case, step = 1): readonly Case[] {
  return [...mutations(dagCbor.decode<Wire>(bytes))].flatMap((wire, at): Case[] =>
    at % step === 0 ? [[`${name}, mutation ${at}`, dagCbor.encode(wire)]] : [],
  );
}
