/** The error for a scenario that cannot be simulated. */
import { ProtocolError } from '../../../protocol/errors.ts';

/** The error for a scenario that is invalid, does not end, or is not deterministic. */
export class SimulationError extends ProtocolError {
  constructor(code: `SIMULATION_${'ENDLESS' | 'INVALID' | 'UNREPEATABLE'}`, message: string) {
    super({ code }, message);
  }
}

export function demand(holds: unknown, otherwise: string): asserts holds {
  if (!holds) throw new SimulationError('SIMULATION_INVALID', otherwise);
}

export function demandWhole(value: number, name: string, least = 0): void {
  demand(
    Number.isSafeInteger(value) && value >= least,
    `${name} must be a whole number of at least ${least}`,
  );
}
