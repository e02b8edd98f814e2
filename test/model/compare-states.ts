/** Finds the first step of a replay at which the code differs from the model. */
import { inspect, isDeepStrictEqual } from 'node:util';

/** The states of the model and the code after one input. */
export type Comparison = {
  readonly input: unknown;
  readonly model: Record<string, unknown>;
  readonly code: Record<string, unknown>;
};

export function firstMismatch(replays: readonly Iterable<Comparison>[]): string | null {
  for (const [trace, replay] of replays.entries()) {
    let step = 0;
    for (const { input, model, code } of replay) {
      const field = Object.keys(model).find((key) => !isDeepStrictEqual(model[key], code[key]));
      if (field !== undefined) {
        const details = inspect({ input, model: model[field], code: code[field] }, { depth: 6 });
        return `Trace ${trace}, step ${step} differs in ${field}: ${details}`;
      }
      step++;
    }
  }
  return null;
}
