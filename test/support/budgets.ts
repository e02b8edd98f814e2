/**
 * The limits that come from a measurement, not from the protocol. Raise one in a commit of its own, which
 * gives the new measurement and the reason. A bound of correctness does not belong here: derive it from
 * the protocol's constants, in its test.
 */
export const budgets = {
  /** This project's lines in each trusted bundle, without comments and blank lines. */
  lines: {
    proofs: 18_400,
    verifier: 63_200,
    auditPage: 62_300,
    sandbox: 10_950,
    validator: 83_500,
    attestationProcess: 62_600,
  },
  /** What a browser downloads. */
  compressedBytes: {
    verifier: 88 * 1024,
    worker: 24 * 1024,
    explorer: 165_000,
    replicate: 47 * 1024,
  },
  bytes: {
    replicatePackage: 15e6,
    javascriptProgram: 700_000,
    pythonReceipt: 20_000,
    receiptAfterThirtyEpochs: 50_000,
  },
  residentMegabytes: {
    /** Each process, while an input of 1 GB passes through it. */
    streaming: 400,
    /** A command that counts the words of 200 MB on its embedded network. */
    embeddedJob: 800,
  },
  /** What one payment costs each of four validators, alone in its order or as one of 64. */
  paymentWork: {
    lone: {
      calls: 30_000,
      hashes: 480,
      encodings: 132,
      stateReads: 300,
      storeOperations: 70,
      messages: 7,
    },
    packed: {
      calls: 1_010,
      hashes: 23,
      encodings: 2.7,
      stateReads: 4.8,
      storeOperations: 1.2,
      messages: 0.12,
    },
    loneTrie: { calls: 5_200, hashes: 32 },
    packedTrie: { calls: 230, hashes: 3.3 },
    beacon: { calls: 1_500 },
  },
  /** One payment in a validator's sandbox: rows looked up, bytes of memory restored, fuel, and JSON strings parsed. */
  sandboxCall: {
    packed: { lookups: 3, restoredBytes: 32_000, fuel: 950_000, parses: 0 },
    signed: { lookups: 4, restoredBytes: 70_000, fuel: 2_300_000, parses: 1.1 },
  },
  /** The fuel of the template `table` for each account, with its index entry. A rename includes the probes. */
  fuelPerRow: {
    import: 190_000,
    bulk: 205_000,
    inspection: 100_000,
    inspectionWithRename: 245_000,
    migration: 175_000,
  },
  /** A slice of 200 rows of one prefix, whose `map` adds a field to a total. */
  fuelPerScannedRow: 26_000,
  /** The orders in which a new writer sends 6,000 transfers. */
  writerOrders: 25,
  /** The different requests of one `table call` without a trust file or a cached program. */
  callRequests: { transaction: 9, query: 6 },
} as const;
