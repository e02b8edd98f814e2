/** Three machines are one counter, though turns fail and their users crash. */
import { explore, loadMachine, type Scenario, type SimulatedProgram } from 'anwansi/simulate';

export const scenario = (program: SimulatedProgram): Scenario => ({
  setup(world) {
    const names = ['north', 'south', 'west'];
    let [sent, confirmed] = [0, 0];
    const replicas = names.map((name) => {
      const replica = world.machine(name, program);
      for (const other of names)
        if (other !== name) replica.prepare('join', { $capability: other });
      world.host(`${name}-user`, (user) => {
        user.every(4_000, () => user.send(name, 'sync'));
        user.sometimes('adds', () => {
          sent++;
          user.send(name, 'add', 1, { answered: ({ failure }) => failure ?? confirmed++ });
        });
      });
      const total = () =>
        Object.values(replica.get<number[]>('counts') ?? {}).reduce((a, b) => a + b, 0);
      let before = 0;
      world.always('a count never falls', () => before <= (before = total()));
      world.always('nothing counts twice', () => total() <= sent);
      return replica;
    });
    const told = () => new Set(replicas.map((replica) => replica.ask('tell')));
    world.eventually('all agree', () => told().size === 1);
    world.eventually(
      'each confirmed addition counts',
      () => replicas[0]!.ask<number>('tell') >= confirmed,
    );
  },
});

if (import.meta.main) {
  const found = await explore(scenario(await loadMachine(import.meta.dirname)), { seeds: 20 });
  console.log(found?.report ?? 'no violation');
}
