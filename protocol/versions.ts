/** What each version of the rules has. Other code asks for a feature, never for a number. */

export type RulesFeatures = {
  /** Lanes hide their claims until one is accepted; without it, seats reveal them. */
  readonly hiddenLanes: boolean;
  /** A job chooses its tier and spare seats, and its record keeps both. */
  readonly tiers: boolean;
  /** A job offers at least a fee that rises with the load, and pays to be ordered. */
  readonly entryFees: boolean;
  /** Accounts sign transactions. */
  readonly transactions: boolean;
  /** Seats can change from epoch to epoch. */
  readonly epochs: boolean;
  /** Windows are short, so leaders pace their blocks and absent leaders are skipped early. */
  readonly shortWindows: boolean;
  /** Machines, with the long transactions, values and state keys that they need. */
  readonly machines: boolean;
};

const one: RulesFeatures = {
  ...{ hiddenLanes: false, tiers: false, entryFees: false, transactions: false },
  ...{ epochs: false, shortWindows: false, machines: false },
};
const two: RulesFeatures = {
  ...{ ...one, hiddenLanes: true, tiers: true, entryFees: true, transactions: true },
  ...{ epochs: true, shortWindows: true },
};
const versions = new Map([
  [1, one],
  [2, two],
  [3, { ...two, machines: true }],
]);

/** Versions that a genesis may name; the one for new networks; the first with machines. */
export const rulesVersions: readonly number[] = [...versions.keys()];
export const usualRules = 2;
export const machineRules = 3;

/** Whether this program knows the rules of a version. */
export function isKnownVersion(version: number): boolean {
  return versions.has(version);
}

/** An unknown version is read like the latest, so that it is refused by its number, not its fields. */
export function featuresOf(version: number): RulesFeatures {
  return versions.get(version) ?? versions.get(rulesVersions.at(-1)!)!;
}
