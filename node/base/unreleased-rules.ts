/** The warning for a user who chooses a version of the rules that is not released yet. */
import { isReleasedVersion } from '../../protocol/versions.ts';

/** Does nothing for released rules. */
export function warnIfUnreleased(version: number, warn: (text: string) => void): void {
  if (isReleasedVersion(version)) return;
  warn(
    `rules ${version} are not released and may still change, so a later release may be unable to continue this network; use them only for development`,
  );
}
