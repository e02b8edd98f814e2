// Goal: `python -m anwansi verify` has the verdicts and exit codes of `anwansi verify`, gives the
// proved content, and never reports a job's receipt as verified.
// Method: run both on the released files, on altered and forged ones, and with bad arguments. One
// Python process runs many command lines. Needs Python 3.11 with `cryptography`.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { verify } from '../../../node/cli/verify/verify.ts';
import { type FileKind, fileKindOf } from '../../../node/verifier/kinds.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { tableHeadCodec, tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { mapUpdate } from '../../../protocol/merkle/map.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { checkpointOf, devPolicy, formatTrust } from '../../../protocol/receipt/trust/trust.ts';
import { tableAddress } from '../../../protocol/table/encoding/change.ts';
import { newPlace, packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import {
  acts,
  changingGenesis,
  nextEpoch,
  order,
  rekey,
} from '../../support/ledger/changing-world.ts';
import { devWorld } from '../../support/ledger/world.ts';
import { pythonPath } from '../../support/python-client.ts';
import { renewalScene } from '../../support/receipt/renewal-scene.ts';
import { proofOf } from '../../support/receipt/state-proof-scene.ts';
import { damaged, mutated } from '../../support/receipt/verdict-cases.ts';
import { unpackFiles } from '../../support/released/recording.ts';
import { partScene } from '../../support/tables/part-proofs.ts';
import { refusalScene, requestCases } from '../../support/tables/refusal-scene.ts';
import { scheduleProofs } from '../../support/tables/scan-scene.ts';
import { tableScene } from '../../support/tables/scene.ts';
import { statementScene } from '../../support/tables/statement-scene.ts';
import { trieScene } from '../../support/tables/trie-scene.ts';

type Words = readonly string[];
type Named = readonly [name: string, bytes: Uint8Array, ...rest: unknown[]];
type Ran = {
  readonly exitCode: number;
  readonly text: string;
  readonly report: { readonly proved: unknown; readonly warnings: readonly string[] } | null;
};

const { directory, remove } = newPlace();
afterAll(remove);

let savedCount = 0;
function saved(content: Uint8Array | string, name = ''): string {
  const path = join(directory, `${savedCount++} ${name.replaceAll('/', ' ')}`);
  writeFileSync(path, content);
  return path;
}

const withTrust = (cases: readonly Named[], trust = 'dev'): Words[] =>
  cases.map(([name, bytes]) => ['verify', saved(bytes, name), '--trust', trust]);

function inPython(lines: readonly Words[]): readonly Ran[] {
  const options = { cwd: join(packageRoot, 'python'), maxBuffer: 2 ** 28, timeout: 120_000 };
  const input = JSON.stringify(lines);
  const output = execFileSync(pythonPath!, ['-B', '-m', 'tests.run_commands'], {
    ...options,
    input,
  });
  const results: Ran[] = JSON.parse(output.toString());
  for (const { text } of results) {
    expect(text).toMatch(/^[ -~\n]+$/);
    expect(text).not.toContain('the checks could not finish');
  }
  return results;
}

/** The exit codes, which must be the same for both commands. */
async function compare(lines: readonly Words[]): Promise<readonly number[]> {
  const codes = inPython(lines).map(({ exitCode }) => exitCode);
  const expected: string[] = [];
  for (const words of lines) {
    const { exitCode } = await runWords([verify], [...words], { directory });
    expected.push(`${words.join(' ')}: ${exitCode}`);
  }
  expect(lines.map((words, at) => `${words.join(' ')}: ${codes[at]}`)).toEqual(expected);
  return codes;
}

// It needs Python 3.11 with `cryptography`.
describe.skipIf(pythonPath === undefined)('the Python verifier', () => {
  const supported: readonly FileKind[] = ['state-proof', 'table-proof', 'statement'];
  const released: { name: string; bytes: Uint8Array; kind: FileKind; trusts: string[] }[] = [];
  const proofs = () => released.filter(({ kind }) => supported.includes(kind));
  const statement = join(directory, 'release-0.5/row.statement');
  const trustFile = join(directory, 'release-0.5/net/trust.json');
  let rows: ReturnType<typeof tableScene>;
  let parts: ReturnType<typeof partScene>;

  beforeAll(() => {
    rows = tableScene();
    parts = partScene();
    const fixtures = join(packageRoot, 'test/fixtures');
    for (const release of readdirSync(fixtures).filter((name) => /^(release|rules)-/.test(name))) {
      const from = join(fixtures, release);
      const to = join(directory, release);
      mkdirSync(to);
      if (readdirSync(from).includes('files.tar.br')) unpackFiles(from, to);
      cpSync(from, to, { recursive: true });
      const trusts = readdirSync(to, { recursive: true, encoding: 'utf8' })
        .filter((path) => /^([^/]+\/)?[^/]*(trust|renewed)\.json$/.test(path))
        .map((path) => join(to, path));
      for (const entry of readdirSync(to, { withFileTypes: true }).filter((one) => one.isFile())) {
        const bytes = new Uint8Array(readFileSync(join(to, entry.name)));
        const kind = fileKindOf(bytes);
        if (kind !== null) released.push({ name: `${release}/${entry.name}`, bytes, kind, trusts });
      }
    }
  });

  test('agrees on every released proof, with each trust file of its release and with none', async () => {
    expect(proofs().length).toBeGreaterThanOrEqual(28);
    const lines = proofs().map(({ name }) => ['verify', join(directory, name)]);
    expect(new Set(await compare(lines))).toEqual(new Set([5]));
    const asDev = lines.map((words) => [...words, '--trust', 'dev']);
    expect(new Set(await compare(asDev))).toEqual(new Set([0, 8]));
    const trusting = proofs().flatMap(({ trusts }, at) =>
      trusts.map((trust) => [...lines[at]!, '--trust', trust]),
    );
    expect(new Set(await compare(trusting))).toEqual(new Set([0, 5, 8]));
  });

  test('verifies the proofs of a network with rules 7', async () => {
    const files = Object.entries(partScene(7).honest);
    expect(new Set(await compare(withTrust(files)))).toEqual(new Set([0, 8]));
  });

  test('verifies the proofs of a network with rules 8, and tells a finish from its imitations', async () => {
    const { scanned, proofs } = scheduleProofs();
    const { honest, forged } = partScene(8);
    expect(new Set(await compare(withTrust(Object.entries(honest))))).toEqual(new Set([0, 8]));
    expect(await compare(withTrust(forged))).not.toContain(0);
    const lines = withTrust(Object.entries(proofs));
    expect(await compare(lines)).toEqual([0, 0, 0, 0]);
    const script = `import anwansi, json, sys
calls = [anwansi.verify(file, "dev").proved for file in sys.argv[1:]]
print(json.dumps([call.scanned for call in calls]))`;
    const words = ['-B', '-c', script, ...lines.map(([, file]) => file!)];
    const output = execFileSync(pythonPath!, words, { cwd: join(packageRoot, 'python') });
    expect(JSON.parse(output.toString())).toEqual([
      expect.objectContaining({ ...JSON.parse(scanned.result), version: scanned.version }),
      null,
      null,
      null,
    ]);
  });

  test('agrees on altered copies of the released proofs', async () => {
    const copies = proofs().flatMap(({ name, bytes }) => [
      ...damaged([name, bytes], 12),
      ...mutated([name, bytes], 7),
    ]);
    expect(await compare(withTrust(copies))).toEqual(expect.arrayContaining([2, 4, 5]));
  });

  test('cannot tell for any other released file, and says what it checked', () => {
    const others = released.filter(({ kind }) => !supported.includes(kind));
    expect(others.length).toBeGreaterThanOrEqual(45);
    const results = inPython(
      others.map(({ name }) => ['verify', join(directory, name), '--trust', 'dev']),
    );
    for (const [at, { name, kind }] of others.entries()) {
      const says = kind === 'receipt' ? /signatures and lanes .* are valid/ : /nothing was checked/;
      expect(results[at], name).toMatchObject({ exitCode: 5, text: expect.stringMatching(says) });
    }
  });

  test('agrees on valid and forged proofs of both table formats', async () => {
    const scenes = [rows, trieScene(), parts, statementScene('quorum')];
    const lines = (cases: readonly Named[]) =>
      withTrust(cases.filter(([, bytes]) => fileKindOf(bytes) !== 'table-history'));
    const honest = lines(scenes.flatMap((scene) => Object.entries(scene.honest)));
    expect(new Set(await compare(honest))).toEqual(new Set([0, 8]));
    const forged = lines(scenes.flatMap((scene): readonly Named[] => scene.forged));
    expect(new Set(await compare(forged))).toEqual(new Set([4, 5]));
  });

  test('agrees on a proof of rows whose parts have different changes of validators', async () => {
    const { world: tables, table, rowsProof } = rows;
    const head = tables.head(table);
    const afterNewKey = (newKey: number): Uint8Array => {
      const world = devWorld(4, 2, changingGenesis(devWorld(4, 2)));
      order(world, acts(world, 1, rekey(world, 1, newKey)));
      nextEpoch(world, 4_000);
      nextEpoch(world, 4_000);
      const key = tableKeys.head(tableAddress(world.rules.network, head.owner, head.name));
      const map = mapUpdate(world.tip.map, [{ key, value: tableHeadCodec.encode(head) }]);
      return stateProofCodec.encode(proofOf(world, key, { map }));
    };
    const state = afterNewKey(8);
    const files = [state, afterNewKey(20)].map(
      (later): Named => ['rows', rowsProof({ state, later, tableVersion: head.version }, head)],
    );
    expect(await compare(withTrust(files))).toEqual([0, 4]);
  });

  test('agrees with a renewed trust file, and warns of validators that changed', async () => {
    const { renewed, honest, forged } = renewalScene();
    const { earlyProof, middleProof, lateProof } = honest;
    const files = Object.entries({ earlyProof, middleProof, lateProof, ...forged });
    const lines = withTrust(files, saved(formatTrust(renewed)));
    expect(await compare(lines)).toEqual([0, 0, 0, 4, 4, 4, 4]);
    const warns = inPython(lines.slice(0, 3)).map(({ text }) => text.includes('joined or left'));
    expect(warns).toEqual([true, false, true]);
    const recent = saved(formatTrust({ ...renewed, policy: { ...devPolicy, recent: true } }));
    expect(await compare(withTrust(files.slice(0, 3), recent))).toEqual([5, 5, 5]);
  });

  test('agrees on policies, and on the spellings and faults of a trust file', async () => {
    const text = readFileSync(trustFile, 'utf8');
    const known = JSON.parse(text);
    const changed = (changes: object): string => JSON.stringify({ ...known, ...changes });
    const policy = (changes: object): string => changed({ policy: { ...devPolicy, ...changes } });
    const utf16 = Buffer.from(`\ufeff${text}`, 'utf16le');
    const expected = {
      0: [
        `\ufeff${text.replaceAll('\n', '\r\n')}`,
        utf16,
        Buffer.from(utf16).swap16(),
        text.replace('"height": 0', '"height": 0.0'),
        changed({ network: `0x${known.network.toUpperCase()}` }),
        policy({ loss: ' 1e-9 ', adversary: '1/5', recent: false }),
        policy({ rules: [5] }).replace('[5]', '[5.0]'),
      ],
      2: [
        ...['', 'null', '[]', '['.repeat(200_000), text.slice(0, -9), text.padEnd(2 ** 22 + 1)],
        ...[1, false, '0', null].map((height) => changed({ height })),
        ...['2', '-1', '1e-\u0669', 0.1, null].map((loss) => policy({ loss })),
        ...[{ tiers: [['exact']] }, { adversary: [] }, { rules: [true] }, { recent: 1 }].map(
          policy,
        ),
        ...[{ seats: [] }, { renewed: null }, { names: [1] }, { '\u001b[2J': 1 }].map(changed),
      ],
      5: [
        changed({ network: known.headerHash }),
        policy({ recent: true }),
        changed({ seats: known.seats.toReversed() }),
        ...[{ loss: '9e-10' }, { adversary: 'max' }, { tiers: [] }, { rules: [4] }].map(policy),
      ],
    };
    for (const [code, texts] of Object.entries(expected)) {
      const lines = texts.flatMap((one) =>
        [statement, join(directory, 'release-0.5/id.receipt')].map((file) => [
          'verify',
          file,
          '--trust',
          saved(one),
        ]),
      );
      expect(await compare(lines)).toEqual(lines.map(() => Number(code)));
    }
  });

  test('agrees on bad usage and unreadable files', async () => {
    const missing = join(directory, 'missing \u001b[2J\u202e');
    const badFiles = [missing, directory, join(statement, 'x'), trustFile, saved(''), ''];
    const tooLong = join(directory, 'x'.repeat(300));
    const lines = [
      [],
      ['--trust', 'dev'],
      [statement, '--trust'],
      [statement, '--tru', 'dev'],
      [statement, missing, '--trust', 'dev'],
      [missing, '--trust', statement],
      [trustFile, '--trust', missing],
      [join(directory, 'release-0.2-second/pages.receipt.table'), '--trust', 'dev'],
      ...[...badFiles, tooLong].map((file) => [file, '--trust', 'dev']),
      ...[...badFiles, tooLong].map((file) => [statement, '--trust', file]),
    ];
    const codes = await compare(lines.map((words) => ['verify', ...words]));
    expect(new Set(codes)).toEqual(new Set([0, 2, 3]));
  });

  test('gives the proved rows, ranges, orders and outcomes', () => {
    const { earlier, absent } = rows.honest;
    const { first, applied, refused, failed } = parts.honest;
    const files = Object.entries({ earlier, absent, first, applied, refused, failed });
    const results = inPython([...withTrust(files), ['verify', statement, '--trust', trustFile]]);
    const table = { address: hex(parts.table) };
    const ordered = { table, is_order: true, writer: hex(parts.world.address(1)), version: 0 };
    const nobody = { key: 'nobody', text: null };
    expect(results.map(({ report }) => report?.proved)).toMatchObject([
      { version: 1, rows: [{ key: 'a', text: '{"cents":70}' }, nobody] },
      { table: { address: hex(rows.table) }, version: 2, rows: [nobody] },
      { table, prefix: 'ama/', limit: 1, has_more: true, rows: [{ key: 'ama/1' }] },
      { order: { ...ordered, failure: null }, line: 3, message: { grade: 2 }, cause: null },
      { line: 2, key: 'ama/1', reply: null, cause: 'refused', refusal: expect.any(String) },
      { ...ordered, outcomes: null, failure: { code: expect.stringMatching(/^TABLE_/) } },
      { table: { name: 'bank' }, version: 3, rows: [{ key: 'acct-2', text: '{"cents":2525}' }] },
    ]);
    expect(results[2]!.report!.warnings).toContainEqual(expect.stringContaining('not cover all'));
  });

  test('agrees on the outcomes of signed requests, and on lines that repeat a name', async () => {
    const { send } = refusalScene();
    const { outcome, receipt, transition } = send(requestCases.map(([message]) => message));
    const results = inPython(
      withTrust([
        ...requestCases.map((_, at): Named => ['outcome', outcome(at + 1)]),
        ...Object.entries({ receipt, transition }),
      ]),
    );
    for (const { text } of results.slice(-2))
      expect(text).toContain('cannot show the outcome of a signed request');
    for (const [at, [, request]] of requestCases.entries()) {
      const { text, report } = results[at]!;
      expect(report!.proved).toMatchObject({ request });
      expect(text.startsWith('PROVED: the signed request')).toBe(
        request !== null && request.status !== 'done',
      );
      expect(text.includes('count it twice')).toBe(request?.status === 'done' && request.repeated);
    }
    const hidden = [
      '['.repeat(20_000) + ']'.repeat(20_000),
      '1e999',
      '"\\ud800"',
      '9'.repeat(5_000),
    ];
    const lines = utf8(hidden.map((value) => `["k",{"a":${value},"a":5}]\n`).join(''));
    const repeating = send([], { lines });
    const files = hidden.map((_, at): Named => ['outcome', repeating.outcome(at + 1)]);
    expect(await compare(withTrust(files))).toEqual([0, 0, 0, 0]);
  });

  test('escapes the keys and values that it prints', async () => {
    const { world, table, rowsProof, recordState } = tableScene();
    const text = '\u001b[2J\u009b\u202e\nVERIFIED';
    world.apply(table, [[text, text]], { isEdit: true });
    const pieces = { state: recordState(3), later: null, tableVersion: 3, keys: [text] };
    const trust = saved(formatTrust(checkpointOf(world.genesis, devPolicy)));
    const lines = withTrust([['row', rowsProof(pieces, world.head(table))]], trust);
    expect(await compare(lines)).toEqual([0]);
    expect(inPython(lines)[0]!.text).toContain(String.raw`"\u001b[2J\x9b\u202e\nVERIFIED"`);
  });
});
