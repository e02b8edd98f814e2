/**
 * What a JavaScript program says about its build. Each release links its own runtime, so one source has another id
 * in each release. Anybody can write any hint, so a hint only chooses the advice that a user gets.
 */
import { unlessThrown } from '../../protocol/errors.ts';
import { programForm } from '../../protocol/input/form.ts';
import { sourceOf } from '../../protocol/receipt/job/question.ts';
import { ProgramError } from '../../protocol/wasm/error.ts';
import { programManifest } from '../../protocol/wasm/manifest.ts';
import { sectionText, withSection } from './output.ts';

/** The author's code and packages, without the runtime. */
export type OwnSource = {
  readonly hash: string;
  /** Where that code starts and ends in the script that the program carries. */
  readonly ranges: readonly (readonly [number, number])[];
};

const hintSection = 'anwansi.build';
const hintPattern = /^(\d[\w.+-]{0,31}) ([\da-f]{64})((?: \d{1,9}-\d{1,9}){0,64})$/;
const rangeCountMax = 64;
const edgeLength = 24;

/** It recorded no hint, and builds the programs of all earlier releases to their own ids. */
export const unhintedRelease = '0.8';

export function packBuildHint(program: Uint8Array, release: string, own: OwnSource): Uint8Array {
  const ranges = own.ranges.length > rangeCountMax ? [] : own.ranges.map((one) => one.join('-'));
  return withSection(program, hintSection, [release, own.hash, ...ranges].join(' '));
}

function hintOf(program: Uint8Array): (OwnSource & { readonly release: string }) | null {
  const [, release, hash, list] = hintPattern.exec(sectionText(program, hintSection) ?? '') ?? [];
  if (release === undefined) return null;
  const ranges = Array.from(list!.matchAll(/ (\d+)-(\d+)/g), ([, a, b]) => [+a!, +b!] as const);
  return { release, hash: hash!, ranges };
}

/** The release that a program names; null if it names none. Accepts any bytes. */
export function releaseOf(program: Uint8Array): string | null {
  return hintOf(program)?.release ?? null;
}

/** The release of a JavaScript program, for a message. */
export function builtBy(program: Uint8Array): string {
  return releaseOf(program) ?? `${unhintedRelease} or earlier`;
}

/** Whether the program says that it is the source and the settings of your own build, with another runtime. */
export function claimsSameSource(program: Uint8Array, ownBuild: Uint8Array): boolean {
  const own = hintOf(ownBuild);
  const settingsOf = (bytes: Uint8Array): string =>
    JSON.stringify(unlessThrown(ProgramError, () => [programManifest(bytes), programForm(bytes)]));
  if (own === null || settingsOf(program) !== settingsOf(ownBuild)) return false;
  const claimed = hintOf(program);
  if (claimed !== null) return claimed.hash === own.hash;
  const script = sourceOf(program);
  const ownScript = sourceOf(ownBuild);
  if (!script?.isWhole || !ownScript?.isWhole || own.ranges.length === 0) return false;
  // The text around each range must match too, or a statement could have been deleted at its edge.
  const padded = (text: string): string => `\0${text}\0`;
  return own.ranges.every(([start, end]) =>
    padded(script.text).includes(
      padded(ownScript.text).slice(Math.max(0, start - edgeLength), end + edgeLength),
    ),
  );
}
