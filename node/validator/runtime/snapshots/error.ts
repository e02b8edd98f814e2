/** The errors of snapshots. */
import { type DetailOf, messageOf, ProtocolError } from '../../../../protocol/errors.ts';

const messages = {
  SNAPSHOT_INVALID: (detail: { reason: string }) => `the snapshot cannot be used: ${detail.reason}`,
  SNAPSHOT_UNAVAILABLE: (detail: { reason: string }) =>
    `no snapshot is available: ${detail.reason}`,
  SNAPSHOT_BUSY: () => 'this node is serving too many snapshot requests',
  SNAPSHOT_OTHER_CHAIN: (detail: { height: number; storedHeight: number }) =>
    `the snapshot at height ${detail.height} does not descend from this node's final block ${detail.storedHeight}: validators have signed two different chains`,
  SNAPSHOT_UNLINKED: (detail: { storedHeight: number }) =>
    `nothing links the snapshot to this node's final block ${detail.storedHeight}, and its signers may have left the network; copy a recent trust.json into the data directory`,
  SNAPSHOT_OUTDATED: (detail: { height: number; storedHeight: number }) =>
    `the snapshot is at height ${detail.height}, but this node is already at ${detail.storedHeight}`,
};

export class SnapshotError extends ProtocolError<DetailOf<typeof messages>> {
  constructor(detail: DetailOf<typeof messages>) {
    super(detail, messageOf(messages, detail));
  }
}

export function invalidSnapshot(reason: string): SnapshotError {
  return new SnapshotError({ code: 'SNAPSHOT_INVALID', reason });
}

export function unavailableSnapshot(reason: string): SnapshotError {
  return new SnapshotError({ code: 'SNAPSHOT_UNAVAILABLE', reason });
}
