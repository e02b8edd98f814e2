/** Turns the engine into a module without imports, for programs and for the build itself. */
import { Reader } from '../../../protocol/wasm/reader.ts';
import { constant } from '../../wasi/module.ts';
import { segmentNames } from './link.ts';
import { op } from './opcodes.ts';
import { readSized, sectionIds, sectionsOf } from './unit.ts';
import {
  type ExportEntry,
  encodeExports,
  encodeIndexes,
  encodeList,
  encodeModule,
  encodeSegments,
  withLength,
} from './write.ts';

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

/** The sections of the engine, with a stub that reports an error in place of each WASI function. */
export function withoutImports(command: Uint8Array): Map<number, Uint8Array> {
  const sections = new Map(sectionsOf(command));
  const read = (id: number): Reader => new Reader(sections.get(id)!);
  const imports = read(sectionIds.import).list((entry) => {
    entry.name();
    const code = entry.name() === 'proc_exit' ? [op.unreachable] : constant(badDescriptor);
    entry.byte();
    return { type: entry.u32(), body: Uint8Array.of(0, ...code, op.end) };
  });
  const types = read(sectionIds.function).list((entry) => entry.u32());
  const bodies = [...imports.map(({ body }) => body), ...read(sectionIds.code).list(readSized)];
  sections.delete(sectionIds.import);
  sections.set(sectionIds.function, encodeIndexes([...imports.map(({ type }) => type), ...types]));
  sections.set(
    sectionIds.code,
    encodeList(bodies, (out, body) => out.sized(body)),
  );
  return sections;
}

export function programModule(command: Uint8Array, archive: Uint8Array): Uint8Array {
  const sections = withoutImports(command);
  const exports = new Reader(sections.get(sectionIds.export)!)
    .list((entry): ExportEntry => [entry.name(), entry.byte(), entry.u32()])
    .filter(([name]) => name === 'memory' || programExports.has(name))
    .map(([name, kind, index]): ExportEntry => [programExports.get(name) ?? name, kind, index]);
  const segments = new Reader(sections.get(sectionIds.data)!).list((entry) => {
    entry.byte();
    return readSized(entry);
  });
  segments[segmentNames.indexOf('archive')] = withLength(archive);
  sections.set(sectionIds.export, encodeExports(exports));
  sections.set(sectionIds.data, encodeSegments(segments));
  return encodeModule(sections);
}
