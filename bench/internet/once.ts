/** Runs one scenario of the benchmark `internet` for one checkout, and keeps the logs. */
import { resolve } from 'node:path';
import { formatNumber } from '../table.ts';
import { scenarios } from './scenarios.ts';

const [name = '', checkout = '.', logs = 'tmp/internet'] = process.argv.slice(2);
if (!Object.hasOwn(scenarios, name)) {
  const names = Object.keys(scenarios).join('|');
  console.error(`Usage: npx node bench/internet/once.ts ${names} [CHECKOUT] [LOG_FOLDER]`);
  process.exit(2);
}
const { title, measure } = scenarios[name]!;
console.log(`${title}, with logs in ${resolve(logs)}`);
const { isFinished, figures } = await measure(resolve(checkout), resolve(logs));
for (const [what, value, unit] of figures) console.log(`${what}: ${formatNumber(value)} ${unit}`);
if (!isFinished) {
  console.error('The scenario did not finish.');
  process.exitCode = 1;
}
