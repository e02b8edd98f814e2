/** The manifest inside a program: its name, its version and its rule for cutting inputs. */
import { assert, mark } from '../assert.ts';
import { concatBytes, sameBytes, utf8 } from '../bytes.ts';
import { itemBytesMax } from '../params.ts';
import { ProgramError } from './error.ts';
import { type CustomSection, readModule } from './sections.ts';

/** Name of the custom section that holds the manifest. */
export const manifestSection = 'anwansi.abi';
/** Maximum lengths of a program's name and version, in characters. */
export const programNameMax = 64;
export const programVersionMax = 32;

/** How an input is cut into items: at line ends, at a fixed size, or not at all. */
export type CutRule =
  | { readonly kind: 'lines' }
  | { readonly kind: 'fixed'; readonly bytes: number }
  | { readonly kind: 'whole' };
const cutKinds = ['lines', 'fixed', 'whole'] as const;

/** The metadata that a program declares. */
export type Manifest = {
  readonly abi: 1;
  readonly name: string;
  readonly version: string;
  readonly cut: CutRule;
};

/** The default for a program without a manifest. */
export const defaultManifest: Manifest = {
  abi: 1,
  name: '',
  version: '',
  cut: { kind: 'lines' },
};

/** The CBOR major types in a manifest. */
const integer = 0;
const text = 3;
const array = 4;

function head(major: number, value: number): number[] {
  if (value < 24) return [(major << 5) | value];
  const width = value < 2 ** 8 ? 0 : value < 2 ** 16 ? 1 : 2;
  const bytes = Array.from({ length: 1 << width }, (_, at) => (value >>> (8 * at)) & 0xff);
  return [(major << 5) | (24 + width), ...bytes.reverse()];
}

/**
 * The dag-cbor of `[1, name, version, cut]`, encoded by hand because sandboxed processes do not
 * load the codec.
 */
function encode({ abi, name, version, cut }: Manifest): Uint8Array {
  const texts = [name, version].map(utf8).map((it) => [...head(text, it.length), ...it]);
  const fields = cut.kind === 'fixed' ? [...head(array, 1), ...head(integer, cut.bytes)] : [0x80];
  const rule = [...head(array, 2), ...head(integer, cutKinds.indexOf(cut.kind)), ...fields];
  return Uint8Array.from([...head(array, 4), ...head(integer, abi), ...texts.flat(), ...rule]);
}

/**
 * Null for bytes that do not encode a manifest. The result is encoded again and compared, so the
 * parser can be simple. It uses no package, because it also runs in the sandbox.
 */
function decode(bytes: Uint8Array): Manifest | null {
  let at = 0;
  const next = (): number => {
    const short = bytes[at++]! & 31;
    if (short < 24) return short;
    let value = 0;
    for (const end = at + (1 << (short - 24)); at < end; at++)
      value = value * 256 + (bytes[at] ?? 0);
    return value;
  };
  const nextString = (): string => {
    const length = next();
    at += length;
    return decoder.decode(bytes.subarray(at - length, at));
  };
  next();
  next();
  const name = nextString();
  const version = nextString();
  next();
  const kind = cutKinds[next()];
  const cut = next() === 1 && kind === 'fixed' ? { kind, bytes: next() } : { kind };
  if (cut.kind === undefined) return null;
  const manifest = { abi: 1, name, version, cut: cut as CutRule } as const;
  return isManifest(manifest) && sameBytes(encode(manifest), bytes) ? manifest : null;
}

/** A malformed byte decodes to a character that encodes differently, so the round-trip check fails. */
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

function isManifest({ name, version, cut }: Manifest): boolean {
  if (name.length > programNameMax || version.length > programVersionMax) return false;
  if (cut.kind !== 'fixed') return true;
  return Number.isInteger(cut.bytes) && cut.bytes >= 1 && cut.bytes <= itemBytesMax;
}

/**
 * The manifest in a program, or {@link defaultManifest}. Never throws for an admitted program.
 * @throws {@link ProgramError} for bytes that are not a module, or have an invalid manifest.
 */
export function programManifest(bytes: Uint8Array): Manifest {
  return manifestOf(bytes, readModule(bytes).customs);
}

/** Like {@link programManifest}, for a module that was already parsed. */
export function manifestOf(bytes: Uint8Array, customs: readonly CustomSection[]): Manifest {
  const [section, second] = customs.filter(({ name }) => name === manifestSection);
  if (section === undefined) return defaultManifest;
  const manifest = decode(bytes.subarray(section.start, section.end));
  if (manifest === null || second !== undefined) {
    mark('X13');
    const reason =
      second === undefined
        ? `the custom section ${manifestSection} is not a manifest; write it with the packer`
        : `two custom sections ${manifestSection}; expected one`;
    throw new ProgramError('PROGRAM_MANIFEST', (second ?? section).start, reason);
  }
  return manifest;
}

/** A program with its manifest appended. The program must not have one yet. */
export function packProgram(bytes: Uint8Array, manifest: Manifest): Uint8Array {
  const { name: own, version } = manifest;
  assert(isManifest(manifest) && `${own}${version}`.isWellFormed(), 'a manifest is within limits');
  assert(
    readModule(bytes).customs.every(({ name }) => name !== manifestSection),
    'a program is packed once',
  );
  const name = utf8(manifestSection);
  const body = concatBytes(Uint8Array.of(name.length), name, encode(manifest));
  return concatBytes(bytes, Uint8Array.of(0, (body.length & 0x7f) | 0x80, body.length >> 7), body);
}
