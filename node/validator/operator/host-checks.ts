/** Reports what this computer lacks for a node. A node starts anyway, so nothing else would show it. */
import type { Finding } from '../../api-schema/schemas.ts';
import { codeEntry } from '../../base/codes.ts';
import { hasSodium } from '../../base/crypto.ts';
import { hasSimd } from '../../sandbox/executor/engine.ts';
import { isWrappedBy, probeHardening } from '../../sandbox/executor/sandbox.ts';

const keepsNetwork: Finding = {
  name: 'sandbox network',
  state: 'warning',
  cause: 'Sandboxes keep their network access, because `unshare` is missing or not permitted.',
  consequence: 'A program that escapes from WebAssembly could reach whatever the node can.',
  remedy:
    'On Linux, install util-linux and allow user namespaces. A container needs a seccomp profile that allows `unshare`.',
};

const hasNoLimits: Finding = {
  name: 'sandbox limits',
  state: 'warning',
  cause: 'The system does not limit sandboxes, because `prlimit` is missing or not permitted.',
  consequence: 'A program that escapes from WebAssembly could use up the memory.',
  remedy: 'On Linux, install util-linux, and check the hard limits with `ulimit -H -d -s`.',
};

const lacksSimd: Finding = {
  name: 'simd',
  state: 'warning',
  cause: 'This computer cannot run the SIMD instructions of WebAssembly.',
  consequence: 'It cannot run SQL jobs, or other programs that use them.',
  remedy: codeEntry('EXECUTOR_NO_SIMD')!.remedy,
};

const lacksSodium: Finding = {
  name: 'libsodium',
  state: 'warning',
  cause: 'This computer cannot load the addon `sodium-native`.',
  consequence:
    'Signatures run in JavaScript, which gives the same results but is about 9 times slower.',
  remedy: 'Use x64 or arm64, and on Linux either musl or glibc 2.33 or newer.',
};

/** Empty if nothing is missing. A process in a container can get other findings than one outside it. */
export async function hostFindings(): Promise<readonly Finding[]> {
  const hardening = await probeHardening();
  return [
    ...(isWrappedBy(hardening, 'unshare') ? [] : [keepsNetwork]),
    ...(isWrappedBy(hardening, 'prlimit') ? [] : [hasNoLimits]),
    ...(hasSimd() ? [] : [lacksSimd]),
    ...(hasSodium() ? [] : [lacksSodium]),
  ];
}

export async function logHostFindings(log: {
  readonly warn: (fields: object, message: string) => void;
}): Promise<void> {
  for (const { cause, consequence, remedy } of await hostFindings())
    log.warn({ consequence, remedy }, cause);
}
