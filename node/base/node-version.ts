/** Rejects a Node version that is too old for a library, before a missing function makes it fail. */
import { ProtocolError } from '../../protocol/errors.ts';

class OldNodeError extends ProtocolError<{ readonly code: 'NODE_TOO_OLD' }> {}

type WithProcess = { readonly process?: { readonly versions?: { readonly node?: string } } };

/** Does nothing in a web page. @throws ProtocolError NODE_TOO_OLD */
export function checkNodeVersion(
  library: string,
  version = (globalThis as WithProcess).process?.versions?.node,
): void {
  const [major = 0, minor = 0] = version?.split('.').map(Number) ?? [];
  // Browser bundlers leave the version undefined or empty.
  if (major === 0 || major > 22 || (major === 22 && minor >= 18)) return;
  throw new OldNodeError(
    { code: 'NODE_TOO_OLD' },
    `${library} needs Node 22.18 or later; this is ${version}`,
  );
}
