/** Reads the `trust` option, which every function of the library accepts in the same forms. */
import { TrustError } from '../../protocol/receipt/error.ts';
import { devTrust, parseTrust, type Trust } from '../../protocol/receipt/trust/trust.ts';
import { savedText } from '../base/saved-text.ts';

/** The content of a trust file as text, bytes or JSON; the result of `parseTrust`; or `'dev'`. */
export type TrustOption = string | Uint8Array | Trust | { readonly schema: string };

/** @throws TrustError */
export function trustOf(trust: TrustOption | null | undefined): Trust | null {
  if (trust === undefined || trust === null) return null;
  if (trust === 'dev') return devTrust;
  if (typeof trust === 'string' && !trust.includes('{'))
    throw new TrustError({
      code: 'TRUST_MALFORMED',
      at: 'the option trust',
      expected: "'dev' or the content of a trust file, not its path",
    });
  if (typeof trust === 'string') return parseTrust(trust);
  if (trust instanceof Uint8Array) return parseTrust(savedText(trust) ?? '');
  return 'kind' in Object(trust) ? (trust as Trust) : parseTrust(JSON.stringify(trust));
}
