// Goal: a node serves every block that it reports as final, even while that block is being written.
// Method: slow the writes of real nodes, watch the state of one, and ask for each new block at once.
import { setTimeout } from 'node:timers/promises';
import { ClassicLevel } from 'classic-level';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startTestNetwork } from '../../../support/nodes/test-network.ts';

function slowWrites(): void {
  const { batch } = ClassicLevel.prototype;
  function slowBatch(this: ClassicLevel, ...given: []) {
    const made = Reflect.apply(batch, this, given);
    if (given.length > 0) return made;
    const write = made.write.bind(made);
    made.write = (options: object = {}) => setTimeout(30).then(() => write(options));
    return made;
  }
  vi.spyOn(ClassicLevel.prototype, 'batch').mockImplementation(slowBatch);
}

test('the latest block is found by its height and by its hash', async ({ signal }) => {
  slowWrites();
  const network = await startTestNetwork();
  onTestFinished(network.stop);
  const node = network.nodes[0]!;
  let seen = 0;
  for (let count = 0; count < 3; count++) {
    while (node.state().final.header.height === seen) await setTimeout(1, null, { signal });
    const { header, hash } = node.state().final;
    seen = header.height;
    const found = await Promise.all([node.block(seen), node.heightOf(hash)]);
    expect(found).toMatchObject([{ block: { header } }, seen]);
  }
  expect(await node.block(seen + 1_000)).toBeNull();
});
