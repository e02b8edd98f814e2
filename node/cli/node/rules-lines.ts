/** The lines of `node rules`. */
import { readinessTexts } from '../../api-schema/readiness-text.ts';
import type { EpochView } from '../../client/http/http.ts';
import { turnText } from '../connection/print-seats.ts';

export function ownText(version: number | null): string {
  return version === null ? 'is ready for no other rules' : `is ready for rules ${version}`;
}

/** @param saved - The version that this command has just saved. A node of an earlier release does not report it. */
export function rulesLines(
  { version, epoch }: { readonly version: number; readonly epoch: EpochView },
  saved: number | null = null,
): readonly string[] {
  const { number, rules, ends, own, seats } = epoch;
  const first = `rules     ${version}`;
  if (rules === undefined)
    return [`${first}; this node runs a release that cannot change them: upgrade and restart it`];
  const supported = `${first}; the node supports 1 to ${rules.latest}`;
  if (saved !== null && saved > rules.latest)
    return [supported, `this node ${ownText(saved)} as soon as you upgrade it; that is saved`];
  const texts = readinessTexts(epoch);
  if (version === rules.latest && texts.length === 0)
    return [supported, 'the network has the latest rules of this node, and no switch is pending'];
  const nobody = `no seat yet; ${rules.needed} of ${rules.seats} are needed to change the rules`;
  const isSeated = seats.some(({ key }) => key === own);
  const requested = rules.own !== null && rules.own > version ? rules.own : null;
  const lacks = rules.ready.some((one) => one.version > rules.latest);
  const when =
    rules.epoch === number
      ? 'as soon as enough seats are ready'
      : turnText({ epoch: rules.epoch, time: ends });
  return [
    supported,
    ...(texts.length === 0 ? [nobody] : texts).map((text) => `ready     ${text}`),
    `this node ${isSeated ? ownText(requested) : 'has no seat, and follows what the seats decide'}`,
    `next      the rules can change ${when}`,
    ...(lacks
      ? [
          'warning   this node stops if the network adopts a version that it does not support: upgrade it',
        ]
      : []),
  ];
}
