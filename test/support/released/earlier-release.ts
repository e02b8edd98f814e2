/** The command line of a release that lacks the latest rules, for tests only and not in any package. */
import { rulesVersions } from '../../../protocol/versions.ts';

(rulesVersions as number[]).pop();
await import('../../../node/main.ts');
