import { hex } from '../../../protocol/bytes.ts';
import { chargeCodec } from '../../../protocol/ledger/state.ts';
import { stagedMagic } from '../../../protocol/receipt/job/receipt.ts';
import { stagedCodec } from '../../../protocol/receipt/job/staged.ts';
import { expiryProofCodec } from '../../../protocol/receipt/state/expiry-proof.ts';
import { presenceCodec } from '../../../protocol/replica/presence.ts';
import { directCodec } from '../../../protocol/replica/routes.ts';
import { addressTypes } from './address-cases.ts';
import { attestTypes } from './attest-cases.ts';
import { sevenTypes } from './certificate-cases.ts';
import { replicationTypes } from './collection-cases.ts';
import { machineTypes } from './machine-cases.ts';
import { eightTypes } from './schedule-cases.ts';
import { snapshotTypes } from './snapshot-cases.ts';
import { sixStatementType, statementTypes, trieStatementType } from './statement-types.ts';
import { sixTypes, tableTypes, trieTypes } from './table-cases.ts';
import { fourTypes, sealedBlock, wireTypes as sealedTypes, wireType } from './wire-cases.ts';

export const allWireTypes = [
  ...sealedTypes,
  ...machineTypes,
  ...replicationTypes,
  ...fourTypes,
  ...tableTypes,
  ...addressTypes,
  wireType(stagedCodec, (d) => ({
    magic: stagedMagic,
    version: 1,
    claim: d.bytes(8),
    program: d.bytes(8),
    stages: d.many(3, () => d.many(2, () => d.bytes(4), 1), 1),
  })),
  wireType(presenceCodec, (d) => ({
    epoch: d.int(2 ** 32),
    seat: d.int(999),
    view: d.int(2 ** 32),
    startedMs: d.int(2 ** 42),
    timeMs: d.int(2 ** 42),
    signature: d.bytes(64),
  })),
  wireType(directCodec, (d) =>
    d.int(1) === 0
      ? { kind: 'routes' as const, seatSet: d.digest(), proof: d.bytes(96), distances: d.bytes(18) }
      : {
          kind: 'message' as const,
          topic: d.int(1) === 0 ? ('votes' as const) : ('statements' as const),
          to: d.many(3, () => d.int(999), 1),
          hops: d.int(6, 1),
          bytes: d.bytes(8),
        },
  ),
  ...snapshotTypes,
  wireType(chargeCodec, (d) => ({
    tokens: BigInt(d.int(2 ** 48)),
    failure: d.maybe(() => hex(d.bytes(8))),
  })),
  wireType(expiryProofCodec, (d) => {
    const entry = () => ({
      value: d.maybe(() => d.bytes(8)),
      proof: { bitmap: d.bytes(1), siblings: d.many(3, () => d.digest()), other: null },
    });
    return {
      anchor: d.bytes(8),
      nextProof: d.many(3, () => d.digest()),
      next: sealedBlock(d).header,
      last: sealedBlock(d).header,
      nonce: entry(),
      charge: entry(),
    };
  }),
  ...attestTypes,
  ...statementTypes,
  ...trieTypes,
  trieStatementType,
  ...sixTypes,
  sixStatementType,
  ...sevenTypes,
  ...eightTypes,
];
