/** Rewrites the functions of the shim, so that its memory can be moved while it runs. */

import { concatBytes } from '../../../protocol/bytes.ts';
import { form } from '../../../protocol/wasm/opcodes.ts';
import { Reader } from '../../../protocol/wasm/reader.ts';
import { call, type Instructions, op, unsigned } from '../../program/linker/instructions.ts';
import { bodyOf, edited, type OpenedModule } from '../../program/linker/module.ts';
import { readSized, sectionIds, sectionReader } from '../../program/linker/sections.ts';

/** For each WASI call, the parameters that are addresses in the guest's memory. */
const addresses: Readonly<Record<string, readonly number[]>> = {
  args_get: [0, 1],
  args_sizes_get: [0, 1],
  clock_res_get: [1],
  clock_time_get: [2],
  environ_get: [0, 1],
  environ_sizes_get: [0, 1],
  fd_fdstat_get: [1],
  fd_filestat_get: [1],
  fd_pread: [1, 4],
  fd_prestat_dir_name: [1],
  fd_prestat_get: [1],
  fd_pwrite: [1, 4],
  fd_read: [1, 3],
  fd_readdir: [1, 4],
  fd_seek: [3],
  fd_tell: [1],
  fd_write: [1, 3],
  path_create_directory: [1],
  path_filestat_get: [2, 4],
  path_filestat_set_times: [2],
  path_link: [2, 5],
  path_open: [2, 8],
  path_readlink: [1, 3, 5],
  path_remove_directory: [1],
  path_rename: [1, 4],
  path_symlink: [0, 3],
  path_unlink_file: [1],
  poll_oneoff: [0, 1, 3],
  random_get: [0],
};

export function isAddress(name: string, parameter: number): boolean {
  return addresses[name]?.includes(parameter) === true;
}

/** The shim's only data segment, which includes its zero-initialized data. */
export function shimData(shim: OpenedModule): Uint8Array {
  const section = sectionReader(shim, sectionIds.data);
  // Skip the segment count, the segment kind, and `global.get __memory_base`.
  section.skip(5);
  return readSized(section);
}

export type ShimLinks = {
  /** The new index of the shim's first function, and the index of its stack pointer global. */
  readonly base: number;
  readonly stackPointer: number;
  /** Code that pushes the address of the shim's data, and the offset added to each of its addresses. */
  readonly data: Instructions;
  readonly shift: Instructions;
};

const wideStores = [0x37, 0x3c, 0x3d, 0x3e];

/**
 * The shim uses neither floats nor vectors. Three extra locals hold the operands that are above an
 * address on the stack.
 */
export function shimBodies(shim: OpenedModule, links: ShimLinks): Uint8Array[] {
  const shifted = [...links.shift, op.add];
  return shim.bodies.map((_, at) => {
    const body = bodyOf(shim, shim.importedFunctions + at);
    const first = body.locals.reduce((sum, [count]) => sum + count, body.parameters);
    const narrow = first;
    const length = first + 1;
    const wide = first + 2;
    const below = (local: number, code: Instructions): Instructions => [
      ...[op.localSet, ...unsigned(local), ...code, op.localGet, ...unsigned(local)],
    ];
    const { locals, code } = edited(body, ({ kind, index, code: old }) => {
      const opcode = old[0]!;
      switch (kind) {
        case form.call:
          return call(links.base + index);
        case form.globalIndex:
          // The shim imports the stack pointer first, then the address of its data.
          return index === 0 ? [opcode, ...unsigned(links.stackPointer)] : links.data;
        case form.memory:
          if (opcode < op.i32Store) return [...shifted, ...old];
          return [...below(wideStores.includes(opcode) ? wide : narrow, shifted), ...old];
        case form.memoryFill:
          return [...below(length, below(narrow, shifted)), ...old];
        case form.memoryCopy:
          return [...below(length, [...shifted, ...below(narrow, shifted)]), ...old];
        default:
          return undefined;
      }
    });
    const groups = new Reader(locals);
    const count = Uint8Array.from(unsigned(groups.u32() + 2));
    return concatBytes(count, locals.subarray(groups.at), Uint8Array.of(2, 0x7f, 1, 0x7e), code);
  });
}
