/** The command line with the rules that are not sealed. It is in no package. */
import { reachUnsealed } from '../../protocol/versions.ts';

reachUnsealed();
await import('../../node/main.ts');
