/** Tells a reader what to try if a new build of a source folder is not the program that ran. */
import { releaseOf, unhintedRelease } from '../program/build-hint.ts';

/**
 * @param ownBuild - The new build.
 * @param ran - The program that ran; null if only its id is known.
 */
export function otherBuildAdvice(ownBuild: Uint8Array, ran: Uint8Array | null): string {
  const own = releaseOf(ownBuild);
  if (own === null)
    return 'if the source is the same, build it with the compiler that the author used';
  const start = `release ${own} built your copy`;
  if (ran === null)
    return `${start}, and each release builds another id: try the release that the author used, or ${unhintedRelease} for a program from before 0.9`;
  const named = releaseOf(ran);
  if (named === null)
    return `${start}, but the program names no release: try release ${unhintedRelease}`;
  return named === own
    ? `${start}, and the program names the same release, so the source or its packages probably differ`
    : `${start}, but the program names release ${named}: try release ${named}`;
}
