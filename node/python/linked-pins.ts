/** The hashes of the linked engines, by version and variant. `node programs/runtime/python/pins.ts` writes this file. */
export const linkedPins: Readonly<Record<string, string>> = {
  '1 plain': '40276be861b612bff1a0d4641ca29c0127089bf77514dee1cca008fc1a0d0976',
  '1 header': '86a67397448fb0d60c65d5d0891a1a12946d19210306d4da501f930071a0caf5',
  '1 no-input': '80badf267c74ecc61d5c2c86a05c048385cef91c9b4006164e69a2dc92c1e2ef',
  '1 kept': '89bc0c79b74c23fdef08b4a41fb269d74a1e202c07f5d001b2aa02392fc296ae',
  '2 plain': '2202c4e63fa3b704272d75b948ded4389fac134159068d563faba5d91e0120a8',
  '2 header': '044496a8bb0c8129c45a03fd1af61aafaf49700a019c16a36481f7240fbb53e3',
  '2 no-input': '002ab658e5f14c39fc84b3dd11b1d44c8304c62853ca65ca98b4ee1f89a64533',
  '2 kept': '76a3d48aec4786e6367658e90ff5c24145e97ed94ef528b8610639bd244f88b9',
};
