/**
 * Opens an Excel workbook: a zip archive of XML *parts*.
 *
 * Each sheet is one part. A cell has a type, and a value or the index of a *shared string*. Dates and
 * times are numbers, which only their number format tells apart. No part is trusted:
 *
 * - `zip.ts` extracts only the parts that are needed, and checks their sizes and CRCs.
 * - This file lists the sheets, and finds the number format of each cell style.
 * - `cells.ts` reads the cells of a sheet with their types, using the scanner in `xml.ts`.
 * - `numbers.ts` spells numbers, dates and times.
 *
 * `../xlsx.ts` chooses the sheet, and `../sheet-rows.ts` finds the table in it.
 */
import { XMLParser } from 'fast-xml-parser';
import { SqlError } from '../../../base/sql-error.ts';
import type { SeekableFile } from '../source.ts';
import { kindOfFormat, type NumberKind } from './numbers.ts';
import { damaged, type ZipEntry, zipEntries } from './zip.ts';

export type Sheet = { readonly name: string; readonly isVisible: boolean; readonly part: ZipEntry };

export type Workbook = {
  readonly sheets: readonly Sheet[];
  readonly sharedStrings: ZipEntry | undefined;
  /** By the index of a cell style. */
  readonly kinds: readonly NumberKind[];
  readonly is1904: boolean;
  /** Whether the writer asks Excel to calculate all formulas when it opens the file. */
  readonly needsCalculation: boolean;
};

/** The list of sheets and the styles are parsed into trees, which are much larger than their XML. */
const treeBytesMax = 16 * 2 ** 20;

/** An element: its children by name, and its attributes under `$`. */
type Xml = { readonly [name: string]: readonly Xml[] | undefined } & {
  readonly $?: Readonly<Record<string, string>>;
};

const parser = new XMLParser({
  ignoreAttributes: false,
  attributeNamePrefix: '',
  attributesGroupName: '$',
  removeNSPrefix: true,
  trimValues: false,
  htmlEntities: true,
  isArray: (_name, _path, _isLeaf, isAttribute) => !isAttribute,
});

/** The attributes of the elements at a path such as `workbook/sheets/sheet`. */
function select(root: Xml, path: string): readonly Readonly<Record<string, string>>[] {
  let elements = [root];
  for (const name of path.split('/')) elements = elements.flatMap((one) => one[name] ?? []);
  return elements.map((one) => one.$ ?? {});
}

export function tooLarge(path: string, limit: string): SqlError {
  return new SqlError(
    'INPUT_TOO_LARGE',
    `${path} exceeds the limit of ${limit}: save the sheet as CSV`,
  );
}

export function xmlText(bytes: Uint8Array): string {
  const encoding = bytes[0] === 0xff ? 'utf-16le' : bytes[0] === 0xfe ? 'utf-16be' : 'utf-8';
  return new TextDecoder(encoding).decode(bytes);
}

export async function openWorkbook(file: SeekableFile, path: string): Promise<Workbook> {
  const entries = await zipEntries(file, path);
  const main = [...entries.keys()].find((name) => /^xl\/workbook\d*\.xml$/.test(name));
  if (main === undefined) throw new SqlError('SQL_TABLE', `${path} is ${otherKind(entries)}`);
  const partOf = (target = ''): ZipEntry => {
    const name = target.startsWith('/') ? target.slice(1) : `xl/${target.replace(/^\.\//, '')}`;
    const part = entries.get(name.toLowerCase());
    if (part === undefined) throw damaged(path, `the part ${name} is missing`);
    return part;
  };
  const treeOf = async (part: ZipEntry): Promise<Xml> => {
    if (part.bytes > treeBytesMax)
      throw tooLarge(
        path,
        `${treeBytesMax / 2 ** 20} MiB for a workbook's styles or list of sheets`,
      );
    const text = xmlText(await part.read());
    try {
      return parser.parse(text);
    } catch (cause) {
      throw damaged(path, cause);
    }
  };
  const book = await treeOf(partOf(`/${main}`));
  const links = select(
    await treeOf(partOf(`_rels/${main.slice(3)}.rels`)),
    'Relationships/Relationship',
  );
  const targetOf = (type: string): string | undefined =>
    links.find((link) => link.Type?.endsWith(`/${type}`))?.Target;
  const linksById = new Map(links.map((link) => [link.Id, link]));
  const sheets = select(book, 'workbook/sheets/sheet').flatMap(
    ({ name = '', state = 'visible', id }) => {
      const link = linksById.get(id);
      if (!link?.Type?.endsWith('/worksheet')) return [];
      return [{ name, isVisible: state === 'visible', part: partOf(link.Target) }];
    },
  );
  const stylesTarget = targetOf('styles');
  const styles = stylesTarget === undefined ? {} : await treeOf(partOf(stylesTarget));
  const custom = new Map(
    select(styles, 'styleSheet/numFmts/numFmt').map((one) => [
      one.numFmtId,
      kindOfFormat(one.formatCode ?? ''),
    ]),
  );
  const isSet = (element: string, name: string): boolean =>
    select(book, `workbook/${element}`).some((one) => one[name] === '1' || one[name] === 'true');
  // Some writers link to shared strings that they do not write.
  const strings = (targetOf('sharedStrings') ?? 'sharedStrings.xml').replace(/^\/xl\/|^\.\//, '');
  return {
    sheets,
    sharedStrings: entries.get(`xl/${strings.toLowerCase()}`),
    kinds: select(styles, 'styleSheet/cellXfs/xf').map(
      ({ numFmtId }) => custom.get(numFmtId) ?? kindOfFormat(Number(numFmtId)),
    ),
    is1904: isSet('workbookPr', 'date1904'),
    needsCalculation: isSet('calcPr', 'fullCalcOnLoad'),
  };
}

function otherKind(entries: ReadonlyMap<string, ZipEntry>): string {
  const advice = 'which is not supported: save it as .xlsx or CSV';
  if (entries.has('xl/workbook.bin')) return `a binary Excel workbook (.xlsb), ${advice}`;
  if (entries.has('content.xml')) return `an OpenDocument file (.ods), ${advice}`;
  if (entries.has('index/document.iwa')) return `an Apple Numbers file, ${advice}`;
  return 'a zip archive, but not an .xlsx workbook: extract it, and use the files inside';
}
