/** Tests whether anything listens on a TCP port. */
import { connect } from 'node:net';

export type TcpEndpoint = { readonly host: string; readonly port: number };

/** Whether a connection is accepted in time. The kernel accepts it even if the process is busy. */
export function acceptsConnections(endpoint: TcpEndpoint, timeoutMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(endpoint);
    const end = (isAccepted: boolean): void => {
      socket.destroy();
      resolve(isAccepted);
    };
    socket.setTimeout(timeoutMs, () => end(false));
    socket.once('connect', () => end(true)).once('error', () => end(false));
  });
}
