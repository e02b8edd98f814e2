/** Reads where the table is from the environment. `npm run dev` sets these variables. */
import { readFileSync } from 'node:fs';

/** All of this is public, because it is built into the page. */
export type Network = { readonly url: string; readonly table: string; readonly trust: string };

export function variable(name: string): string {
  const value = process.env[name];
  if (!value) throw new Error(`${name} is not set. Use \`npm run dev\`, or see README.md.`);
  return value;
}

export function readNetwork(): Network {
  const trust = variable('ANWANSI_TRUST');
  return {
    url: variable('ANWANSI_API'),
    table: variable('ANWANSI_TABLE'),
    trust: trust === 'dev' ? trust : readFileSync(trust, 'utf8'),
  };
}
