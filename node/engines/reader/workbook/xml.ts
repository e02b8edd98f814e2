/** Scans the XML of sheets and shared strings, which is too large to be parsed into a tree. */
import { tooLarge } from './workbook.ts';
import { damaged } from './zip.ts';

const contentLengthMax = 8 * 2 ** 20;

const entities = new Map(
  Object.entries({ amp: '&', apos: "'", gt: '>', lt: '<', quot: '"' }).flatMap(([name, text]) => [
    [name, text],
    [name.toUpperCase(), text],
  ]),
);

export function withoutEntities(xml: string): string {
  if (!xml.includes('&')) return xml;
  return xml.replace(/&#(\d+|x[\da-f]+);|&(\w+);/gi, (entity, digits, name) =>
    name ? (entities.get(name) ?? entity) : String.fromCharCode(Number(`0${digits}`)),
  );
}

/** Excel writes a character that XML cannot hold as in `_x000D_`. */
export function withoutEscapes(text: string): string {
  if (!text.includes('_x')) return text;
  return text.replace(/_x([\da-fA-F]{4})_/g, (_, code) => String.fromCharCode(Number(`0x${code}`)));
}

/** Normalizes line ends, drops comments, escapes CDATA sections and resolves references beyond 16 bits. */
function plainXml(xml: string): string {
  if (!/\r|<!|&#/.test(xml)) return xml;
  const escaped = (_: string, text = ''): string =>
    text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  const astral = (reference: string, digits: string): string => {
    const code = Number(`0${digits}`);
    return code > 0xffff && code <= 0x10_ffff ? String.fromCodePoint(code) : reference;
  };
  return xml
    .replace(/\r\n?/g, '\n')
    .replace(/<!\[CDATA\[(.*?)(?:\]\]>|$)|<!--.*?(?:-->|$)/gs, escaped)
    .replace(/&#(x[\da-fA-F]{5,8}|\d{5,8});/g, astral);
}

/** The text of the string in an `is` element: its formatted runs, without phonetic hints. */
export function stringIn(xml: string, path: string): string {
  const plain = /^<is><t(?: xml:space="preserve")?>([^<]*)<\/t><\/is>$/.exec(xml);
  if (plain !== null) return withoutEscapes(withoutEntities(plain[1]!));
  const tags =
    /<(\/?)(?:[\w.-]+:)?([\w.?-]+)(?=[\s/>])(?:[^<>"']*(?:"[^<"]*"|'[^<']*')){0,99}([^<>"']*)>([^<]*)|</g;
  const open: string[] = [];
  const isIn: Record<string, boolean> = {};
  let text = '';
  for (const [, slash, name, end, after] of xml.matchAll(tags)) {
    if (name === undefined || (slash && open.pop() !== name))
      throw damaged(path, 'a string is not valid XML');
    isIn[name] = !slash && !/[/?]$/.test(end!);
    if (isIn[name]) open.push(name);
    if (after && isIn.is && isIn.t && !isIn.rPh)
      text = (isIn.r ? text : '') + withoutEntities(after);
  }
  if (open.length > 0) throw damaged(path, 'a string is incomplete');
  return withoutEscapes(text);
}

type ElementVisitor = {
  readonly outer: string;
  readonly inner: string;
  /** Receives the `inner` elements with their content, and the start tags of rows. */
  readonly visit: (name: string, tag: string, content: string) => void;
  /** May consume elements from this offset on. Returns the offset after them. */
  readonly shortcut?: (offset: number) => number;
};

/** Returns the offset at which `outer` ends. */
export function scanElements(
  xml: string,
  path: string,
  { outer, inner, visit, shortcut }: ElementVisitor,
): number {
  const tags = new RegExp(
    `<(?:!--|!\\[CDATA\\[|/?(?:\\w+:)?(${inner}|row|${outer})(?=[\\s/>])[^<>]*>)`,
    'g',
  );
  let opening = '';
  let start = 0;
  for (let found = tags.exec(xml); found !== null; found = tags.exec(xml)) {
    const [tag, name] = found;
    const isEnd = tag[1] === '/';
    const isEmpty = tag.endsWith('/>');
    if (name === undefined) {
      tags.lastIndex =
        xml.indexOf(tag === '<!--' ? '-->' : ']]>', tags.lastIndex) + 1 || xml.length;
    } else if (name === outer) {
      if (isEnd || isEmpty) return tags.lastIndex;
    } else if (name === 'row' || isEmpty) {
      if (!isEnd) visit(name, tag, '');
    } else if (isEnd) {
      if (found.index - start > contentLengthMax)
        throw tooLarge(path, `${contentLengthMax / 2 ** 20} MiB for the XML of one cell`);
      visit(name, opening, plainXml(xml.slice(start, found.index)));
      [opening, start] = ['', tags.lastIndex];
    } else [opening, start] = [tag, tags.lastIndex];
    const next = shortcut?.(tags.lastIndex) ?? 0;
    if (next > tags.lastIndex) start = tags.lastIndex = next;
  }
  throw damaged(path, `the element ${outer} is incomplete`);
}
