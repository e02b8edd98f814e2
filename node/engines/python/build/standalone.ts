/** Turns the engine into a module without imports, for programs and for the build itself. */

import { joinBytes } from '../../../../protocol/bytes.ts';
import { Reader } from '../../../../protocol/wasm/reader.ts';
import { moduleMagic } from '../../../../protocol/wasm/sections.ts';
import { constant, op, stub, unsigned } from '../../../program/linker/instructions.ts';
import {
  encodeExport,
  encodeList,
  readExport,
  readImport,
  readSections,
  readSized,
  sectionIds,
  sectionParts,
  sized,
} from '../../../program/linker/sections.ts';
import { segmentNames } from './link.ts';
import { encodePassiveData, withLength } from './write.ts';

/** The engine's names for the exports of a program. A command may not export the real names. */
export const programExports: ReadonlyMap<string, string> = new Map([
  ['program_abi', 'anw_abi_v1'],
  ['program_alloc', 'anw_alloc'],
  ['program_map', 'anw_map'],
  ['program_combine', 'anw_combine'],
  ['program_render', 'anw_render'],
  ['explain_trap', 'explain_trap'],
]);
const badDescriptor = 8;

/** The engine, with a stub that reports an error in place of each WASI function. */
export function withoutImports(command: Uint8Array): Uint8Array {
  return joinSections(stubbedSections(command));
}

export function programModule(command: Uint8Array, archive: Uint8Array): Uint8Array {
  const sections = stubbedSections(command);
  const exports = new Reader(sections.get(sectionIds.export)!)
    .list(readExport)
    .filter(([name]) => name === 'memory' || programExports.has(name))
    .map(([name, kind, index]) => encodeExport([programExports.get(name) ?? name, kind, index]));
  const segments = new Reader(sections.get(sectionIds.data)!).list((entry) => {
    entry.byte();
    return readSized(entry);
  });
  segments[segmentNames.indexOf('archive')] = withLength(archive);
  sections.set(sectionIds.export, encodeList(exports));
  sections.set(sectionIds.data, encodePassiveData(segments));
  return joinSections(sections);
}

function stubbedSections(command: Uint8Array): Map<number, Uint8Array> {
  const sections = new Map(readSections(command).map(({ id, content }) => [id, content]));
  const read = (id: number): Reader => new Reader(sections.get(id)!);
  const imports = read(sectionIds.import).list(readImport);
  const stubs = imports.map(({ name }) =>
    stub(name === 'proc_exit' ? [op.unreachable] : constant(badDescriptor)),
  );
  const defined = read(sectionIds.function).list((entry) => entry.u32());
  const types = [...imports.map(({ type }) => type!), ...defined];
  const bodies = [...stubs, ...read(sectionIds.code).list(readSized)];
  sections.delete(sectionIds.import);
  sections.set(sectionIds.function, encodeList(types.map(unsigned)));
  sections.set(sectionIds.code, encodeList(bodies.map(sized)));
  return sections;
}

function joinSections(sections: ReadonlyMap<number, Uint8Array>): Uint8Array {
  return joinBytes([moduleMagic, ...[...sections].flatMap(([id, one]) => sectionParts(id, one))]);
}
