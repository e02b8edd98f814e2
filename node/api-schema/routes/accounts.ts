/** Declares the routes for accounts, transactions and address records. */
import { z } from '@hono/zod-openapi';
import { signedAddressCodec } from '../../../protocol/account/address-record.ts';
import { signedTransactionCodec } from '../../../protocol/account/transaction.ts';
import {
  accountSchema,
  foundAddressSchema,
  publishedAddressSchema,
  transactionSchema,
} from '../schemas.ts';
import {
  cborBody,
  cborContent,
  hex32,
  jsonAnswer,
  preferHeader,
  type RouteDeclarations,
} from './declaration.ts';

export const accountDeclarations = {
  account: {
    method: 'get',
    path: '/v1/accounts/{key}',
    summary: 'An account by its public key: its tokens, seats and bonds',
    params: z.strictObject({ key: hex32 }),
    answers: jsonAnswer(
      'The account. An account that was never used has no tokens.',
      accountSchema,
    ),
    problems: [],
  },
  submitTransaction: {
    method: 'post',
    path: '/v1/transactions',
    summary: 'Submit a signed transaction (idempotent)',
    headers: preferHeader,
    body: cborBody(signedTransactionCodec),
    answers: {
      202: {
        description: 'The transaction is broadcast until a block includes it or it expires.',
        content: { 'application/json': transactionSchema },
      },
    },
    problems: [422, 503],
  },
  transaction: {
    method: 'get',
    path: '/v1/transactions/{id}',
    summary: 'The status of a transaction: pending, ordered, or gone',
    params: z.strictObject({ id: hex32 }),
    answers: jsonAnswer('The transaction.', transactionSchema),
    problems: [404],
  },
  expiryProof: {
    method: 'get',
    path: '/v1/accounts/{key}/nonces/{nonce}',
    summary: 'A proof of whether a transaction or job used its nonce before its deadline',
    params: z.strictObject({
      key: hex32,
      nonce: z.string().regex(/^[0-9a-f]{16}$/, '16 lower-case hexadecimal digits'),
    }),
    query: z.strictObject({ latestMs: z.string().regex(/^\d{1,15}$/, 'milliseconds since 1970') }),
    answers: { 200: { description: 'The expiry proof.', content: cborContent } },
    problems: [404, 409, 503],
  },
  publishAddress: {
    method: 'post',
    path: '/v1/addresses',
    summary: 'Publish a signed address record',
    body: cborBody(signedAddressCodec),
    answers: jsonAnswer('The record was stored.', publishedAddressSchema),
    problems: [422, 429],
  },
  address: {
    method: 'get',
    path: '/v1/addresses/{address}',
    summary: 'The latest known record for an address, which may have expired',
    params: z.strictObject({ address: hex32 }),
    answers: jsonAnswer('The record, or null.', foundAddressSchema),
    problems: [429],
  },
} as const satisfies RouteDeclarations;
