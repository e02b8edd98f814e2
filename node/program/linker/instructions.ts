/** Names and encoders for the WebAssembly instructions that the linkers read or write. */
export const op = {
  unreachable: 0x00,
  block: 0x02,
  loop: 0x03,
  if: 0x04,
  else: 0x05,
  try: 0x06,
  catch: 0x07,
  throw: 0x08,
  rethrow: 0x09,
  end: 0x0b,
  br: 0x0c,
  brIf: 0x0d,
  brTable: 0x0e,
  return: 0x0f,
  call: 0x10,
  callIndirect: 0x11,
  delegate: 0x18,
  catchAll: 0x19,
  drop: 0x1a,
  select: 0x1b,
  typedSelect: 0x1c,
  localGet: 0x20,
  localSet: 0x21,
  localTee: 0x22,
  globalGet: 0x23,
  globalSet: 0x24,
  tableGet: 0x25,
  tableSet: 0x26,
  firstLoad: 0x28,
  i32Store: 0x36,
  lastStore: 0x3e,
  memorySize: 0x3f,
  i32Const: 0x41,
  i64Const: 0x42,
  f32Const: 0x43,
  f64Const: 0x44,
  equal: 0x46,
  lessThan: 0x49,
  i64IsZero: 0x50,
  add: 0x6a,
  subtract: 0x6b,
  refNull: 0xd0,
  bulk: 0xfc,
  vector: 0xfd,
} as const;

/** The instructions that follow the prefix `op.bulk`. */
export const bulkOp = { memoryInit: 8, memoryCopy: 10, memoryFill: 11, tableGrow: 15 } as const;

export const typeCodes = {
  i32: 0x7f,
  i64: 0x7e,
  funcref: 0x70,
  externref: 0x6f,
  function: 0x60,
  emptyBlock: 0x40,
} as const;

export type Instructions = readonly number[];

export function unsigned(value: number): Instructions {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...unsigned(value >>> 7)];
}

export function signed(value: number): Instructions {
  const isLast = value >> 6 === 0 || value >> 6 === -1;
  return isLast ? [value & 0x7f] : [(value & 0x7f) | 0x80, ...signed(value >> 7)];
}

export function constant(value: number): Instructions {
  return [op.i32Const, ...signed(value)];
}

export function call(index: number): Instructions {
  return [op.call, ...unsigned(index)];
}

/** The body of a function without locals. */
export function stub(code: Instructions): Uint8Array {
  return Uint8Array.of(0, ...code, op.end);
}
