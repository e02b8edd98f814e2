/** Stops schemas from compiling strings to code, which the page's policy forbids; imported first. */
import { config } from 'zod';

config({ jitless: true });
