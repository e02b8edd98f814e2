/** Programs of transactions for tests, random messages for one of them, and a plain sequential model. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildProgram } from '../../../node/authoring/build.ts';
import type { Stream } from '../../../protocol/crypto/stream.ts';

/** Builds a table's program from one file of TypeScript. */
export async function buildTableProgram(source: string, build = buildProgram): Promise<Uint8Array> {
  const folder = mkdtempSync(join(tmpdir(), 'anwansi-transact-'));
  try {
    writeFileSync(join(folder, 'program.ts'), source);
    return await build({
      language: 'ts',
      name: 'test',
      version: '1',
      cut: { kind: 'lines' },
      sources: [folder],
      entry: 'program.ts',
      isTable: true,
    });
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/**
 * Runs a list of operations. `seen` depends on all that was read, and later writes and keys depend on it. The
 * table's separator must be `/`.
 */
export const scriptedSource = `
let calls = 0;
export function transact(operations, db, { key, refuse, from, timeMs }) {
  let seen = ++calls + key.length + from.writer.charCodeAt(0) + (timeMs % 7);
  const see = (value) => {
    for (const letter of JSON.stringify(value)) seen = (seen * 31 + letter.codePointAt(0)) % 9973;
    return value;
  };
  for (const [verb, name, number] of operations) {
    if (verb === 'get') see(db.get(name));
    if (verb === 'follow') see(db.get(db.get(name)?.next ?? 'p/' + (seen % 12)));
    if (verb === 'set') db.set(name, { next: 'q/' + (seen % 12), seen });
    if (verb === 'delete') db.delete(name);
    if (verb === 'range') see(db.range(name.slice(0, 2), { from: name, limit: number }));
    if (verb === 'prefix') see(db.range(name, { limit: number }));
    if (verb === 'pop') for (const row of db.range(name.slice(0, 2), { limit: number })) db.delete(row.key);
    if (verb === 'refuse' && seen % 2 === 0) refuse('even ' + seen);
    if (verb === 'throw') throw new RangeError('at ' + seen);
    if (verb === 'loop') for (;;) spin();
    if (verb === 'deep') db.set(name, JSON.parse('['.repeat(33) + ']'.repeat(33)));
  }
  return operations.length % 4 === 0 ? undefined : { seen };
}
function spin() {}`;

/** Adds 1 to the row of its key, after a loop of as many rounds as its message says. */
export const slowCounterSource = `export function transact(rounds, db, { key }) {
  let sum = 0;
  for (let round = 0; round < rounds; round++) sum += round;
  db.set(key, (db.get(key) ?? 0) + 1);
  return sum;
}`;

export type Operation = readonly [verb: string, name: string, number: number];
export type ScriptedLine = readonly [key: string, operations: readonly Operation[]];

const endings = ['', '0', '1', '10', '11', '2', '7', 'é', '\uff5e', '\u{1f600}', '"', '\0', '/'];

export function drawScriptedKey({ below }: Stream): string {
  return `${'pqr'[below(3)]}/${endings[below(endings.length)]}`;
}

export function drawScriptedLine(random: Stream): ScriptedLine {
  const usual = ['get', 'follow', 'set', 'set', 'set', 'delete', 'range', 'prefix', 'pop'];
  const failing = ['refuse', 'refuse', 'throw', 'loop', 'deep'];
  const operations = Array.from({ length: random.below(6) }, (): Operation => {
    const verbs = random.below(12) === 0 ? failing : usual;
    return [verbs[random.below(verbs.length)]!, drawScriptedKey(random), 1 + random.below(5)];
  });
  return [drawScriptedKey(random), operations];
}

export const invalidOutput =
  'the output is malformed, or has a key or value that a table cannot store';

export type ModelOutcome = readonly [kind: string, value: unknown];
type ModelContext = { readonly writer: string; readonly timeMs: number };

/** Runs one message of the scripted program on a Map, as the manual describes it. */
export function modelTransaction(
  rows: Map<string, unknown>,
  [key, operations]: ScriptedLine,
  { writer, timeMs }: ModelContext,
): ModelOutcome {
  const own = new Map(rows);
  const inOrder = (a: string, b: string) => Buffer.compare(Buffer.from(a), Buffer.from(b));
  const db = {
    get: (name: string) => structuredClone(own.get(name) ?? null),
    set: (name: string, value: unknown) => own.set(name, value),
    delete: (name: string) => own.delete(name),
    range: (prefix: string, { from = prefix, limit }: { from?: string; limit: number }) =>
      [...own.keys()]
        .filter((name) => name.startsWith(prefix) && inOrder(name, from) >= 0)
        .sort(inOrder)
        .slice(0, limit)
        .map((name) => ({ key: name, value: own.get(name) })),
  };
  const end = (...outcome: ModelOutcome): never => {
    throw outcome;
  };
  const body = scriptedSource.replace('export ', '').replace('function spin() {}', '');
  const transact = new Function('spin', `${body} return transact;`)(() =>
    end('out-of-fuel', 'out-of-fuel'),
  );
  const refuse = (reason: string) => end('refused', reason);
  try {
    const reply = transact(operations, db, { key, refuse, from: { writer }, timeMs });
    if ([...own.values()].some(Array.isArray)) return ['invalid', invalidOutput];
    rows.clear();
    for (const [name, value] of own) rows.set(name, value);
    return ['done', reply ?? null];
  } catch (thrown) {
    return thrown instanceof Error ? ['threw', `${thrown}`] : (thrown as ModelOutcome);
  }
}
