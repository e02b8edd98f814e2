/** The hashes of the linked engines, by version and variant. `node programs/runtime/python/pins.ts` writes this file. */
export const linkedPins: Readonly<Record<string, string>> = {
  '1 plain': '40276be861b612bff1a0d4641ca29c0127089bf77514dee1cca008fc1a0d0976',
  '1 header': '86a67397448fb0d60c65d5d0891a1a12946d19210306d4da501f930071a0caf5',
  '1 no-input': '80badf267c74ecc61d5c2c86a05c048385cef91c9b4006164e69a2dc92c1e2ef',
  '1 kept': '89bc0c79b74c23fdef08b4a41fb269d74a1e202c07f5d001b2aa02392fc296ae',
  '2 plain': 'ef5df36dadb75936815d57abe4f2061ff5663fb3e1c5304f255f0bfb950a7ac9',
  '2 header': 'baff592e37ace24f8afa4a081608d7e5429911849325d0747d12d6c57fa30291',
  '2 no-input': '9d31403853747e392a90eeb8f6787e6aaf7a8fe1cc18d3bca98c32865172c948',
  '2 kept': '31aa5a244cf2501521ac15f0f569c270abfdf048757c034764d73e3d4ab26b88',
};
