/** Generates the reference of the API's dag-cbor bodies from the codecs that read them. */
import type { BodyCodec, RouteDeclaration } from '../../node/api-schema/routes/declaration.ts';
import { routes } from '../../node/api-schema/routes/routes.ts';
import { cborType } from '../../node/api-schema/schemas.ts';
import { expectedText, formOf } from '../../node/validator/api/body-fault.ts';
import { subjectCodec } from '../../protocol/attest/formats.ts';
import type { Shape, StructLayout } from '../../protocol/codec/schema.ts';
import { orderEntryCodec } from '../../protocol/ledger/tables/order-store.ts';
import { stateProofCodec } from '../../protocol/receipt/state/proof.ts';
import { tableProofCodec } from '../../protocol/receipt/table/proof.ts';
import { bodyNotes, encodingNotes, fieldNotes, typeNames } from './body-notes.ts';
import { headingLink, inlineCode, page, table } from './markdown.ts';

const title = ({ method, path }: RouteDeclaration): string => `${method.toUpperCase()} ${path}`;

export function bodyLink(route: RouteDeclaration): string {
  return headingLink(inlineCode(title(route)), 'its fields').replace('(#', '(http-bodies.md#');
}

/** @throws If a body has no codec or no note, or if a note names a field that does not exist. */
export function bodiesPage(
  declared: readonly RouteDeclaration[] = Object.values(routes),
  notes: Readonly<Record<string, string>> = fieldNotes,
): string {
  const types = typeSections(notes);
  const describe = (codec: BodyCodec): string => types.describe(codec.shape, codec.name, '');
  const requests = declared
    .filter(({ body }) => body?.types.includes(cborType))
    .sort((a, b) => (a.path < b.path ? -1 : 1))
    .flatMap((route) => {
      const { codecs = [] } = route.body!;
      const note = bodyNotes[route.path];
      if (codecs.length === 0 || note === undefined)
        throw new Error(`Describe the body of ${title(route)}: it needs a codec and a note`);
      const forms = codecs.map(describe).join(' or ');
      return [`### ${inlineCode(title(route))}`, `Body: ${forms}.`, note];
    });
  // A request has it as a byte string.
  describe(subjectCodec);
  const receipt = `The receipt of an order is a ${describe(tableProofCodec)}. Its field \`state\` is an encoded ${describe(stateProofCodec)}, whose \`value\` is an encoded ${describe({ ...orderEntryCodec, name: 'order entry' })}. The worked example [verifies one](http-example.md#verify-the-receipt).`;
  const unused = Object.keys({ ...notes, ...typeNames }).filter((name) => !types.fields.has(name));
  if (unused.length > 0) throw new Error(`These fields do not exist: ${unused.join(', ')}`);
  return page('HTTP bodies', 'the codecs and packaging/reference/body-notes.ts', [
    ...encodingNotes,
    '## Requests',
    ...requests,
    '## Receipts',
    receipt,
    '## Types',
    'A type with the column *Index* is an array of exactly those fields, unless it names several lengths.',
    ...[...types.sections].flatMap(([name, blocks]) => [`### ${name}`, ...blocks]),
  ]);
}

/** Gives each struct and union one section, named after the field in which it first occurs. */
function typeSections(notes: Readonly<Record<string, string>>) {
  const names = new Map<Shape<unknown>, string>();
  const sections = new Map<string, readonly string[]>();
  const fields = new Set<string>();

  function describe(shape: Shape<unknown>, field: string, parent: string, suffix = ''): string {
    const form = formOf(shape);
    if (form.kind === 'nullable') return `null or ${describe(form.shape, field, parent, suffix)}`;
    if (form.kind === 'list')
      return `${expectedText(shape)}, each ${describe(form.shape, field, parent, ' entry')}`;
    if (form.kind !== 'struct' && form.kind !== 'union') return expectedText(shape);
    if (form.kind === 'struct' && Object.keys(form.layouts.at(-1)!).length === 0)
      return expectedText(shape);
    if (!names.has(shape)) {
      const own = field + suffix;
      const name =
        typeNames[`${parent}.${field}`] ?? (sections.has(own) ? `${parent} ${own}` : own);
      if (sections.has(name)) throw new Error(`Two types have the name ${name}`);
      names.set(shape, name);
      // A type comes before its parts.
      sections.set(name, []);
      sections.set(
        name,
        form.kind === 'struct'
          ? structBlocks(name, form.layouts)
          : unionBlocks(name, form.variants),
      );
    }
    return headingLink(names.get(shape)!);
  }

  function noteOn(type: string, field: string): string {
    fields.add(`${type}.${field}`);
    return notes[`${type}.${field}`] ?? '';
  }

  function structBlocks(name: string, layouts: readonly StructLayout[]): string[] {
    const counts = layouts.map((layout) => Object.keys(layout).length);
    const rows = Object.entries(layouts.at(-1)!).map(([field, shape], index) => {
      const first = layouts.find((layout) => field in layout)![field];
      const nullRule = first === shape ? '' : '; never null if it is the last entry';
      const type = describe(shape, field, name) + nullRule;
      return [`${index}`, inlineCode(field), type, noteOn(name, field)];
    });
    return [
      counts.length > 1 ? `An array of length ${counts.join(' or ')}.` : '',
      table(['Index', 'Field', 'Type', 'Description'], rows),
    ];
  }

  function unionBlocks(name: string, variants: StructLayout): string[] {
    const rows = Object.entries(variants).map(([kind, shape], index) => [
      `${index}`,
      inlineCode(kind),
      describe(shape, kind, name),
      noteOn(name, kind),
    ]);
    return ['An array `[kind, fields]`.', table(['Kind', 'Name', 'Fields', 'Description'], rows)];
  }

  return { describe, sections, fields };
}
