/** A source, a view in a machine, and a view of that on a screen. Changes are lost, doubled and late. */
import { deepEqual } from 'node:assert/strict';
import { explore, loadMachine, type Scenario, type SimulatedProgram } from 'anwansi/simulate';

type Held = { version: number; rows: Record<string, { version: number }> };
const empty: Held = { version: 0, rows: {} };

export const scenario = (program: SimulatedProgram): Scenario => ({
  setup(world) {
    const [source, view] = [world.machine('source', program), world.machine('view', program)];
    view.prepare('follow', { $capability: 'source' });
    view.prepare('renew');
    world.host('editor', (editor) => {
      const row = () => ({ key: `row${world.random(4)}`, value: world.random(100) });
      editor.sometimes('edits', () => editor.send('source', 'set', row()), 2);
    });
    let shown = empty;
    world.host('screen', (screen) => {
      shown = empty;
      screen.on('changed', ({ value }) => {
        const { since, version, rows } = value as Held & { since: number };
        if (since <= shown.version && version > shown.version)
          shown = { version, rows: { ...shown.rows, ...rows } };
      });
      screen.every(2_000, () => {
        screen.send('view', 'renew');
        screen.send('view', 'subscribe', { to: { $capability: 'screen' }, since: shown.version });
      });
    });
    const truth = () => source.get<Held>('held') ?? empty;
    for (const held of [() => view.get<Held>('held') ?? empty, () => shown]) {
      world.always('a view has all up to its version', () => {
        for (const [key, row] of Object.entries(truth().rows))
          if (row.version <= held().version) deepEqual(held().rows[key], row);
      });
      world.eventually('a view catches up', () => deepEqual(held(), truth()));
    }
  },
});

if (import.meta.main) {
  const found = await explore(scenario(await loadMachine(import.meta.dirname)), { seeds: 20 });
  console.log(found?.report ?? 'no violation');
}
