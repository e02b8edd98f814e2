/** The bond ledger after a deployment that changes every cash account. */
import * as v from 'valibot';
import { bondLedger } from './bonds.ts';

export default bondLedger({ currency: v.optional(v.string(), 'EUR') });
