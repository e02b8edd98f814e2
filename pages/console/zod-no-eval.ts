/** Keeps schemas from making code of texts, which the page's policy forbids; imported first. */
import { config } from 'zod';

config({ jitless: true });
