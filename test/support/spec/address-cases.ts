/** Generates reproducible address records and name statements. */

import { signedAddressCodec } from '../../../protocol/account/address-record.ts';
import { nameListCodec } from '../../../protocol/account/validator-name.ts';
import { timeMsMax } from '../../../protocol/params.ts';
import { wireType } from './wire-cases.ts';

export const addressTypes = [
  wireType(signedAddressCodec, (d) => ({
    record: {
      resource: {
        key: d.bytes(32),
        metadata: d.many(3, () => ({ name: d.text(8), text: d.text(8) })),
      },
      places: d.many(3, () => d.text(16)),
      replicas: d.many(2, () => d.digest()),
      seenMs: d.int(timeMsMax),
      expiresMs: d.int(timeMsMax),
    },
    signature: d.bytes(64),
  })),
  wireType(nameListCodec, (d) => ({
    names: d.many(
      3,
      () => ({
        statement: { key: d.bytes(32), name: d.text(8), url: d.text(16), timeMs: d.int(timeMsMax) },
        signature: d.bytes(64),
      }),
      1,
    ),
  })),
];
