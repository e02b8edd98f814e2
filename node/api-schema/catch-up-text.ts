/** Describes chain time that is catching up, for the status, the doctor, the explorer and waiting clients. */
import { spanText } from '../base/text.ts';
import type { Status } from './schemas.ts';

export function catchUpText({ behindMs, remainingMs }: NonNullable<Status['catchUp']>): string {
  const left =
    remainingMs === null ? 'the time left is not known yet' : `about ${spanText(remainingMs)} left`;
  return `chain time is ${spanText(behindMs)} behind the clock and is catching up (${left})`;
}
