/** In tests, only fuel limits the check of the laws, because a busy computer would reach its time limit. */
import { deadline } from '../../../node/base/async.ts';
import { installLawDeadline } from '../../../node/client/preflight/laws/deadline.ts';

export function disableLawDeadline(): void {
  // The examples keep the limit: their jobs continue without a warning if it is reached.
  installLawDeadline(({ bundled }) => (bundled ? deadline() : { ...deadline(), set: () => {} }));
}
