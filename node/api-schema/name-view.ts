/** The name statements of validators, as the API returns them. */
import { z } from '@hono/zod-openapi';
import {
  validatorNameLengthMax,
  validatorUrlLengthMax,
} from '../../protocol/account/validator-name.ts';
import { seatCountMax, timeMsMax } from '../../protocol/params.ts';
import { digestText } from './schemas.ts';

const nameSchema = z
  .object({
    seat: z.number().int(),
    key: digestText,
    name: z.string().min(1).max(validatorNameLengthMax),
    /** Empty if the validator has not set one. */
    url: z.string().max(validatorUrlLengthMax),
    timeMs: z.number().int().min(0).max(timeMsMax),
    signature: z.string().regex(/^[0-9a-f]{128}$/),
  })
  .openapi('ValidatorName');
export type NameView = z.infer<typeof nameSchema>;

export const namesSchema = z.object({ data: z.array(nameSchema).max(seatCountMax) });
