/** Formats a capability for the command line and the explorer. */

import { hex } from '../../../protocol/bytes.ts';
import { builtInAddress } from '../../../protocol/crypto/built-in-addresses.ts';
import type { EntryView } from '../../api-schema/schemas.ts';
import { plainText } from '../../base/text.ts';

export const short = (address: string): string => address.slice(0, 12);

export function capabilityText({
  to,
  context,
  use,
  methods,
  expiresMs,
  through,
  revoked,
}: EntryView['capabilities'][number]): string {
  return [
    to === hex(builtInAddress('admin'))
      ? `administers ${short(context)}`
      : `${short(to)} as ${plainText(context, 24)}`,
    use !== 'many' && use,
    methods !== null && `only ${methods.join(' ') || 'nothing'}`,
    expiresMs !== null && `until ${new Date(expiresMs).toISOString()}`,
    through.length > 1 && `through ${through.slice(1).map(short).join(' ')}`,
    revoked && 'revoked',
  ]
    .filter((part) => part !== false)
    .join(', ');
}
