/** Limits the answers that are in progress, per peer and in total, because each is held in memory. */
import { type Semaphore, semaphore } from '../../../base/async.ts';
import { answerCountMax, answerCountPerPeerMax } from '../limits.ts';

export type AnswerSlot = {
  /** Large answers to a peer take turns, so that each is complete as early as possible. */
  readonly sending: Semaphore;
  readonly release: () => void;
};

export type AnswerSlots = {
  /** Waiting streams are not read, which slows the peer down. */
  readonly take: (peer: string, signal: AbortSignal) => Promise<AnswerSlot>;
  /** Whether a request waits because other peers hold all slots. */
  readonly isContested: () => boolean;
};

export function answerSlots(countMax = answerCountMax): AnswerSlots {
  const all = semaphore(countMax);
  const peers = new Map<string, { readonly slots: Semaphore; readonly sending: Semaphore }>();
  const take: AnswerSlots['take'] = async (peer, signal) => {
    const own = peers.get(peer) ?? {
      slots: semaphore(answerCountPerPeerMax),
      sending: semaphore(1),
    };
    peers.set(peer, own);
    const held: (() => void)[] = [];
    const release = (): void => {
      for (const give of held.splice(0)) give();
      if (own.slots.count() === 0) peers.delete(peer);
    };
    try {
      held.push(await own.slots.take(signal));
      held.push(await all.take(signal));
      return { sending: own.sending, release };
    } catch (error) {
      release();
      throw error;
    }
  };
  return { take, isContested: () => all.count() > countMax };
}
