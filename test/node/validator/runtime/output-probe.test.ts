// Goal: a job with large outputs is rejected among old nodes, but not because of a single stranger's
// claim.
// Method: the node queries fake peers that answer as old and new nodes do.
import { expect, test } from 'vitest';
import { encodeBlobAnswer } from '../../../../node/validator/network/fetch/blob-codec.ts';
import { nodeOutputs } from '../../../../node/validator/runtime/outputs.ts';

test.each([
  ['', true],
  ['a b c', true],
  ['a b old', false],
  ['a b c old', true],
  ['a b a/old b/old', true],
])('among the peers "%s", outputs are kept: %s', async (names, areKept) => {
  const network = {
    peers: () => names.split(' ').filter(Boolean),
    request: async (peer: string) =>
      encodeBlobAnswer(
        peer.endsWith('old') ? { kind: 'absent' } : { kind: 'piece', bytes: Uint8Array.of(1) },
      ),
  };
  const outputs = nodeOutputs(
    { network } as unknown as Parameters<typeof nodeOutputs>[0],
    async () => new Map(),
  );
  expect(await outputs.areKept(new AbortController().signal)).toBe(areKept);
});
