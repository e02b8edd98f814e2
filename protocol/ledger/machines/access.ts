/** Decides whether a batch may reach its target. The verifier of a read-only call uses it too. */
import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { allows, publicContext } from '../../machine/capability.ts';
import type { Batch, Capability, Message } from '../../machine/value.ts';
import type { BatchFailure, MachineLedger } from './store.ts';

/** @param detail - Stored in the state, so its wording is sealed (test/compatibility/sealed-strings.test.ts). */
export function failureOf(code: string, detail = '', at = 0): BatchFailure {
  return { code, detail, at };
}

export function isRevoked(
  { revoked }: Pick<MachineLedger, 'revoked'>,
  { links }: Capability,
): boolean {
  return links.some(({ maker, tag }) => revoked(maker, tag).get() !== null);
}

/** Why a batch may not reach its target now, or null. @see spec/protocol/machine.md U15 */
export function accessFailure(
  ledger: Pick<MachineLedger, 'machine' | 'revoked' | 'timeMs'>,
  { messages, upgrade }: Batch,
): BatchFailure | null {
  mark('U15');
  const machine = ledger.machine(messages[0]!.to.to).get();
  const codeOf = ({ to, method, value }: Message): string | null => {
    // A machine trusts the context of its own capabilities, including those inside a value.
    const shown = [to, ...value.capabilities.filter((one) => machine && sameBytes(one.to, to.to))];
    if (shown.some((one) => isRevoked(ledger, one))) return 'CAPABILITY_REVOKED';
    if (shown.some(({ expiresMs }) => expiresMs !== null && expiresMs < ledger.timeMs))
      return 'CAPABILITY_EXPIRED';
    if (machine?.isDeleted) return 'MACHINE_DELETED';
    const isClosed = to.context === publicContext && machine?.published.includes(method) === false;
    if (isClosed || !allows(to, method)) return 'MESSAGE_METHOD';
    return machine?.suspended && upgrade === null ? 'MACHINE_SUSPENDED' : null;
  };
  for (const [at, message] of messages.entries()) {
    const code = codeOf(message);
    if (code !== null) return failureOf(code, '', at);
  }
  return null;
}
