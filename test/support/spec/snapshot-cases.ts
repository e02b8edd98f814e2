/** Generates values of the wire types of snapshots. */
import { snapshotManifestCodec } from '../../../protocol/snapshot/manifest.ts';
import {
  blockPieceCodec,
  manifestPartCodec,
  type SnapshotRequest,
  snapshotRequestCodec,
} from '../../../protocol/snapshot/wire.ts';
import { certificate, handover, sealedBlock, wireType } from './wire-cases.ts';

export const snapshotTypes = [
  wireType(snapshotManifestCodec, (d) => ({
    header: sealedBlock(d).header,
    overrun: d.many(1, () => sealedBlock(d)),
    certificate: certificate(d),
    handovers: d.many(1, () => handover(d)),
  })),
  wireType(snapshotRequestCodec, (d) => {
    const height = d.int(2 ** 48, 1);
    const hash = d.digest();
    const requests: SnapshotRequest[] = [
      { kind: 'manifest', height, block: d.maybe(() => hash), offset: d.int(2 ** 32) },
      { kind: 'state', block: d.digest(), path: d.digest(), depth: d.int(256), hash },
      { kind: 'blocks', hash, height, lowest: d.int(2 ** 48, 1) },
      { kind: 'history', height },
    ];
    return requests[d.below(requests.length)]!;
  }),
  wireType(manifestPartCodec, (d) => ({
    block: d.digest(),
    totalBytes: d.int(2 ** 32),
    bytes: d.bytes(8),
  })),
  wireType(blockPieceCodec, (d) => d.many(2, () => sealedBlock(d), 1)),
];
