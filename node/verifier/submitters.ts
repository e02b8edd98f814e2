/** Says who submitted a job or owns a table, and whether their own validator vouches for the file. */
import { hex } from '../../protocol/bytes.ts';
import type { Trust } from '../../protocol/receipt/trust/trust.ts';
import { quotedName } from '../base/text.ts';
import type { Fact, SignedPiece } from './evidence.ts';
import { isSchedule, scheduleText } from './tables/schedule-origin.ts';
import { participation } from './validators.ts';

/** An account that submitted a job or a table's batch, or that owns the table that a proof is about. */
export type ProvedSubmitter = {
  readonly role: 'submitter' | 'owner';
  /** The public key, in hexadecimal. */
  readonly key: string;
  /** The name in your trust file, or null. */
  readonly name: string | null;
  /**
   * A validator with this key agreed on a part of the result, or signed the proof about a table.
   * False does not prove independence, because an operator can submit with another key.
   */
  readonly tookPart: boolean;
};

export function nameOf(key: string, trust: Trust | null): string | null {
  const names = trust?.kind === 'checkpoint' ? trust.names : undefined;
  return names?.find((one) => one.key === key)?.name ?? null;
}

/** The whole key is shown, because an impostor can find one with the same first digits. */
export function accountText(key: string, trust: Trust | null): string {
  if (isSchedule(key)) return scheduleText;
  const name = nameOf(key, trust);
  return name === null ? key : `${quotedName(name)}, ${key}`;
}

/** Each distinct account of the parts, with its row. Only a verified file shows who took part. */
export function describeSubmitters(
  parts: readonly SignedPiece[],
  trust: Trust | null,
  isVerified: boolean,
): readonly { readonly submitter: ProvedSubmitter; readonly fact: Fact }[] {
  const all = parts.flatMap(({ accounts = [] }) => accounts);
  const distinct = new Map(all.map((one) => [`${one.role} ${hex(one.key)}`, one]));
  const found = isVerified && all.length > 0 ? participation(parts, trust) : null;
  return [...distinct.values()].map(({ role, key: bytes }) => {
    const key = hex(bytes);
    const tookPart = found?.list.some((one) => one.key === key) ?? false;
    const words = found?.role === 'signed' ? proofWords : jobWords;
    const remark = tookPart ? words.tookPart : found?.eligible.has(key) ? words.absent : otherKey;
    return {
      submitter: {
        role: role === 'owner' ? role : 'submitter',
        key,
        name: nameOf(key, trust),
        tookPart,
      },
      fact: {
        name: role,
        text: accountText(key, trust),
        details: found === null || isSchedule(key) ? [] : [remark],
        doubtful: tookPart,
      },
    };
  });
}

const otherKey = "not a validator's key, but its holder may run a validator with another key";
const jobWords = {
  tookPart: 'its own validator is one of those that computed the result',
  absent: "a validator's key, but the result does not rely on that validator's computation",
};
/** A proof about a table does not show who computed its transitions. */
const proofWords = {
  tookPart: 'its own validator signed this proof, and may have computed changes to the table',
  absent: 'its own validator did not sign this proof, but may have computed changes to the table',
};
