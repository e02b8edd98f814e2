/** The text of the page on HTTP bodies that the codecs cannot supply: what the bodies and fields mean. */
import { table } from './markdown.ts';

const spec = (label: string, name: string): string => `[${label}](../../spec/protocol/${name}.md)`;

export const encodingNotes: readonly string[] = [
  'This page describes every request body of the [HTTP API](http.md) that has the media type `application/vnd.ipld.dag-cbor`, and the receipt of an order. For an example with real bytes, see [Write to a table over HTTP](http-example.md).',
  '## Encoding',
  'A body is one CBOR item (RFC 8949), with definite lengths and the shortest form of every integer and length. It never contains a map, a tag, a negative number or a floating-point number.',
  table(
    ['Type', 'Encoding'],
    [
      ['integer', 'Major type 0.'],
      [
        'byte string',
        'Major type 2. Keys, hashes and addresses are raw bytes, and not hexadecimal. Most names are byte strings of UTF-8, and not text strings.',
      ],
      ['text string', 'Major type 3. It cannot begin with U+FEFF.'],
      [
        'array',
        'Major type 4. Fields have no names in the encoding, so their order matters. If a type allows several lengths, leave out the last fields.',
      ],
      ['false, true, null', 'The bytes `f4`, `f5` and `f6`.'],
      [
        'content id',
        'A byte string of 36 bytes. In JSON and in URLs, it is the letter `b` followed by lowercase base32 (RFC 4648) without padding.',
      ],
    ],
  ),
  'Times are milliseconds since 1970, in the time of the chain.',
  '## Hashes and signatures',
  'Here, `+` joins bytes, and a quoted string stands for its UTF-8 bytes.',
  [
    '- **hash(domain, parts...)** is SHA-256 of `"anwansi/1/" + domain + 0x00`, followed by each part as its length (4 bytes, big-endian) and its bytes. A part that is an integer has 8 bytes, big-endian.',
    '- **To sign bytes for a purpose,** sign `"anwansi/1/sign/" + purpose + 0x00 + network + SHA-256(bytes)` with Ed25519 (RFC 8032). `network` is the 32 bytes of the network id.',
  ].join('\n'),
  '## Errors',
  'A malformed body gets status 400, and a [code](codes.md) that begins with `CODEC_`. The field `detail` has the path of the wrong field, what was expected, and what was found. It is meant for people, so do not parse it. `POST /v1/lists` reports `API_MALFORMED` instead.',
];

/** By the path of the route. */
export const bodyNotes: Readonly<Record<string, string>> = {
  '/v1/addresses': `The owner of \`resource.key\` signs the encoded \`record\` for the purpose \`address\`. The address is hash(\`resource\`, the encoded \`resource\`). The specification of ${spec('the network', 'network')} has the rules for records.`,
  '/v1/attestations': `\`account\` signs the encoded array of the first five fields of \`request\` for the purpose \`attest\`. The specification of ${spec('attestations', 'attestations')} describes the response.`,
  '/v1/job-deletions':
    'The submitter of the jobs signs `nonce`, followed by the ids in `jobs`, for the purpose `forget`. These bytes are joined without any CBOR.',
  '/v1/jobs': `\`submitter\` signs the encoded \`job\` for the purpose \`job\`. The id of the job is hash(\`job\`, the encoded \`job\`). Upload the program and the input first. The specification of ${spec('jobs', 'job')} explains each field, and which values are admitted.`,
  '/v1/lists':
    'The node accepts only content ids as entries, and at least one. With the media type `application/octet-stream`, send the same ids one after another, without CBOR.',
  '/v1/statements': `Use the first form for a table of format 1. The request is not signed. The specification of ${spec('statements', 'statements')} says how to derive it from the proof of a row, and describes the response.`,
  '/v1/tables/{address}/versions/{version}/witness': `Each query selects a span of paths. The specification of ${spec('table format 2', 'trie')} defines paths, queries and the response.`,
  '/v1/tables/{address}/watch': `A [watcher](live.md) has read the \`spans\` at \`version\`, when the table's program had the content id \`program\`. A \`digest\` is the SHA-256 hash of the digests of the largest subtrees within its span, in order. The specification of ${spec('table format 2', 'trie')} defines paths and subtrees.`,
  '/v1/transactions': `\`account\` signs the encoded \`transaction\` for the purpose \`transaction\`. The id of the transaction is hash(\`transaction\`, the encoded \`transaction\`). The specifications of ${spec('accounts', 'account')}, ${spec('tables', 'table')}, ${spec('epochs', 'epochs')} and ${spec('machines', 'machine')} have the rules of each action.`,
};

