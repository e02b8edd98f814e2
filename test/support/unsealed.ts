/** The command line with the rules that are not sealed. It is in no package. */
import { reachUnsealed } from '../../protocol/versions.ts';

reachUnsealed();
// For the validators that `dev --processes` starts.
const versions = import.meta.resolve('../../protocol/versions.ts');
const preload = encodeURIComponent(`(await import(${JSON.stringify(versions)})).reachUnsealed()`);
process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ''} --import=data:text/javascript,${preload}`;
await import('../../node/main.ts');
