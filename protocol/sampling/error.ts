/** The error for a draw that cannot meet the submitter's assumption. */
import { ProtocolError } from '../errors.ts';

export type SamplingErrorDetail = Readonly<{
  code: 'SAMPLING_ADVERSARY_TOO_LARGE';
  seats: number;
  /** The requested share is 1 / `denominator`. */
  denominator: number;
  adversarial: number;
  adversarialMax: number;
}>;

/** An assumption that this number of seats cannot satisfy. */
export class SamplingError extends ProtocolError<SamplingErrorDetail> {
  constructor(detail: SamplingErrorDetail) {
    super(detail, describe(detail));
  }
}

function describe(detail: SamplingErrorDetail): string {
  const { seats, denominator, adversarial, adversarialMax } = detail;
  return (
    `1/${denominator} of ${seats} seats is ${adversarial} adversarial seats, but consensus ` +
    `among ${seats} tolerates at most ${adversarialMax}: choose a smaller share, or "max" ` +
    `for ${adversarialMax}`
  );
}
