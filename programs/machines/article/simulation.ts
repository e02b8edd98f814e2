/** Readers get an article at once, whatever happens to the machine that counts them. */
import {
  explore,
  loadMachine,
  noFaults,
  type Scenario,
  type SimulatedProgram,
} from 'anwansi/simulate';

export const scenario = (program: SimulatedProgram): Scenario => ({
  faults: noFaults,
  setup(world) {
    const counter = world.machine('counter', program);
    world
      .machine('article', program)
      .prepare('publish', { text: 'News', counter: { $capability: 'counter' } });
    world.host('operator', (operator) => {
      // In a shared lane the two would wait for each other.
      operator.send('counter.admin', 'alone', { alone: true });
      for (const method of ['suspend', 'resume'])
        operator.sometimes(
          `${method}s the counter`,
          () => operator.send('counter.admin', method),
          0.2,
        );
    });
    const waiting = new Map<number, number>();
    let reads = 0;
    world.host('reader', (reader) => {
      const read = () => {
        const number = reads++;
        waiting.set(number, world.nowMs);
        reader.send('article', 'read', null, {
          answered: ({ value }) => value === 'News' && waiting.delete(number),
        });
      };
      reader.sometimes('reads', read, 3);
    });
    world.always('a read takes at most 0.6 s', () =>
      [...waiting.values()].every((ms) => world.nowMs - ms <= 600),
    );
    world.always('no read counts twice', () => (counter.get<number>('reads') ?? 0) <= reads);
  },
});

if (import.meta.main) {
  const found = await explore(scenario(await loadMachine(import.meta.dirname)), { seeds: 20 });
  console.log(found?.report ?? 'no violation');
}
