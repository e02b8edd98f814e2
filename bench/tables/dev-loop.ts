/** Measures the time from a save to the installed program, in the development loop of each template. */
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beginProject } from '../../node/authoring/project.ts';
import { wait } from '../../node/base/async.ts';
import { makeFolder } from '../../node/base/folders.ts';
import { freePort } from '../../node/validator/operator/dev-network.ts';
import { newPlace, packageRoot, script } from '../../test/support/cli/anwansi-process.ts';
import { startLoop } from '../../test/support/cli/project-loop.ts';
import type { Benchmark, Row } from '../support/benchmark.ts';
import { exactly, spread, take } from '../support/measure.ts';

const packages = ['valibot', 'typescript', 'vite', 'react', 'react-dom', '@types'];
/** The time that a user takes for the next edit. */
const editMs = 1_000;

async function measure(template: 'table' | 'web', runs: number): Promise<Row[]> {
  const place = newPlace();
  const modules = join(place.directory, 'node_modules');
  await makeFolder(modules);
  symlinkSync(packageRoot, join(modules, 'anwansi'));
  for (const name of packages)
    symlinkSync(join(packageRoot, 'node_modules', name), join(modules, name));
  const { folder } = await beginProject(join(place.directory, 'shop'), 'ts', template);
  const PATH = [
    dirname(process.execPath),
    join(packageRoot, 'node_modules/.bin'),
    process.env.PATH,
  ].join(':');
  const port = `${await freePort()}`;
  const loop = startLoop(
    folder,
    { ...process.env, PATH },
    (text) => `${text.replace('anwansi', script).replaceAll('5173', port)} --api-port 0`,
  );
  try {
    const start = await take(() => loop.next('installed'));
    const file = join(folder, 'source/program.ts');
    const source = readFileSync(file, 'utf8');
    const saves = [];
    for (let run = 0; run < runs; run++) {
      await wait(editMs);
      const query = `$&\n  added: data.query(() => ${run}),`;
      writeFileSync(file, source.replace('defineTable(data, {', query));
      saves.push(await take(() => loop.next('installed')));
    }
    if (new Set(saves.map(({ value }) => value.program)).size < runs)
      throw new Error('two saves have installed the same program');
    const row = (what: string, figure: Row['figure']): Row => ({
      what: `${template}: ${what}`,
      unit: 'ms',
      figure,
    });
    return [
      row('from a save to the installed program', spread(saves.map(({ ms }) => ms))),
      row('the build alone', spread(saves.map(({ value }) => value.buildMs))),
      row('first start, with the seed data', exactly(start.ms)),
    ];
  } finally {
    await loop.stop();
    place.remove();
  }
}

/** The goal is two seconds from a save to the installed program. */
export const devLoop: Benchmark = {
  name: 'devLoop',
  question: 'How long does `npm run dev` take from a save to the installed program?',
  run: async ({ runs }) => [
    ...(await measure('table', runs(9))),
    ...(await measure('web', runs(9))),
  ],
};
