/** The command line of a release that knows only rules 1 to 3, for tests only and not in any package. */
import { rulesVersions } from '../../../protocol/versions.ts';

(rulesVersions as number[]).length = 3;
await import('../../../node/main.ts');
