/** Reads the input of a command, and warns where cutting and joining changes what the command sees. */
import { hex, lineFeed } from '../../../protocol/bytes.ts';
import type { CommandSetting } from '../../engines/wasi/origin.ts';
import {
  cutterInput,
  type FileCutter,
  fewNotes,
  type InputFile,
  type JobInput,
  numberedCutter,
} from '../../program/input.ts';
import { type NumberedSummary, whyNotLines } from '../../program/numbered-items.ts';

/** What the items of a file show. A data set caches this, so later jobs get the same warnings. */
type FileFacts = {
  readonly notLines: ReturnType<typeof whyNotLines>;
  /** Whether the file is compressed with bzip2, xz or LZ4. */
  readonly hasOtherCompression: boolean;
  readonly isTable: boolean;
  readonly hasByteOrderMark: boolean;
  readonly endsLine: boolean;
};

type FileSummary = { readonly numbered: NumberedSummary; readonly facts: FileFacts | null };
type SeenFile = FileFacts & { readonly path: string; readonly doubtfulLine: number | null };

/** The number of bytes in which a header row and the row after it are looked for. */
const sampleBytes = 16_384;

/**
 * Has the same items as `filesInput`, which verifiers use.
 * @param onDamage - Receives the warning about a file that has no lines, but is cut at line feeds.
 */
export function commandInput(
  files: readonly InputFile[],
  setting: CommandSetting,
  onDamage: (text: string) => void = () => {},
): JobInput {
  return cutterInput(files, (job) => {
    const cutter = numberedCutter(files, job);
    return setting.cut === 'lines' || setting.decompress
      ? withWarnings(cutter, setting, onDamage)
      : cutter;
  });
}

function withWarnings(
  cutter: FileCutter<NumberedSummary>,
  setting: CommandSetting,
  onDamage: (text: string) => void,
): FileCutter<FileSummary> {
  const seen: SeenFile[] = [];
  let itemCount = 0;
  return {
    ...cutter,
    form: [...cutter.form, 'facts'],
    cut: async (file, keep) => {
      let facts: FileFacts | null = null;
      const numbered = await cutter.cut(file, (item, line, layout) => {
        const first = facts ?? factsOf(file.name, item.subarray(item.indexOf(lineFeed) + 1));
        facts = { ...first, endsLine: item.at(-1) === lineFeed };
        return keep(item, line, layout);
      });
      return { numbered, facts };
    },
    take: (file, { numbered, facts }, items) => {
      cutter.take(file, numbered, items);
      itemCount += items;
      if (items > 1 && facts?.notLines) onDamage(notLinesText(file.path, facts.notLines));
      if (facts !== null)
        seen.push({ ...facts, path: file.path, doubtfulLine: numbered?.doubtfulLine ?? null });
    },
    finish: () => ({ ...cutter.finish()!, notes: fewNotes(warningsOf(seen, itemCount, setting)) }),
  };
}

function factsOf(name: string, start: Uint8Array): Omit<FileFacts, 'endsLine'> {
  const magic = hex(start.subarray(0, 8));
  return {
    notLines: whyNotLines(start),
    hasOtherCompression: /^(425a68..314159|fd377a585a00|04224d18)/.test(magic),
    isTable: /\.[ct]sv(\.gz|\.zst)?$/i.test(name) || startsWithHeader(start),
    hasByteOrderMark: magic.startsWith('efbbbf'),
  };
}

/** Whether the first line looks like column names, and the second has as many cells. */
function startsWithHeader(start: Uint8Array): boolean {
  const text = new TextDecoder().decode(start.subarray(0, sampleBytes));
  const [first = '', second = ''] = text.replace(/"[^"]*"/g, 'x').split('\n', 2);
  return [',', '\t', ';', '|'].some((delimiter) => {
    const names = first.split(delimiter);
    const isName = (name: string): boolean => /^([\p{L}_#][^:=]{0,39})?$/u.test(name.trim());
    return (
      names.length > 1 && names.length === second.split(delimiter).length && names.every(isName)
    );
  });
}

function notLinesText(path: string, { found, remedy }: NonNullable<FileFacts['notLines']>): string {
  return `${path} is ${found}, but is treated as lines that end with a line feed: ${remedy}`;
}

function warningsOf(
  files: readonly SeenFile[],
  itemCount: number,
  { cut, combine, header }: CommandSetting,
): readonly string[] {
  const warnings: string[] = [];
  const warn = (about: readonly SeenFile[], text: string): void => {
    const more = about.length > 1 ? ` (and ${about.length - 1} more)` : '';
    if (about.length > 0) warnings.push(`${about[0]!.path}${more} ${text}`);
  };
  if (cut !== 'lines') {
    const compressed = files.filter((file) => file.hasOtherCompression);
    warn(compressed, 'stays compressed, because --decompress reads only gzip and zstd');
    return warnings;
  }
  const texts = header ? [] : files.filter((file) => file.notLines === null);
  if (itemCount > 1)
    warn(
      texts.filter((file) => file.isTable),
      `looks like CSV, and the input has ${itemCount} items. Only the first item of a file has its ` +
        'header row, and a cut may fall inside a quoted cell: add --header if there is a header row',
    );
  if (combine === 'concat' || combine === 'files') {
    warn(
      texts.filter((file) => !file.endsLine && file !== files.at(-1)),
      'does not end with a newline, so its last line of output may run into the output for the ' +
        'next file: add the newline',
    );
    warn(
      texts.filter((file) => file.hasByteOrderMark && file !== files[0]),
      'begins with a byte-order mark, which the command may copy into the middle of the result: ' +
        'save it as UTF-8 without the mark',
    );
  }
  for (const { path, notLines, doubtfulLine } of files) {
    if (notLines !== null) warnings.push(notLinesText(path, notLines));
    if (doubtfulLine !== null)
      warnings.push(
        `${path} has irregular quotes in line ${doubtfulLine}, so a cut may fall inside a quoted ` +
          'cell: write a quote inside a quoted cell twice, or use --cut whole',
      );
  }
  return warnings;
}
