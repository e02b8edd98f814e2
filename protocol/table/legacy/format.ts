/** The rules of format 1, behind the interface that all formats share. */

import type { FormatRules } from '../format-rules.ts';
import { gatherPages } from './gather.ts';
import { PageOverlay } from './overlay.ts';
import { indexPages, readPageList } from './page.ts';
import { steppedCodec } from './rounds.ts';
import { type PagedPartOutput, stepPagedPart } from './step.ts';

export const pagedRules: FormatRules<1, PagedPartOutput> = {
  *openGroup({ terms: { root } }, limits) {
    const pages = yield* readPageList(root);
    const rows = new PageOverlay(root, pages, yield* indexPages(pages), limits);
    return { rows, transactions: null };
  },
  gather: gatherPages,
  stepPart: stepPagedPart,
  encodeParts: steppedCodec.encode,
};
