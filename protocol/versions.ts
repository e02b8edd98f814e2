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
  /** Headers name their version, and jobs keep it. A running network can change to such rules. */
  readonly namedRules: boolean;
  /** All waves of a lane walk one order, so that nobody gains by choosing when a wave is drawn. */
  readonly fixedOrder: boolean;
  /** Work has a weight, which bounds a block and prices a transaction. */
  readonly weights: boolean;
  /** Jobs of version 2, which pay for their combines and can name rewriter 2. */
  readonly paidCombines: boolean;
  /** More counts as evidence, lapsed views silence nobody, and seats can have to admit newcomers. */
  readonly guardedSeats: boolean;
  /** The turns of machines share lanes; inboxes are longer, and machines can be deleted. */
  readonly sharedLanes: boolean;
  /** Tables, whose transitions are split among seats. */
  readonly tables: boolean;
};

const one: RulesFeatures = {
  hiddenLanes: false,
  tiers: false,
  entryFees: false,
  transactions: false,
  epochs: false,
  shortWindows: false,
  machines: false,
  namedRules: false,
  fixedOrder: false,
  weights: false,
  paidCombines: false,
  guardedSeats: false,
  sharedLanes: false,
  tables: false,
};
const two: RulesFeatures = {
  ...one,
  hiddenLanes: true,
  tiers: true,
  entryFees: true,
  transactions: true,
  epochs: true,
  shortWindows: true,
};
const three: RulesFeatures = { ...two, machines: true };
const four: RulesFeatures = {
  ...three,
  namedRules: true,
  fixedOrder: true,
  weights: true,
  paidCombines: true,
  guardedSeats: true,
  sharedLanes: true,
  tables: true,
};
const versions = new Map([
  [1, one],
  [2, two],
  [3, three],
  [4, four],
]);

/** Versions that a genesis may name. Users can reach each of them, so none ever changes. */
export const rulesVersions: readonly number[] = [...versions.keys()];
/** The version for new networks. */
export const usualRules = 4;

/** The highest version that this program knows. */
export function latestRules(): number {
  return rulesVersions.at(-1)!;
}

/** Whether this program knows the rules of a version. */
export function isKnownVersion(version: number): boolean {
  return rulesVersions.includes(version);
}

/** The version of the rules by which a block was made. */
export function versionAt(
  header: { readonly version?: number },
  genesis: { readonly version: number },
): number {
  return header.version ?? genesis.version;
}

/** The field by which a header names its version, if it has one. */
export function versionField(version: number): { readonly version?: number } {
  return featuresOf(version).namedRules ? { version } : {};
}

/** An unknown version is read like the latest, so that it is refused by its number, not its fields. */
export function featuresOf(version: number): RulesFeatures {
  return versions.get(version) ?? versions.get(latestRules())!;
}
