/** Finds out whether tests and benchmarks can compile Rust. */
import { findRust } from '../../../node/authoring/languages/rust.ts';

/** Whether Rust programs can be built on this computer. */
export function hasRust(): Promise<boolean> {
  return findRust(process.env, '/usr/bin').then(
    () => true,
    () => false,
  );
}
