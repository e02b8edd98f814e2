/** The benchmark's transfer with Zod. */
import * as z from 'zod';
import { transfersWith } from './definition.ts';

const name = z.string().max(64);
const cents = z.int().min(0);

export default transfersWith(
  z.object({ writer: z.string(), cents }),
  z.object({ from: name, to: name, cents }),
);
