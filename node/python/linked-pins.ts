/** The hashes of the linked engines, by version and variant. `node programs/runtime/python/pins.ts` writes this file. */
export const linkedPins: Readonly<Record<string, string>> = {
  '1 plain': '40276be861b612bff1a0d4641ca29c0127089bf77514dee1cca008fc1a0d0976',
  '1 header': '86a67397448fb0d60c65d5d0891a1a12946d19210306d4da501f930071a0caf5',
  '1 no-input': '80badf267c74ecc61d5c2c86a05c048385cef91c9b4006164e69a2dc92c1e2ef',
  '1 kept': '89bc0c79b74c23fdef08b4a41fb269d74a1e202c07f5d001b2aa02392fc296ae',
  '2 plain': '19a05ed6e6e451774af0b4624ba5af6418b646dd04715648af54a87b99b8d09e',
  '2 header': 'bfbb00c79950d686f1ea4b9555a3447fc02d81d8e1bdae85f5537e0ad972e32a',
  '2 no-input': '5e72188a46f913e0e3645792bae59541fc558bec68b625e7c568e3494bdb99a6',
  '2 kept': 'ddf113d210d4dc52cfb300580ea0cb89013999f417d3ad1872a04537115b5f59',
};
