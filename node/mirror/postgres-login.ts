/** Enforces `require_auth` and `channel_binding=require`, which the package pg does not implement. */
import type { Client } from 'pg';
import { TableError } from '../verifier/tables/error.ts';
import type { LoginMethod, PostgresSettings } from './postgres-url.ts';

/** Call it before `connect`, so that it closes the connection before the driver can answer the server. */
export function guardLogin(
  { connection }: Client,
  { loginMethods, channelBinding }: PostgresSettings,
  hasTls: boolean,
): void {
  const refuse = (reason: string): void => {
    connection.stream.destroy();
    connection.emit('error', new TableError('MIRROR_DATABASE', reason));
  };
  const check = (method: LoginMethod, isBound = false): void => {
    if (!loginMethods.includes(method))
      refuse(`its authentication method is ${method}, which require_auth does not allow`);
    else if (channelBinding === 'require' && !isBound)
      refuse('channel_binding=require needs a server with TLS and SCRAM-SHA-256-PLUS');
  };
  let isAuthenticated = false;
  const checkPassword = (method: LoginMethod): void => {
    check(method);
    isAuthenticated = true;
  };
  connection.on('authenticationCleartextPassword', () => checkPassword('password'));
  connection.on('authenticationMD5Password', () => checkPassword('md5'));
  connection.on('authenticationSASL', ({ mechanisms }: { mechanisms: readonly string[] }) =>
    check('scram-sha-256', hasTls && mechanisms.includes('SCRAM-SHA-256-PLUS')),
  );
  // The driver verifies the server's proof in this message, but does not notice if it never comes.
  connection.on('authenticationSASLFinal', () => {
    isAuthenticated = true;
  });
  connection.once('readyForQuery', () => {
    if (!isAuthenticated) check('none');
  });
}
