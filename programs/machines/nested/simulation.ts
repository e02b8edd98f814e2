/** A customer cannot tell a shop and its stock inside one machine from the two on their own. */
import { deepEqual } from 'node:assert/strict';
import {
  explore,
  loadMachine,
  noFaults,
  type Scenario,
  type SimulatedProgram,
} from 'anwansi/simulate';

export const scenario = (program: SimulatedProgram): Scenario => ({
  faults: { ...noFaults, delays: 0.2 },
  setup(world) {
    world.machine('both', program);
    world.machine('stock', program).prepare('become', 'stock');
    const shop = world.machine('shop', program);
    shop.prepare('become', 'shop');
    shop.prepare('supplier', { $capability: 'stock' });
    const heard = { apart: [] as unknown[], nested: [] as unknown[] };
    let asked = 0;
    world.host('ann', (ann) => {
      const call = (to: string, method: string, value: unknown, then: (answer: unknown) => void) =>
        ann.send(to, method, value, { answered: ({ failure, value }) => then(failure ?? value) });
      const trade = (inner: Record<string, string>) => () => {
        if (heard.apart.length < asked || heard.nested.length < asked) return;
        const [to, method] = [
          ['shop', 'order'],
          ['stock', 'add'],
          ['stock', 'take'],
        ][world.random(3)]!;
        const amount = 1 + world.random(5);
        asked++;
        call(to!, method!, amount, (answer) => heard.apart.push(answer));
        call(inner[to!]!, method!, amount, (answer) => heard.nested.push(answer));
      };
      const open = (name: string, then: (held: string) => void) =>
        call('both', 'open', name, (answer) => then(Object(answer).$capability));
      open('stock', (stock) =>
        open('shop', (shop) =>
          call(shop, 'supplier', { $capability: stock }, () =>
            ann.sometimes('trades', trade({ shop, stock }), 5),
          ),
        ),
      );
    });
    world.eventually('each request is answered', () => heard.nested.length === asked);
    world.eventually('the answers are the same', () => deepEqual(heard.nested, heard.apart));
  },
});

if (import.meta.main) {
  const found = await explore(scenario(await loadMachine(import.meta.dirname)), { seeds: 20 });
  console.log(found?.report ?? 'no violation');
}
