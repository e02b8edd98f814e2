/** The rules of format 1, behind the interface that all formats share. */

import { pageLimits } from '../encoding/page.ts';
import { type FormatRules, stepLane } from '../format-rules.ts';
import { gatherPages } from './gather.ts';
import { PageOverlay } from './overlay.ts';
import { indexPages, readPageList } from './page.ts';
import { steppedCodec } from './rounds.ts';
import { stepPagedPart } from './step.ts';

export const pagedRules: FormatRules<1> = {
  *openGroup({ terms: { root } }, limits = pageLimits) {
    const pages = yield* readPageList(root);
    const rows = new PageOverlay(root, pages, yield* indexPages(pages), limits);
    return { rows, transactions: null };
  },
  gather: (input, meter, limits = pageLimits) => gatherPages(input, limits, meter),
  stepParts: (lane, round, limits = pageLimits) =>
    stepLane(lane, steppedCodec, (cid, tally) => stepPagedPart(cid, round, limits, tally)),
};
