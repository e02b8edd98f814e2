/** What the tables of the demo have in common. */

import { defaultLossExponent } from '../../base/defaults.ts';

export const openingCents = 10_000;
export const tableTerms = { lossExponent: defaultLossExponent, adversary: 'max' } as const;

export const accountKey = (number: number): string => `acct-${`${number + 1}`.padStart(4, '0')}`;
