/** Runs the sections of a benchmark that `BENCH_PARTS` names, or all of them. */

/** A section that fails is reported and left out, so that the others are not lost. */
export async function runSections<Section, T>(
  sections: Readonly<Record<string, Section>>,
  run: (section: Section) => Promise<T>,
): Promise<T[]> {
  const all = Object.keys(sections);
  const names = process.env.BENCH_PARTS?.split(',') ?? all;
  if (!names.every((name) => all.includes(name)))
    throw new Error(`BENCH_PARTS must select from ${all}`);
  const found: T[] = [];
  for (const name of all.filter((one) => names.includes(one)))
    try {
      found.push(await run(sections[name]!));
    } catch (error) {
      console.error(`${name} failed:`, error);
      process.exitCode = 1;
    }
  return found;
}
