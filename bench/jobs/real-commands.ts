/** Build real commands for WASI and for this machine, with Debian's compilers and sources. */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The paths of a module and of the native build of the same source. */
export type RealCommand = { readonly module: string; readonly native: string };

const registry = '/usr/share/cargo/registry';
const cmark = '/usr/bin/pulldown-cmark';

/** Debian's clang, lld, wasi-libc and libclang-rt-dev-wasm32. */
export const hasWasiC = (): boolean =>
  ['/usr/bin/clang', '/usr/bin/wasm-ld', '/usr/lib/wasm32-wasi/libc.a'].every(existsSync);

/** Debian's rustc, libstd-rust-dev-wasm32, pulldown-cmark and librust-pulldown-cmark-dev. */
export const hasCmark = (): boolean =>
  ['/usr/lib/rustlib/wasm32-wasi', cmark, `${registry}/pulldown-cmark-0.9.2`].every(existsSync);

export function buildTally(folder: string): RealCommand {
  const source = fileURLToPath(new URL('kernels/commands/tally.c', import.meta.url));
  const [module, native] = [join(folder, 'tally.wasm'), join(folder, 'tally')];
  const wasi = ['--target=wasm32-wasi', '--sysroot=/usr'];
  execFileSync('/usr/bin/clang', [...wasi, '-O2', source, '-o', module]);
  execFileSync('/usr/bin/clang', ['-O2', source, '-o', native]);
  return { module, native };
}

/** In the order of their dependencies, with what their build scripts would set. */
const crates: Readonly<Record<string, string>> = {
  bitflags: '--edition 2018',
  'unicode-width': '',
  getopts: '',
  memchr: '--edition 2018 --cfg feature="std"',
  unicase: '--cfg __unicase__iter_cmp --cfg __unicase__default_hasher --cfg __unicase__const_fns',
  'pulldown-cmark': '--edition 2018',
};

/** The unchanged source of Debian's own binary. */
export function buildCmark(folder: string): RealCommand {
  const sourceOf = (crate: string): string =>
    join(registry, readdirSync(registry).find((name) => name.startsWith(`${crate}-`))!, 'src');
  const words = `--target wasm32-wasi -C opt-level=3 --cap-lints allow -L . --out-dir .`.split(' ');
  const rustc = (own: string, source: string) =>
    execFileSync('/usr/bin/rustc', [...words, ...own.trim().split(' '), source], { cwd: folder });
  for (const [crate, flags] of Object.entries(crates)) {
    const name = crate.replace('-', '_');
    rustc(`--crate-type lib --crate-name ${name} ${flags}`, join(sourceOf(crate), 'lib.rs'));
    words.push('--extern', `${name}=lib${name}.rlib`);
  }
  rustc('--crate-name cmark --edition 2018', join(sourceOf('pulldown-cmark'), 'main.rs'));
  return { module: join(folder, 'cmark.wasm'), native: cmark };
}

/** Markdown: the pages of the specification, repeated to so many bytes. */
export function markdown(bytes: number): Buffer {
  const folder = fileURLToPath(new URL('../../spec/protocol/', import.meta.url));
  const pages = readdirSync(folder).sort();
  const text = pages.map((page) => readFileSync(join(folder, page), 'utf8')).join('\n');
  const all = Buffer.from(text.repeat(Math.ceil(bytes / text.length)));
  return all.subarray(0, all.lastIndexOf('\n', bytes - 1) + 1);
}
