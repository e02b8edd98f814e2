// Goal: the prefix of a gossip message allows the message to be announced again without flooding peers.
// Method: property tests of the pure parts; the rule "once per hold period" is compared with a model.
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  messageId,
  messageKey,
  repeatWindow,
  unwrapMessage,
  wrapMessage,
} from '../../../../node/validator/network/gossip/gossip.ts';
import {
  repeatCountMax,
  repeatHoldMs,
  repeatMs,
} from '../../../../node/validator/network/limits.ts';
import { networkNames, topics } from '../../../../node/validator/network/names.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { gossipBytesMax } from '../../../../protocol/params.ts';

const networkId = sha256(utf8('a network of tests'));
const names = networkNames(networkId);

describe('a gossip message', () => {
  const payload = fc.uint8Array({ minLength: 1, maxLength: 300 });
  const time = fc.nat(2 ** 31);

  test('consists of a tick and the payload, and unwraps to the payload', () => {
    fc.assert(
      fc.property(time, payload, (nowMs, bytes) => {
        const message = wrapMessage(nowMs, bytes);
        expect(message.length).toBe(bytes.length + 8);
        expect(unwrapMessage(message)).toEqual(bytes);
      }),
    );
    expect(unwrapMessage(new Uint8Array(8))).toBeNull();
    expect(unwrapMessage(new Uint8Array(8 + gossipBytesMax))).toHaveLength(gossipBytesMax);
    expect(unwrapMessage(new Uint8Array(9 + gossipBytesMax))).toBeNull();
  });

  test('has an id that depends on exactly its topic, payload and tick', () => {
    fc.assert(
      fc.property(time, payload, fc.constantFrom(...topics), (nowMs, bytes, word) => {
        const topic = names.topic(word);
        const start = nowMs - (nowMs % repeatMs);
        const id = messageId(topic, wrapMessage(start, bytes));
        expect(messageId(topic, wrapMessage(start + repeatMs - 1, bytes))).toEqual(id);
        expect(messageId(topic, wrapMessage(start + repeatMs, bytes))).not.toEqual(id);
        for (const other of topics)
          if (other !== word)
            expect(messageId(names.topic(other), wrapMessage(start, bytes))).not.toEqual(id);
        const changed = bytes.slice();
        changed[0]! ^= 1;
        expect(messageId(topic, wrapMessage(start, changed))).not.toEqual(id);
      }),
    );
  });

  test('is forwarded once per hold period however often it arrives, using bounded memory', () => {
    const arrivals = fc.array(fc.record({ which: fc.nat(3), wait: fc.nat(repeatHoldMs) }));
    fc.assert(
      fc.property(arrivals, (all) => {
        const window = repeatWindow();
        const last = new Map<number, number>();
        let nowMs = 0;
        for (const { which, wait } of all) {
          nowMs += wait;
          const isRepeat = window.isRepeat(messageKey('t', Uint8Array.of(which)), nowMs);
          expect(isRepeat).toBe(nowMs < (last.get(which) ?? -Infinity) + repeatHoldMs);
          if (!isRepeat) last.set(which, nowMs);
        }
      }),
    );
    const window = repeatWindow();
    expect(window.isRepeat(messageKey('t', utf8('first')), 0)).toBe(false);
    expect(window.isRepeat(messageKey('u', utf8('first')), 0), 'another topic').toBe(false);
    const bytes = new Uint8Array(4);
    for (let i = 0; i < repeatCountMax; i++) {
      new DataView(bytes.buffer).setUint32(0, i);
      window.isRepeat(messageKey('t', bytes), 1);
    }
    expect(window.isRepeat(messageKey('t', utf8('first')), 1), 'the oldest is forgotten').toBe(
      false,
    );
  });
});

test('topic and protocol names differ between networks', () => {
  const other = networkNames(sha256(utf8('another network')));
  for (const topic of topics) {
    expect(names.topic(topic)).toBe(`/anwansi/1/${hex(networkId).slice(0, 16)}/${topic}`);
    expect(names.topicOf(names.topic(topic))).toBe(topic);
    expect(names.topicOf(other.topic(topic))).toBeNull();
  }
  expect(names.protocol('sync')).not.toBe(other.protocol('sync'));
  expect(names.protocol('sync')).not.toBe(names.protocol('blob'));
});
