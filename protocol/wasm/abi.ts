/** The exports of a program of ABI version 1, and their types. */
/**
 * A function type as text: parameters, `>`, results; `i` is i32, `I` is i64, `f` and `F` are f32
 * and f64, `v` is v128, `r` a reference.
 */
export type FunctionType = string;

export const memoryExport = 'memory';
export const abiMarker = 'anw_abi_v1';
/** Export names with this prefix belong to the ABI, whether or not it defines them. */
export const abiPrefix = 'anw_';
/** Export names with this prefix are reserved for the node. */
export const reservedPrefix = '__anw_';

/** Required exports of a program. */
export const requiredExports: ReadonlyMap<string, FunctionType> = new Map([
  [abiMarker, '>'],
  ['anw_alloc', 'i>i'],
  ['anw_map', 'iiii>I'],
  ['anw_combine', 'iiii>I'],
]);

/** Optional exports of a program. */
export const optionalExports: ReadonlyMap<string, FunctionType> = new Map([
  ['anw_count', 'ii>I'],
  ['anw_item', 'iiI>I'],
  ['anw_render', 'iiii>I'],
  ['anw_check', 'iiiiiii>i'],
  ['anw_sample', 'i>I'],
]);

/** Optional exports since rewriter 2, which add noise to the input. */
export const noiseExports: ReadonlyMap<string, FunctionType> = new Map([
  ['anw_encode', 'iiiii>I'],
  ['anw_decode', 'iiiii>I'],
]);

/** Since rewriter 3: the export that runs one transaction of a table, and the only import. */
export const transactExport = { name: 'anw_transact', type: 'ii>I' } as const;
export const readImport = { module: 'anw', name: 'read', type: 'iiii>i' } as const;
/** The exports that a program with `anw_transact` can omit. */
export const jobExports: readonly string[] = ['anw_map', 'anw_combine'];

/** Which optional exports a program has. */
export type ProgramExports = {
  /** `anw_count` and `anw_item`: the program generates its items and takes no input. */
  readonly generates: boolean;
  readonly render: boolean;
  readonly check: boolean;
  readonly sample: boolean;
  /** `anw_encode` and `anw_decode`; absent in a program without them. */
  readonly encodes?: true;
  /** `anw_transact`; absent in a program without it. */
  readonly transact?: true;
};

/**
 * Exports that the rewriter adds: remaining fuel (i64), remaining depth (i32), and the start function.
 */
export const fuelExport = '__anw_fuel';
export const depthExport = '__anw_depth';
export const startExport = '__anw_start';
