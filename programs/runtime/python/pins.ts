/** Writes linked-pins.ts and receipt/pins.ts in node/engines/python/, for the engines of node/engines/python/release.ts. */
import { writeFileSync } from 'node:fs';
import { nativeSha256 } from '../../../node/base/crypto.ts';
import { commandEngine } from '../../../node/engines/python/engine.ts';
import { pinOf, summarizePrefix } from '../../../node/engines/python/receipt/prefix.ts';
import { engineVersions } from '../../../node/engines/python/release.ts';
import { engineModules } from '../../../node/engines/python/script.ts';
import {
  linkScript,
  linkStandIn,
  packedSizes,
  scriptVariants,
  settingSizes,
  tailOf,
  withEngine,
} from '../../../node/engines/python/script-layout.ts';
import { readLinkedModules } from '../../../node/program/linked-modules.ts';
import { installSha256 } from '../../../protocol/crypto/hash.ts';

installSha256(nativeSha256);
const modules = await readLinkedModules();
const prefixes: string[] = [];
const examples: string[] = [];
for (const version of engineVersions)
  for (const [variant, parts] of Object.entries(scriptVariants)) {
    const { bytes: example } = await linkScript(
      await commandEngine(),
      parts,
      await engineModules(version),
    );
    examples.push(`  '${version} ${variant}': '${pinOf(example)}',\n`);
    for (const size of new Set([...settingSizes, ...(version > 1 ? packedSizes : [])])) {
      const files = [{ name: 'filler', bytes: new Uint8Array(size - settingSizes[0]!) }];
      const bytecode = settingSizes.includes(size)
        ? []
        : [{ name: 'packed', bytes: Uint8Array.of(0x78) }];
      const standIn = await linkStandIn({ ...parts, files, bytecode }, modules);
      const prefix = withEngine(standIn, example).subarray(0, -tailOf(standIn).length);
      prefixes.push(`  '${version} ${variant} ${size}': '${pinOf(summarizePrefix(prefix))}',\n`);
    }
  }
write(
  'receipt/pins.ts',
  'prefixPins',
  'The released prefixes, by version, variant and setting size',
  prefixes,
);
write(
  'linked-pins.ts',
  'linkedPins',
  'The hashes of the linked engines, by version and variant',
  examples,
);

function write(file: string, name: string, title: string, lines: readonly string[]): void {
  writeFileSync(
    new URL(`../../../node/engines/python/${file}`, import.meta.url),
    `/** ${title}. \`node programs/runtime/python/pins.ts\` writes this file. */\n` +
      `export const ${name}: Readonly<Record<string, string>> = {\n${lines.join('')}};\n`,
  );
}
