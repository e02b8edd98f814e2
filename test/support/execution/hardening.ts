/** Tells which restrictions of the sandbox work on this computer. */
import { basename } from 'node:path';
import type { Hardening } from '../../../node/sandbox/executor/sandbox.ts';

/** `prlimit` bounds a child's memory, `unshare` removes its network, `setpriv` ends it with its parent. */
export function isWrappedBy({ wrapper }: Hardening, tool: 'prlimit' | 'unshare' | 'setpriv') {
  return wrapper.some((word) => basename(word) === tool);
}
