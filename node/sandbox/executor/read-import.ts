/** The only import of a program: the function through which a transaction reads rows and checks signatures. */
import { mark } from '../../../protocol/assert.ts';
import type { ImportReader, SignatureHost } from '../../../protocol/table/transact/message.ts';
import type { SignatureVerifier } from '../../../protocol/table/transact/signatures.ts';
import { readImport } from '../../../protocol/wasm/abi.ts';
import { engine } from './engine.ts';
import { memoryBytes, type RunningInstance } from './instance-reset.ts';

const RuntimeError = engine.RuntimeError as new (message: string) => Error;

/** The fuel for a read, and for each byte of its request. An answer costs as much as `memory.copy`. */
const readFuel = 4_096;
const requestByteFuel = 16;

type RunningRead = { readonly instance: RunningInstance; readonly read: ImportReader };

/** Null outside of `anw_transact`. A process makes one call at a time. */
let running: RunningRead | null = null;
/** The fuel of the running call during a read. Each access to its global would be a call into the engine. */
let fuelLeft = 0n;

let signatureHost: SignatureHost | undefined;

/** Chooses the verifier of this process or page. All verifiers give the same verdicts. */
export function installSignatureVerifier(verifier: SignatureVerifier): void {
  signatureHost = { verifier, charge };
}

function trap(reason: string): never {
  running!.instance.fuel.value = fuelLeft;
  throw new RuntimeError(reason);
}

function charge(units: number): void {
  fuelLeft -= BigInt(units);
  if (fuelLeft < 0n) trap('no fuel is left for a read');
}

/** Returns the length of the answer, and writes the answer if it fits. @see spec/protocol/transactions.md Z141 */
function read(requestAt: number, requestBytes: number, answerAt: number, room: number): number {
  mark('Z141');
  if (running === null) throw new RuntimeError('only a transaction can read rows');
  const { instance } = running;
  const memory = memoryBytes(instance);
  const requestEnd = (requestAt >>> 0) + (requestBytes >>> 0);
  fuelLeft = BigInt(instance.fuel.value);
  charge(readFuel + requestByteFuel * (requestBytes >>> 0));
  if (requestEnd > memory.length || (answerAt >>> 0) + (room >>> 0) > memory.length)
    trap('a read names bytes outside of the memory');
  const request = memory.subarray(requestAt >>> 0, requestEnd);
  const answer = running.read(request, signatureHost) ?? trap('the read is not allowed');
  charge(answer.length >>> 3);
  instance.fuel.value = fuelLeft;
  if (answer.length > room >>> 0) return answer.length;
  instance.markWritten?.(answerAt, answer.length);
  memory.set(answer, answerAt >>> 0);
  return answer.length;
}

export const programImports = { [readImport.module]: { [readImport.name]: read } };

/** Lets the import read rows while `call` runs. */
export function whileReading<T>(given: RunningRead, call: () => T): T {
  running = given;
  try {
    return call();
  } finally {
    running = null;
  }
}