/** Better names for types than those of the fields in which they first occur. */
export const typeNames: Readonly<Record<string, string>> = {
  'signed address record.record': 'address record',
  'request for an attestation.request': 'attestation request',
  'request for statements.entries': 'state entry',
  'request for statements.page': 'page proof',
  'state entry.mapProof': 'map proof',
  'map proof.other': 'other leaf',
  'transaction.actions': 'action',
  'update.writes': 'write',
  'update.sends': 'send',
  'value.capabilities': 'capability',
  'capability.links': 'link',
  'range.range': 'key range',
  'state proof.final': 'header',
  'state proof.votes': 'vote',
  'state proof.handovers': 'handover',
  'handover.change': 'seat change',
  'seat change.came': 'new seat',
  'ended.record': 'record',
};

const address = 'The address of the table.';
const budget = 'The most tokens that the work and the new rows may cost. The rest is refunded.';
const expected = 'The version that the table must have; null allows any.';
const writers = 'The accounts that may write in addition to the owner; null allows anyone.';

/** By the name of the type and of the field. */
export const fieldNotes: Readonly<Record<string, string>> = {
  'address record.replicas': 'Addresses of other resources that provide the same service.',
  'request for an attestation.subject':
    'An encoded [subject of an attestation](#subject-of-an-attestation).',
  'attestation request.subject': 'The SHA-256 of the encoded subject.',
  'attestation request.job': 'The last job of the query; null for a row.',
  'attestation request.holder': 'The peer id in the response of `GET /v1/signer-lists`.',
  'attestation request.ticket': 'Random bytes, with which validators fetch the subject.',
  'subject of an attestation.proof': 'The receipt of a query, or the proof of a row.',
  'subject of an attestation.fields': 'For a row, the fields that follow its key.',
  'subject of an attestation.items': 'For a staged query, the items of each table.',
  'request to forget.nonce': 'Random bytes.',
  'request for statements.seed': 'Random bytes. Keep them secret from readers of a statement.',
  'request for statements.key': 'The key of the row; null for all rows of the page.',
  'page.prefix': 'Only zeros and ones.',
  'transaction.network': 'The id of the network.',
  'transaction.account': 'The public key that signs and pays.',
  'transaction.nonce': 'A random number. It is not a counter.',
  'transaction.latestMs': 'The deadline. It can be at most 60 seconds ahead of chain time.',
  'transaction.price': 'The least that the transaction pays, in tokens.',
  'transaction.actions': 'They are applied in order, and atomically.',
  'transaction.priceMax': 'The most that it pays. Always send it, unless the rules are before 4.',
  'action.transfer': 'Sends tokens to an account.',
  'action.join': 'Adds a seat that the account owns.',
  'action.leave': 'Gives up a seat.',
  'action.rekey': 'Replaces the keys of a seat.',
  'action.entrust': 'Gives a seat to another owner.',
  'action.accuse': 'Submits evidence against a seat.',
  'action.update': 'Writes entries of the account, and sends messages to machines.',
  'action.admit': 'Votes to admit a seat.',
  'action.table': 'Changes a table.',
  'action.restrict': 'Votes to require admission.',
  'action.expel': 'Votes to expel a seat.',
  'change.create': 'Creates a table.',
  'change.apply': 'Queues a bulk batch, which you have uploaded as a blob.',
  'change.configure': 'Changes the program, the writers or the owners.',
  'change.cancel': 'Cancels a batch or an order.',
  'change.delete': 'Deletes the table.',
  'change.stored': 'A validator confirms that it stores its pages.',
  'change.order': 'Queues messages that are inside the transaction. Needs rules 5.',
  'change.convert': 'Converts the table to format 2. Needs rules 6.',
  'create.program': 'The content id of the program.',
  'create.writers': writers,
  'create.lossExponent': 'The error bound is 10 to the power of minus this number.',
  'create.separator': 'With this field, even if it is null, the table has format 2.',
  'apply.table': address,
  'apply.batch': 'The blob with the lines.',
  'apply.each': 'A message for every row, as JSON.',
  'apply.isEdit': 'If true, the messages are the new values of their rows.',
  'apply.program': 'The program that the table must have; null for an edit.',
  'apply.expected': expected,
  'apply.budget': budget,
  'configure.writers': writers,
  'configure.replaces': 'The id of the settings that the table must have.',
  'order.table': address,
  'order.tag': 'Names the order. The network refuses a tag that it remembers for this writer.',
  'order.lines': 'Lines of `[key,message]`. At most 2,048 bytes without `fuelMax`.',
  'order.fuel': 'The fuel limit of each message.',
  'order.rounds': 'The most rounds in which rows may send messages to each other.',
  'order.program': 'The content id of the program that the table must have.',
  'order.expected': expected,
  'order.budget': budget,
  'order.fuelMax': 'The fuel limit of the whole order, which makes it large. Needs rules 6.',
  'order.entry': 'Sends the lines to `transact` instead of `step`. Needs table format 2.',
  'record.batch': 'For an order, the content id and the length of its lines.',
  'record.refusals': 'The content id of the refusals; null if there are none.',
  'record.version': 'The version before the order. A successful order is part of the next one.',
  'ended.outcomes': 'For an order of transactions, the Merkle root of their outcomes.',
};
