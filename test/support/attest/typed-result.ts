/** A statement as the typed data that viem hashes. */
import type { EvmHex } from '../../../protocol/attest/abi.ts';
import type { AttestedResult } from '../../../protocol/attest/messages.ts';

export function typedResult(salt: EvmHex, message: AttestedResult) {
  const fields = ['question', 'params', 'data', 'rows', 'count', 'time', 'source'].map((name) => ({
    name,
    type: name === 'count' || name === 'time' ? 'uint64' : 'bytes32',
  }));
  const domain = { name: 'Anwansi', version: '1', salt };
  return { domain, types: { Result: fields }, primaryType: 'Result' as const, message };
}
