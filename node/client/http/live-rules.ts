/**
 * Refuses new work for a network whose rules are only replayed and verified.
 *
 * This check precedes every job and transaction, so the clients can assume all features of the oldest live
 * rules. Reads, receipts and verification work without it.
 */
import { ProtocolError } from '../../../protocol/errors.ts';
import { oldestLiveRules } from '../../../protocol/versions.ts';
import type { Status } from '../../api-schema/schemas.ts';

export class OutdatedRulesError extends ProtocolError<{
  readonly code: 'NETWORK_RULES_OUTDATED';
  readonly rules: number;
}> {
  constructor(rules: number) {
    super(
      { code: 'NETWORK_RULES_OUTDATED', rules },
      `the network still has rules ${rules}, but new work needs rules ${oldestLiveRules} or later; upgrade its validators to this release`,
    );
  }
}

/** @throws OutdatedRulesError NETWORK_RULES_OUTDATED */
export function checkLiveRules({ rules }: Pick<Status, 'rules'>): void {
  if (rules < oldestLiveRules) throw new OutdatedRulesError(rules);
}
