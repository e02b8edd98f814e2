/** Which block a view may build on, and the certificates that justify it. */
import { hex } from '../bytes.ts';
import type { BlockRef, Certificate } from './message.ts';
import { certificateOf, type EngineState, type KnownBlock } from './state.ts';

/** Whether the block `id` is the last final one, or notarized in `view`. */
function supported(state: EngineState, id: string, view: number): boolean {
  if (view === state.root.view) return id === state.root.id;
  const notar = certificateOf(state, 'notar', view);
  return notar !== null && hex(notar.block) === id;
}

/** Whether every view strictly between two is skip-certified. */
function gapSkipped(state: EngineState, parentView: number, view: number): boolean {
  for (let between = view - 1; between > parentView; between--) {
    // Views that are known to be skipped are not checked again.
    if (between < state.view && between >= state.skippedFrom) between = state.skippedFrom;
    else if (certificateOf(state, 'skip', between) === null) return false;
  }
  return true;
}

/** Rule VR3 without the body: the parent is notarized or final, and every view between skipped. */
export function follows(state: EngineState, { parent, parentView, view }: BlockRef): boolean {
  if (parentView < state.root.view || parentView >= view) return false;
  return supported(state, parent, parentView) && gapSkipped(state, parentView, view);
}

/** The block of a view on which a later one may build: notarized or final, and validated. */
function possibleParent(state: EngineState, view: number): KnownBlock | null {
  const notar = certificateOf(state, 'notar', view);
  const id = view === state.root.view ? state.root.id : notar && hex(notar.block);
  const block = id === null ? undefined : state.blocks.get(id);
  return block?.validated ? block : null;
}

/** The state with `skippedFrom` extended as far as possible; the same one if nothing changed. */
export function withSkippedViews(state: EngineState): EngineState {
  const { root } = state;
  let { skippedFrom } = state;
  while (
    skippedFrom > root.view &&
    certificateOf(state, 'skip', skippedFrom - 1) !== null &&
    possibleParent(state, skippedFrom - 1) === null
  )
    skippedFrom -= 1;
  return skippedFrom === state.skippedFrom ? state : { ...state, skippedFrom };
}

/** Updates `skippedFrom` after an earlier view may have gained a block to build on. */
export function withPossibleParent(state: EngineState, view: number): EngineState {
  if (view < state.skippedFrom || view >= state.view) return state;
  return { ...state, skippedFrom: view + 1 };
}

/**
 * The state after entering the view that follows a certificate's view. It keeps what is known about
 * earlier views.
 */
export function entered(state: EngineState, certificate: Certificate, now: number): EngineState {
  const { kind, view } = certificate;
  const next = { ...state, view: view + 1, enteredAt: now, entry: certificate };
  const hasNoParent =
    kind === 'skip' && view === state.view && possibleParent(state, view) === null;
  return hasNoParent ? next : { ...next, skippedFrom: view + 1 };
}

/**
 * The highest block that the current view may build on: notarized or final, validated, with all
 * views between certified as skipped. Null if there is none.
 */
export function parentOf(state: EngineState): BlockRef | null {
  for (let view = state.skippedFrom - 1; view >= state.root.view; view--) {
    const block = possibleParent(state, view);
    if (block !== null) return block.ref;
    if (certificateOf(state, 'skip', view) === null) return null;
  }
  return null;
}

/** Maximum number of Skip certificates that a leader gets with its parent: the nearest ones. */
const skipCountMax = 1_024;

/** The certificates that justify a proposal on a parent in the current view. */
export function supportOf(
  state: EngineState,
  { id, view: parentView }: BlockRef,
): { readonly notar: Certificate | null; readonly skips: readonly Certificate[] } {
  const skips: Certificate[] = [];
  for (let view = state.view - 1; view > parentView && skips.length < skipCountMax; view--)
    skips.push(certificateOf(state, 'skip', view)!);
  const notar = certificateOf(state, 'notar', parentView);
  const support = notar !== null && hex(notar.block) === id ? notar : state.finalCertificate;
  return { notar: support, skips: skips.reverse() };
}
