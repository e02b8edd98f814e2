/** The timer that ends a search for source lines. */

const searchMsMax = 10_000;

let create = (): AbortSignal => AbortSignal.timeout(searchMsMax);

export function searchTimeout(): AbortSignal {
  return create();
}

/** Replaces the timer in this process, so that a test's source lines do not depend on the computer's load. */
export function installSearchTimeout(factory: () => AbortSignal): void {
  create = factory;
}
