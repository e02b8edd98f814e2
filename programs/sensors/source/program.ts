/// <reference path="../../template-machine/source/machine.d.ts" />

type Setup = { compute: Capability; program: string };
type Round = { readings: number[]; reply: Capability | null; timeMs: number };

/** A job whose budget ran out never answers: after this time its readings count for the next. */
const roundMsMax = 600_000;

/** Gathers readings, and has a job of programs/sensor-mean compute their mean. */
export function step(state: State, message: Message): unknown {
  const { method, context, value, timeMs } = message;
  const readings = state.get<number[]>('readings') ?? [];
  const round = state.get<Round>('round');
  if (round && context === `job ${round.timeMs}`) {
    state.delete('round');
    if (method === 'answer') state.set('mean', value);
    else state.set('readings', [...round.readings, ...readings]);
    return round.reply?.send(method, value);
  }
  if (method === 'setup') return state.set('setup', value);
  if (method === 'reading' && Number.isSafeInteger(value)) {
    state.set('readings', [...readings, value]);
    return readings.length + 1;
  }
  if (method !== 'close') throw new Error('expected setup, reading INTEGER or close');
  const setup = state.get<Setup>('setup');
  if (round && timeMs < round.timeMs + roundMsMax) throw new Error('a job is running');
  readings.push(...(round?.readings ?? []));
  if (!setup || readings.length === 0) throw new Error('nothing to close');
  const job = { program: setup.program, items: readings.length, parameters: JSON.stringify(readings) };
  setup.compute.send('run', job, { reply: state.capability(`job ${timeMs}`, { use: 'once' }) });
  state.set('round', { readings, reply: message.takeReply(), timeMs });
  return state.delete('readings');
}
