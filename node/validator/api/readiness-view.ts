/** Which seats are ready for new rules, as the API shows it. */
import { hex } from '../../../protocol/bytes.ts';
import { signerCountOf } from '../../../protocol/ledger/epochs/switch.ts';
import { hasEpochs } from '../../../protocol/ledger/genesis.ts';
import { latestRules } from '../../../protocol/versions.ts';
import type { ReadinessView } from '../../api-schema/schemas.ts';
import type { AnwansiNode } from '../runtime/node-interface.ts';

export function readinessOf(node: AnwansiNode): ReadinessView {
  const { readiness, readyFor: own } = node.state();
  const { seats, heard } = readiness;
  const epoch = hasEpochs(node.rules) ? readiness.epoch : 0;
  const { version } = node.rules;
  const announcements = [...heard.values()]
    .filter((one) => one.version > version)
    .sort((a, b) => a.seat - b.seat);
  const ready = [...Map.groupBy(announcements, (one) => one.version)]
    .map(([version, all]) => ({
      version,
      keys: all.map(({ seat }) => hex(seats[seat]!.publicKey)),
    }))
    .sort((a, b) => b.keys.length - a.keys.length || a.version - b.version);
  const needed = signerCountOf(seats.length, version, own ?? version);
  return { version, latest: latestRules(), epoch, seats: seats.length, needed, own, ready };
}

/** Describes how many seats are ready for rules that this software lacks; null if there are none. */
export function rulesAheadText(node: AnwansiNode): string | null {
  const view = readinessOf(node);
  const ahead = view.ready.find(({ version }) => version > view.latest);
  if (ahead === undefined) return null;
  const { version, keys } = ahead;
  const count = `${keys.length} of ${view.seats} seats ${keys.length === 1 ? 'is' : 'are'}`;
  return `${count} ready for rules ${version}, which this software lacks; ${view.needed} change the rules`;
}
