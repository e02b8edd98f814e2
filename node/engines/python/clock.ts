/** Passes the time of a script as its first variable, which the shim removes before Python starts. */
import { defaultTime } from '../wasi/clock.ts';
import type { CommandCall } from '../wasi/origin.ts';
import type { EngineVersion } from './release.ts';

export const timeVariable = 'ANWANSI_TIME';

export function withTime(env: readonly string[], time: number | undefined): readonly string[] {
  return time === undefined ? env : [`${timeVariable}=${`${time}`.padStart(10, '0')}`, ...env];
}

/** The call and the time that a script sees. It mirrors programs/runtime/python/shim/process.c. */
export function timedCall(
  call: CommandCall,
  engine: EngineVersion,
): CommandCall & { readonly time: number } {
  const [first = '', ...env] = call.env;
  const digits = new RegExp(`^${timeVariable}=(\\d{10})$`).exec(first)?.[1];
  return engine === 1 || digits === undefined || env.length === 0
    ? { ...call, time: defaultTime }
    : { args: call.args, env, time: Number(digits) };
}
