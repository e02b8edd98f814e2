/** The WebAssembly instructions from which the builder writes its own functions. */
import { constant, type Instructions } from '../../program/linker/instructions.ts';

export const get = (local: number): Instructions => [0x20, local];
export const set = (local: number): Instructions => [0x21, local];
export const tee = (local: number): Instructions => [0x22, local];
export const load = (address: number): Instructions => [...constant(address), 0x28, 2, 0];
export const store = (address: number, value: Instructions): Instructions => [
  ...constant(address),
  ...value,
  0x36,
  2,
  0,
];
export const add: Instructions = [0x6a];
export const subtract: Instructions = [0x6b];
export const drop: Instructions = [0x1a];
export const unreachable: Instructions = [0x00];
/** Runs `then` if the value on the stack is not 0, or `otherwise` if it is 0. */
export const when = (then: Instructions): Instructions => [0x04, 0x40, ...then, 0x0b];
export const unless = (otherwise: Instructions): Instructions => [0x45, ...when(otherwise)];

/** Sets the local `end` to the address of the first zero byte from the address in the local `start`. */
export const findEnd = (start: number, end: number): Instructions => [
  ...[...get(start), ...set(end)],
  // block loop: exit at a zero byte, otherwise advance to the next byte
  ...[0x02, 0x40, 0x03, 0x40],
  ...[...get(end), 0x2d, 0, 0, 0x45, 0x0d, 1],
  ...[...get(end), ...constant(1), ...add, ...set(end), 0x0c, 0],
  ...[0x0b, 0x0b],
];
