/** The benchmark's transfer with Valibot. */
import * as v from 'valibot';
import { transfersWith } from './definition.ts';

const name = v.pipe(v.string(), v.maxLength(64));
const cents = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

export default transfersWith(
  v.object({ writer: v.string(), cents }),
  v.object({ from: name, to: name, cents }),
);
