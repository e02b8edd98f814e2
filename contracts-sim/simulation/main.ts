/** The command `npm run contracts`: pays 100,000 recipients, and shows what validators earn. */
import { printPayoffs } from './payoffs.ts';
import { runPayouts } from './payouts.ts';

await runPayouts(100_000, console.log);
console.log();
printPayoffs();
