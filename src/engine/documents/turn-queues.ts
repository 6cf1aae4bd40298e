/**
 * Named queues in which writes take turns. A queue exists while a write has its turn.
 *
 * Turns follow the order of arrival, but pass over writes that have too little time left. In a queue
 * that is longer than the time limit, each write would otherwise begin just before its deadline, and
 * none would finish.
 */
import type { Key } from "../../base/key.ts";
import type { Clock } from "../../ports/clock.ts";

/** A write has enough time left if it has this multiple of the duration of the last turn. */
const TIME_MARGIN = 2;

export interface Turn {
  /** Resolves when the turn begins. It is undefined if the turn has begun at once. */
  readonly begun: Promise<void> | undefined;
  /** Ends the turn, or leaves the queue. Further calls do nothing. */
  readonly end: () => void;
}

interface Member {
  readonly deadline: number;
  begin?: () => void;
}

interface Queue {
  holder: Member;
  begunAt: number;
  lastTurnMs: number;
  /** In the order of arrival. The number of running requests bounds their number. */
  readonly waiters: Set<Member>;
}

export class TurnQueues {
  readonly #clock: Clock;
  readonly #queues = new Map<Key, Queue>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  has(name: Key): boolean {
    return this.#queues.has(name);
  }

  /** Returns the duration of the last turn or of the current one, whichever is longer. */
  turnMs(name: Key): number {
    const queue = this.#queues.get(name);
    if (queue === undefined) return 0;
    return Math.max(queue.lastTurnMs, this.#clock.monotonic() - queue.begunAt);
  }

  /** The caller must call `end`, also if it stops waiting. */
  join(name: Key, deadline = Number.POSITIVE_INFINITY): Turn {
    const member: Member = { deadline };
    const end = (): void => this.#leave(name, member);
    const queue = this.#queues.get(name);
    if (queue === undefined) {
      const begunAt = this.#clock.monotonic();
      this.#queues.set(name, { holder: member, begunAt, lastTurnMs: 0, waiters: new Set() });
      return { begun: undefined, end };
    }
    queue.waiters.add(member);
    return { begun: new Promise((resolve) => (member.begin = resolve)), end };
  }

  #leave(name: Key, member: Member): void {
    const queue = this.#queues.get(name);
    if (queue?.holder !== member) return void queue?.waiters.delete(member);
    const now = this.#clock.monotonic();
    // A turn that its deadline has cut short is no evidence that searches have become faster.
    const atLeastMs = now >= member.deadline ? queue.lastTurnMs : 0;
    queue.lastTurnMs = Math.max(now - queue.begunAt, atLeastMs);
    const next = nextWaiter(queue.waiters, now + TIME_MARGIN * queue.lastTurnMs);
    if (next === undefined) return void this.#queues.delete(name);
    queue.waiters.delete(next);
    queue.holder = next;
    queue.begunAt = now;
    next.begin?.();
  }
}

/** Returns the first waiter that has time until `neededUntil`, or else the one with the most time. */
function nextWaiter(waiters: Iterable<Member>, neededUntil: number): Member | undefined {
  let best: Member | undefined;
  for (const waiter of waiters) {
    if (waiter.deadline >= neededUntil) return waiter;
    if (best === undefined || waiter.deadline > best.deadline) best = waiter;
  }
  return best;
}
