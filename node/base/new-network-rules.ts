/** The versions of the rules that a user can choose for a new network. */
import { ProtocolError } from '../../protocol/errors.ts';
import { oldestLiveRules } from '../../protocol/versions.ts';

class OldRulesError extends ProtocolError<{ readonly code: 'NETWORK_RULES_TOO_OLD' }> {}

/** Refuses old rules for a new network. @throws ProtocolError NETWORK_RULES_TOO_OLD */
export function checkNewNetworkRules(version: number): void {
  if (version >= oldestLiveRules) return;
  throw new OldRulesError(
    { code: 'NETWORK_RULES_TOO_OLD' },
    `a new network needs rules ${oldestLiveRules} or later, not rules ${version}`,
  );
}
