/** What the scripts that record the pins of a release have in common. */
import { writeFileSync } from 'node:fs';
import {
  type PinnedChoose,
  type PinnedQuery,
  type PinnedTable,
  type PinnedVersion,
  type PlanPin,
  pinsPath,
  planOutcome,
  type Sample,
  type SampleFile,
  type SqlCode,
} from './pins.ts';

export function writePins(version: PinnedVersion, name: string, pins: readonly object[]): void {
  writeFileSync(pinsPath(version, name), pins.map((pin) => `${JSON.stringify(pin)}\n`).join(''));
}

/** Each column is its name, its type, and optionally its notation or `wide`. */
export function table(name: string, columns: string, nulls: readonly string[] = []): PinnedTable {
  const parsed = columns.split('; ').map((column) => {
    const [title, type, detail] = column.split(' ');
    const details = detail === 'wide' ? { isWide: true } : { notation: detail };
    return { name: title!, type: type!, ...details };
  });
  return { name, columns: parsed, nulls };
}

/** These questions are answered with 1 only once in so many times. */
const rarities: Readonly<Record<string, number>> = { 'file-order': 20, repack: 5, reduce: 5 };

/** The plan of one job, and `planCount` staged plans with random choices. */
export function planOutcomes(
  code: SqlCode,
  query: PinnedQuery,
  planCount: number,
  draw: (below: number) => number,
): Pick<PlanPin, 'job' | 'staged'> {
  const staged = Array.from({ length: planCount }, () => {
    const choices: number[] = [];
    const choose: PinnedChoose = (count, question) => {
      const { kind } = question();
      const rarity = rarities[kind];
      const limit = kind === 'partitions' ? Math.min(count, 40) : count;
      choices.push(rarity === undefined ? draw(limit) : Number(draw(rarity) === 0));
      return choices.at(-1)!;
    };
    return { choices, outcome: planOutcome(() => code.planStages(query, choose)) };
  });
  return { job: planOutcome(() => [code.planJob(query)]), staged };
}

type Content = string | Uint8Array;

const stored = (path: string, content: Content): SampleFile =>
  typeof content === 'string'
    ? { path, text: content }
    : { path, base64: Buffer.from(content).toString('base64') };

/** An empty list of samples, and the functions that add to it. */
export function sampleList() {
  const samples: Sample[] = [];

  /** The title is also the name of the file. */
  function file(title: string, content: Content, options = {}, select = 'select * from $'): void {
    const query = select.replace('$', `'${title}'`);
    samples.push({ title, query, options, files: [stored(title, content)] });
  }

  function folder(title: string, contents: Record<string, Content>, columns = '*'): void {
    const files = Object.entries(contents).map(([name, content]) => ({
      ...stored(`${title}/${name}`, content),
      name,
    }));
    samples.push({ title, query: `select ${columns} from '${title}/'`, options: {}, files });
  }

  return { samples, file, folder };
}
