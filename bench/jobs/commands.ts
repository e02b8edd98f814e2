/** Measure linked WASI commands against their native builds. */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { removeTemporaryFolder, temporaryFolder } from '../../node/base/temporary.ts';
import { commandProgram } from '../../node/engines/wasi/command.ts';
import { commandParameters, memoryMiBRange } from '../../node/engines/wasi/origin.ts';
import { createExecutor } from '../../node/sandbox/executor/pool.ts';
import { mapItem, openProgram } from '../../node/sandbox/executor/program.ts';
import { sameBytes, utf8 } from '../../protocol/bytes.ts';
import { numberedItem } from '../../protocol/input/numbered.ts';
import type { Benchmark, Effort, Row } from '../support/benchmark.ts';
import { interleave, paired, processor } from '../support/measure.ts';
import {
  buildCmark,
  buildTally,
  hasCmark,
  hasWasiC,
  markdown,
  type RealCommand,
} from './real-commands.ts';

const limit = 2n ** 34n;
const fuel = { item: limit, combine: limit, fold: limit };
const parameters = utf8(commandParameters({ args: ['command'], env: [] }));
const setting = {
  ...({ name: 'command', combine: 'concat', cut: 'lines' } as const),
  ...{ memoryMiB: memoryMiBRange.max, okStatuses: [0], extension: '' },
};

/** Enough of them that the ticks in which Linux counts processor time do not matter. */
const loads = [
  { count: 12, bytes: 2 ** 20, name: '12 items of 1 MiB' },
  { count: 200, bytes: 2 ** 11, name: '200 items of 2 KiB' },
] as const;

async function rowsOf(title: string, command: RealCommand, folder: string, effort: Effort) {
  const [programPath, path, plain] = ['wasm', 'item', 'txt'].map((end) =>
    join(folder, `${title}.${end}`),
  ) as [string, string, string];
  const { bytes: linked } = await commandProgram(readFileSync(command.module), setting, []);
  const program = openProgram(linked);
  writeFileSync(programPath, linked);
  const executor = await createExecutor({ readable: [folder], children: 1 });
  const { signal } = new AbortController();
  const rows: Row[] = [];
  try {
    for (const { count, bytes, name } of loads) {
      writeFileSync(plain, markdown(bytes));
      const item = numberedItem(0, markdown(bytes));
      writeFileSync(path, item);
      const items = [{ kind: 'file', path } as const];
      const mapped = async (): Promise<Uint8Array> => {
        const run = { programPath, parameters, items, plan: [0], fuel };
        const outcome = await executor.runSubtask(run, signal);
        if (outcome.kind === 'local' || outcome.value === null) throw new Error(`${title} failed`);
        return outcome.value;
      };
      const native = (times: number) =>
        execFileSync('sh', ['-c', `"$0" < "$1" > "$1.out";`.repeat(times), command.native, plain]);
      native(1);
      const shown = await executor.render(programPath, parameters, await mapped(), limit, signal);
      if (shown.kind !== 'ok' || !sameBytes(shown.value, readFileSync(`${plain}.out`)))
        throw new Error(`${title} gives other bytes than its native build`);
      const taken = await interleave(effort.runs(7), {
        calls: () => {
          for (let at = 0; at < count; at++) mapItem(program, parameters, item, limit);
        },
        child: async () => {
          for (let at = 0; at < count; at++) await mapped();
        },
        native: () => native(count),
      });
      const peer = { name: 'native, a process each', values: processor(taken.native) };
      const what = `${title}, ${name}: processor time`;
      rows.push(
        paired(`${what} of the calls`, 'ms', processor(taken.calls), peer),
        paired(`${what} through a sandboxed child`, 'ms', processor(taken.child), peer),
      );
    }
    return rows;
  } finally {
    await executor.close();
  }
}

async function run(effort: Effort): Promise<readonly Row[]> {
  const folder = temporaryFolder('commands');
  try {
    return [
      ...(hasWasiC() ? await rowsOf('a word tally in C', buildTally(folder), folder, effort) : []),
      ...(hasCmark() ? await rowsOf('pulldown-cmark', buildCmark(folder), folder, effort) : []),
    ];
  } finally {
    await removeTemporaryFolder(folder);
  }
}

export const commands: Benchmark = {
  name: 'commands',
  question: 'What does an unchanged WASI command cost in the sandbox, against its native build?',
  run,
};
