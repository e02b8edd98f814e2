/**
 * Lets a benchmark switch on the simulated fault `wrong-result` in a validator process, which has no option for it.
 *
 * The process loads this file with `--import`. Each SIGUSR2 then starts or ends its lying.
 */
import { registerHooks } from 'node:module';

const condition = "options.fault === 'wrong-result'";
const fault = { isOn: false };

process.on('SIGUSR2', () => {
  fault.isOn = !fault.isOn;
});
Object.assign(globalThis, { benchmarkFault: fault });

registerHooks({
  load: (url, context, next) => {
    const loaded = next(url, context);
    if (!url.endsWith('/node/validator/runtime/resources.ts')) return loaded;
    const source = String(loaded.source);
    if (!source.includes(condition)) throw new Error(`${url} no longer contains ${condition}`);
    return { ...loaded, source: source.replace(condition, 'globalThis.benchmarkFault.isOn') };
  },
});
