/** How capabilities originate: created by their target, public, or narrowed from another capability. */
import { mark } from '../assert.ts';
import { type Hex, hex, sameBytes } from '../bytes.ts';
import { type BuiltInName, builtInAddress, builtInNames } from '../crypto/built-in-addresses.ts';
import { type Capability, capabilityCodec } from './value.ts';

const builtInAddresses = /* @__PURE__ */ builtInNames.map(builtInAddress);

export function builtInAt(address: Uint8Array): BuiltInName | null {
  return builtInNames.find((_, at) => sameBytes(builtInAddresses[at]!, address)) ?? null;
}

/** An unrestricted capability, as created by its target. */
export function madeBy(to: Uint8Array, context: string, tag: string): Capability {
  const links = [{ maker: to, tag }];
  return { to, context, use: 'many', methods: null, expiresMs: null, priority: 0, links };
}

export const publicContext = 'public';

/**
 * The capability that every account holds for every address. Machines accept it only for public
 * methods.
 */
export function publicCapability(to: Uint8Array): Capability {
  return madeBy(to, publicContext, publicContext);
}

export type Narrowing = Pick<Capability, 'methods' | 'expiresMs'> & { readonly tag: string };

/**
 * A copy that is limited by both the original and the narrowing, and that `maker` can revoke by its
 * tag.
 */
export function narrowed(
  from: Capability,
  maker: Uint8Array,
  { tag, methods, expiresMs }: Narrowing,
): Capability {
  return {
    ...from,
    methods: methods?.filter((method) => allows(from, method)) ?? from.methods,
    expiresMs:
      expiresMs === null ? from.expiresMs : Math.min(expiresMs, from.expiresMs ?? expiresMs),
    links: [...from.links, { maker, tag }],
  };
}

export function allows({ methods }: Capability, method: string): boolean {
  return methods === null || methods.includes(method);
}

/** A string that is equal for two capabilities exactly when they are equal. */
export function capabilityName(capability: Capability): Hex {
  return hex(capabilityCodec.encode(capability));
}

/** Whether an owner may create a capability from scratch. @see spec/protocol/machine.md U1 */
export function isMadeBy({ to, use, links, expiresMs }: Capability, own: Uint8Array): boolean {
  mark('U1');
  const isOwn = sameBytes(to, own) && links.every(({ maker }) => sameBytes(maker, own));
  return isOwn && (use === 'many' || (links.length === 1 && expiresMs === null));
}

/** Whether an owner may make one capability as a copy of another. @see spec/protocol/machine.md U2 */
export function isCopyOf(one: Capability, from: Capability, own: Uint8Array): boolean {
  mark('U2');
  return (
    one.use === 'many' &&
    from.use === 'many' &&
    one.context === from.context &&
    sameBytes(one.to, from.to) &&
    one.priority <= from.priority &&
    (from.expiresMs === null || (one.expiresMs !== null && one.expiresMs <= from.expiresMs)) &&
    (from.methods === null || (one.methods?.every((method) => allows(from, method)) ?? false)) &&
    one.links.length >= from.links.length &&
    one.links.every(({ maker, tag }, at) => {
      const kept = from.links[at] ?? { maker: own, tag };
      return tag === kept.tag && sameBytes(maker, kept.maker);
    })
  );
}
