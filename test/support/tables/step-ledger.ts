/** A ledger that has only a `step`, so that it also runs under rules 5 and in table format 1. */
import { release05 } from '../released/stored-files.ts';

/** The former example `ledger`, as tables have installed it. `ledger2` accepts its rows and messages. */
export function stepLedger(): Uint8Array {
  return release05.read('ledger.wasm');
}
