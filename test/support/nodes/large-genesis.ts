/** A genesis with development keys for any number of seats, and with timeouts for shared cores. */
import { randomBytes } from 'node:crypto';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { installHashes } from '../../../node/validator/runtime/hashes.ts';
import { publicSeat } from '../../../protocol/account/seat.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import type { Genesis, NetworkParameters } from '../../../protocol/ledger/genesis.ts';
import { devGenesis, devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../protocol/versions.ts';

/** A seat that waits for a core is neither skipped as a leader nor replaced in its lane. */
export const longTimeouts = {
  stepMaxMs: 60_000,
  viewTimeoutMs: 20_000,
  commitWindowMs: 600_000,
  revealWindowMs: 600_000,
} satisfies Partial<NetworkParameters>;

export async function largeGenesis(
  seats: number,
  parameters: Partial<NetworkParameters>,
): Promise<{ readonly genesis: Genesis; readonly keys: readonly SeatKeys[] }> {
  await installHashes();
  const keys = Array.from({ length: seats }, (_, seat) => nativeKeys(devSeatSeed(seat)));
  const dev = devGenesis({ seats: 4, nonce: randomBytes(32), timeMs: 0, version: defaultRules });
  const genesis = {
    ...dev,
    seats: keys.map(publicSeat),
    timeMs: Date.now(),
    epochMs: 3_600_000,
    parameters: { ...dev.parameters, ...longTimeouts, ...parameters },
  };
  return { genesis, keys };
}
