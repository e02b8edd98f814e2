/** Checks a vector of transactions on wabt's interpreter, with the import of Z141 written in WebAssembly. */
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TransactionVector } from '../../node/sandbox/executor/engine-vectors.ts';
import { judgeProgram } from '../../node/sandbox/executor/program.ts';
import { assert } from '../../protocol/assert.ts';
import { hex } from '../../protocol/bytes.ts';
import { callFuel } from '../../protocol/execution/fuel.ts';
import { startExport } from '../../protocol/wasm/abi.ts';
import { depthLimit } from '../../protocol/wasm/outcome.ts';
import { readModule } from '../../protocol/wasm/sections.ts';

const quoted = (bytes: string): string => `"${bytes.replace(/../g, '\\$&')}"`;

/** As `$hash` below, over several hexadecimal strings. */
function hashOf(strings: readonly string[]): number {
  const numbers = strings.flatMap((text) => [text.length / 2 + 1, ...Buffer.from(text, 'hex')]);
  return numbers.reduce((sum, number) => (Math.imul(sum, 31) + number) | 0, 0);
}

/** The import needs the program's memory, so it reaches its code through a table that is filled later. */
const relay = `(module
  (type $read (func (param i32 i32 i32 i32) (result i32)))
  (table (export "table") 1 funcref)
  (func (export "read") (type $read)
    (call_indirect (type $read) (local.get 0) (local.get 1) (local.get 2) (local.get 3) (i32.const 0))))`;

function hostOf(
  { call, input, answers }: TransactionVector,
  fuel: bigint,
  starts: boolean,
): string {
  const isRender = call === 'render';
  const inputBytes = input.length / 2;
  const answering = answers.map(({ length }, at) => {
    const bytes = `(i32.const ${length / 2})`;
    return `(if (i32.eq (global.get $count) (i32.const ${at + 1})) (then
      (call $charge (i64.const ${Math.floor(length / 2 / 8)}))
      (if (i32.le_u ${bytes} (local.get 3)) (then (memory.init ${at + 1} (local.get 2) (i32.const 0) ${bytes})))
      (return ${bytes})))`;
  });
  return `(module
  (import "anw" "table" (table 1 funcref))
  (import "p" "memory" (memory 1))
  (import "p" "__anw_fuel" (global $fuel (mut i64)))
  (import "p" "__anw_depth" (global $depth (mut i32)))
  (import "p" "anw_alloc" (func $alloc (param i32) (result i32)))
  (import "p" "anw_${call}" (func $call (param i32 i32 ${isRender ? 'i32 i32' : ''}) (result i64)))
  ${starts ? `(import "p" "${startExport}" (func $start))` : '(func $start)'}
  (global $count (mut i32) (i32.const 0))
  (global $requests (export "requests") (mut i32) (i32.const 0))
  (elem (i32.const 0) $read)
  ${[input, ...answers].map((bytes) => `(data ${quoted(bytes)})`).join(' ')}
  (func $charge (param i64)
    (global.set $fuel (i64.sub (global.get $fuel) (local.get 0)))
    (if (i64.lt_s (global.get $fuel) (i64.const 0)) (then unreachable)))
  (func $inside (param i32 i32)
    (if (i64.gt_u (i64.add (i64.extend_i32_u (local.get 0)) (i64.extend_i32_u (local.get 1)))
      (i64.mul (i64.extend_i32_u (memory.size)) (i64.const 65536))) (then unreachable)))
  (func $hash (param $sum i32) (param $at i32) (param $left i32) (result i32)
    (local.set $sum (i32.add (i32.mul (local.get $sum) (i32.const 31)) (i32.add (local.get $left) (i32.const 1))))
    (loop (if (local.get $left) (then
      (local.set $sum (i32.add (i32.mul (local.get $sum) (i32.const 31)) (i32.load8_u (local.get $at))))
      (local.set $at (i32.add (local.get $at) (i32.const 1)))
      (local.set $left (i32.sub (local.get $left) (i32.const 1)))
      (br 1))))
    (local.get $sum))
  (func $read (param i32 i32 i32 i32) (result i32)
    ${isRender ? 'unreachable' : ''}
    (call $charge (i64.add (i64.const 4096) (i64.mul (i64.const 16) (i64.extend_i32_u (local.get 1)))))
    (call $inside (local.get 0) (local.get 1))
    (call $inside (local.get 2) (local.get 3))
    (global.set $requests (call $hash (global.get $requests) (local.get 0) (local.get 1)))
    (global.set $count (i32.add (global.get $count) (i32.const 1)))
    ${answering.join('\n')}
    unreachable)
  (func (export "run") (result i32) (local $at i32) (local $result i64)
    (global.set $fuel (i64.const ${fuel}))
    (global.set $depth (i32.const ${depthLimit}))
    (call $start)
    (memory.init 0 (local.tee $at (call $alloc (i32.const ${inputBytes}))) (i32.const 0) (i32.const ${inputBytes}))
    (local.set $result (call $call ${isRender ? '(i32.const 0) (i32.const 0)' : ''} (local.get $at) (i32.const ${inputBytes})))
    (call $charge (i64.const 0))
    (call $hash (i32.const 0) (i32.wrap_i64 (i64.shr_u (local.get $result) (i64.const 32))) (i32.wrap_i64 (local.get $result))))
  (func (export "fuel") (result i64) (global.get $fuel))
  (func (export "ran out") (result i32) (i64.lt_s (global.get $fuel) (i64.const 0))))`;
}

/** Null if the interpreter agrees with the vector. */
export function wabtDifference(folder: string, vector: TransactionVector): string | null {
  const { name, input, outcome, used, value, requests } = vector;
  const program = judgeProgram(Buffer.from(vector.program, 'base64'), 3);
  assert(program.kind === 'ok', 'the programs of the vectors are admitted');
  const limit = BigInt(vector.fuel);
  const starts = readModule(program.rewritten).exports.some((one) => one.name === startExport);
  const script = [
    `${relay} (register "anw")`,
    `(module binary ${quoted(hex(program.rewritten))}) (register "p")`,
    hostOf(vector, limit - callFuel(input.length / 2, program.setupFuel), starts),
    outcome === 'ok'
      ? `(assert_return (invoke "run") (i32.const ${hashOf([value!])}))
         (assert_return (invoke "fuel") (i64.const ${limit - BigInt(used!)}))`
      : '(assert_trap (invoke "run") "")',
    `(assert_return (invoke "ran out") (i32.const ${Number(outcome === 'out-of-fuel')}))`,
    `(assert_return (get "requests") (i32.const ${hashOf(requests)}))`,
  ];
  writeFileSync(join(folder, 'vector.wast'), script.join('\n'));
  const commands = [
    ['wast2json', 'vector.wast'],
    ['spectest-interp', 'vector.json'],
  ] as const;
  for (const [tool, file] of commands) {
    const { status, stdout, stderr } = spawnSync(tool, [file], { cwd: folder, timeout: 60_000 });
    if (status !== 0) return `${name}: ${`${stdout}${stderr}`.trim().slice(0, 300)}`;
  }
  return null;
}
