/** Runs the `$inspect` of a program over rows, on this computer. */
import { quoted, textAt } from '../../../protocol/table/row.ts';
import { valueOfLine } from '../../../protocol/table/trie/overlay.ts';
import type { RowFindings } from '../../definition/inspect.ts';
import type { TableSandbox } from '../../program/local-table.ts';
import type { OpenedVersion } from '../typed/access.ts';
import { askWithRows } from '../typed/reads.ts';
import { scanPages } from '../typed/scan.ts';
import { firstKeys } from './pieces.ts';

/**
 * What a survey leaves for a later one with the same program. The findings of a row depend only on the program and
 * on the row's line, so the later survey reads only the changed pages, and inspects only the changed rows.
 */
export type SurveyMemory = {
  readonly pages: Map<string, readonly string[]>;
  readonly findings: Map<string, RowFindings>;
};

type RowVisitor = {
  /** Gets every row, with the JSON of its value. */
  readonly isInspected: (key: string, value: string) => boolean;
  readonly add: (key: string, found: RowFindings) => void;
  readonly onPage: (lineCount: number) => void;
};

/** Up to 32 MiB of lines. */
const rememberedPageCountMax = 512;
/** A sandbox inspects this many pages while the next ones are verified, in tasks of up to this many messages. */
const inspected = { pages: 6, messagesMax: 32 };

/** @param rows - The JSON of each key. */
export async function inspectRows(
  version: OpenedVersion,
  sandbox: TableSandbox,
  rows: ReadonlyMap<string, string>,
  add: RowVisitor['add'],
): Promise<void> {
  const keys = [...rows.keys()];
  for (let at = 0; at < keys.length; ) {
    const pieces: (readonly string[])[] = [];
    for (; at < keys.length && pieces.length < inspected.messagesMax; at += pieces.at(-1)!.length)
      pieces.push(firstKeys(keys, at, rows));
    const lines = pieces.map((message) => ({ key: '$inspect', message }));
    const values = new Map(pieces.flat().map((key) => [key, rows.get(key)!]));
    const replies = await askWithRows<RowFindings[]>(version, sandbox, lines, values);
    for (const [number, findings] of replies.entries())
      for (const [place, key] of pieces[number]!.entries())
        if (place < findings.length) add(key, findings[place]!);
        // The reply was full.
        else keys.push(key);
  }
}

export async function inspectVersion(
  version: OpenedVersion,
  sandbox: TableSandbox,
  memory: SurveyMemory | undefined,
  { isInspected, add, onPage }: RowVisitor,
): Promise<void> {
  const isRemembering = (): boolean => (memory?.pages.size ?? Infinity) < rememberedPageCountMax;
  const inspect = (rows: ReadonlyMap<string, string>): Promise<void> =>
    inspectRows(version, sandbox, rows, (key, found) => {
      if (isRemembering()) memory!.findings.set(`[${quoted(key)},${rows.get(key)}]`, found);
      add(key, found);
    });
  let rows = new Map<string, string>();
  let running = Promise.resolve();
  let pageCount = 0;
  for await (const { id, lines } of scanPages(version, memory?.pages)) {
    sandbox.signal.throwIfAborted();
    for (const line of lines) {
      const key = textAt(line);
      const value = valueOfLine(line, quoted(key));
      if (!isInspected(key, value)) continue;
      const found = memory?.findings.get(line);
      if (found === undefined) rows.set(key, value);
      else add(key, found);
    }
    if (isRemembering()) memory!.pages.set(id!, lines);
    onPage(lines.length);
    if (++pageCount % inspected.pages > 0) continue;
    await running;
    running = inspect(rows);
    // A failure is thrown when it is awaited.
    running.catch(() => undefined);
    rows = new Map();
  }
  await running;
  await inspect(rows);
}
