/**
 * Keeps a network namespace alive until its parent exits, and forwards connections into it.
 * The parent sends a port, together with a server that listens outside the namespace.
 */
import { connect, type Server } from 'node:net';
import { pipeline } from 'node:stream';

process.on('message', (port: number, server) => {
  (server as Server).on('connection', (outer) => {
    const inner = connect({ host: '127.0.0.1', port, noDelay: true });
    pipeline(outer.setNoDelay(), inner, outer, () => undefined);
  });
  process.send!('forwarding');
});
process.on('disconnect', () => process.exit());
process.send!('ready');
