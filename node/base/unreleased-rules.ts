/** The warning for a user who has chosen rules that are not released. */
import { sealedRules } from '../../protocol/versions.ts';

export function warnIfUnreleased(version: number | undefined, warn: (text: string) => void): void {
  if (version === undefined || version <= sealedRules) return;
  warn(
    `rules ${version} are not released and may still change, so a later release may not run this network`,
  );
}
