/** The only import of a program: the function through which a transaction reads rows and checks signatures. */
import { mark } from '../../../protocol/assert.ts';
import type { ImportReader, SignatureHost } from '../../../protocol/table/transact/message.ts';
import type { SignatureVerifier } from '../../../protocol/table/transact/signatures.ts';
import { readImport } from '../../../protocol/wasm/abi.ts';
import { engine, type Global, type Memory } from './engine.ts';

/** The fuel for a read, and for each byte of its request. An answer costs as much as `memory.copy`. */
const readFuel = 4_096;
const requestByteFuel = 16;

type RunningRead = { readonly memory: Memory; readonly fuel: Global; readonly read: ImportReader };

/** Null outside of `anw_transact`. A process makes one call at a time. */
let running: RunningRead | null = null;

let signatureHost: SignatureHost | undefined;

/** Chooses the verifier of this process or page. All verifiers give the same verdicts. */
export function installSignatureVerifier(verifier: SignatureVerifier): void {
  signatureHost = { verifier, charge: (units) => charge(running!, units) };
}

function trap(reason: string): never {
  throw new (engine.RuntimeError as new (message: string) => Error)(reason);
}

function charge({ fuel }: RunningRead, units: number): void {
  const left = BigInt(fuel.value) - BigInt(units);
  fuel.value = left;
  if (left < 0n) trap('no fuel is left for a read');
}

function region({ memory: { buffer } }: RunningRead, at: number, length: number): Uint8Array {
  if (at + length > buffer.byteLength) trap('a read names bytes outside of the memory');
  return new Uint8Array(buffer, at, length);
}

/** Returns the length of the answer, and writes the answer if it fits. @see spec/protocol/transactions.md Z141 */
function read(requestAt: number, requestBytes: number, answerAt: number, room: number): number {
  mark('Z141');
  if (running === null) trap('only a transaction can read rows');
  charge(running, readFuel + requestByteFuel * (requestBytes >>> 0));
  const request = region(running, requestAt >>> 0, requestBytes >>> 0);
  const target = region(running, answerAt >>> 0, room >>> 0);
  const answer = running.read(request, signatureHost) ?? trap('the read is not allowed');
  charge(running, answer.length >>> 3);
  if (answer.length <= target.length) target.set(answer);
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
