/** Lets a bundle reach the rules that are not sealed, for which it has no entry of its own. */

/** A page loses its policy, which names its script by a digest. */
export function unsealedBundle(text: string): string {
  const [before, after, ...more] = text.split('=[1,2,3];');
  if (after === undefined || more.length > 0)
    throw new Error('the bundle has not one list of versions');
  return `${before}=[1,2,3,4];${after}`.replace(
    /<meta http-equiv="Content-Security-Policy"[^>]*>/,
    '',
  );
}
