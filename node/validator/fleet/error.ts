/** Errors from setting up or joining a fleet. */
import { ProtocolError } from '../../../protocol/errors.ts';

export type FleetErrorCode =
  | 'FLEET_DENIED'
  | 'FLEET_IN_USE'
  | 'FLEET_NONE'
  | 'FLEET_OPENSSL'
  | 'FLEET_SERVER'
  | 'FLEET_UNREACHABLE'
  | 'FLEET_VERSION'
  | 'FLEET_WORKER_IGNORED';

export class FleetError extends ProtocolError<{ readonly code: FleetErrorCode }> {
  constructor(code: FleetErrorCode, message: string, options?: ErrorOptions) {
    super({ code }, message, options);
  }
}
