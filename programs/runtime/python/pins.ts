/** Writes node/python/receipt/pins.ts for the engine of node/python/release.ts. */
import { writeFileSync } from 'node:fs';
import { nativeSha256 } from '../../../node/base/crypto.ts';
import { readLinkedModules } from '../../../node/program/linked-modules.ts';
import { pinOf, summarizePrefix } from '../../../node/python/receipt/prefix.ts';
import { linkedEngine } from '../../../node/python/script.ts';
import {
  linkStandIn,
  type ScriptVariant,
  scriptVariants,
  settingSizes,
  tailOf,
  withEngine,
} from '../../../node/python/script-layout.ts';
import { installSha256 } from '../../../protocol/crypto/hash.ts';

installSha256(nativeSha256);
const modules = await readLinkedModules();
const lines: string[] = [];
for (const [variant, parts] of Object.entries(scriptVariants)) {
  const example = await linkedEngine(variant as ScriptVariant, {});
  for (const size of settingSizes) {
    const files = [{ name: 'filler', bytes: new Uint8Array(size - settingSizes[0]!) }];
    const standIn = await linkStandIn({ ...parts, files }, modules);
    const prefix = withEngine(standIn, example).subarray(0, -tailOf(standIn).length);
    lines.push(`  '${variant} ${size}': '${pinOf(summarizePrefix(prefix))}',\n`);
  }
}
writeFileSync(
  new URL('../../../node/python/receipt/pins.ts', import.meta.url),
  '/** The released prefixes, by variant and setting size. `node programs/runtime/python/pins.ts` writes this file. */\n' +
    `export const prefixPins: Readonly<Record<string, string>> = {\n${lines.join('')}};\n`,
);
