/** Runs the relay by itself, for a web server that forwards /relay to it. */
import { createServer } from 'node:http';
import { createRelay, openRelayTable } from './relay.ts';

const port = Number(process.env.PORT ?? 8081);
createServer(createRelay(await openRelayTable())).listen(port, '127.0.0.1', () =>
  console.log(`the relay listens on 127.0.0.1:${port}`),
);
