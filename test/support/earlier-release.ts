/** The command line of a release that lacks the latest rules. It is in no package. */
import { rulesVersions } from '../../protocol/versions.ts';

(rulesVersions as number[]).pop();
await import('../../node/main.ts');
