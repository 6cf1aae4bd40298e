/**
 * Decides which members get the events of a group when the usual limits would leave events waiting.
 *
 * Events in the queue could wait for ever when every member already holds as much as its pace
 * allows: a consumer that collects events before it acknowledges any shows no pace. So a member
 * that has been silent for a second may hold more and more, if no other member acknowledges
 * anything.
 *
 * Events in the buffer of a busy member move to an idle one. Urgent events also move to a member
 * that has handled a less urgent event from start to end while they waited.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { Delivery, Group, Member, TakenRetry, TakenSpan } from "../groups/group.ts";

/** Pause between two looks at a group. */
const LOOK_MS = 100;
const SILENCE_MS = 1000;
/** After so long it may hold twice as many again. */
const AGAIN_MS = 200;
/** An event waits no longer in the buffer of a busy member while another one is idle. */
const BUFFERED_MS = 1000;

/** See Dispatcher. */
interface HandOut {
  takeBack(member: Member, deliveries: readonly Delivery[], reason: string): void;
  requestPump(group: Group): void;
}

export class Balancer {
  readonly #clock: Clock;
  readonly #dispatcher: HandOut;
  #closed = false;

  constructor(clock: Clock, dispatcher: HandOut) {
    this.#clock = clock;
    this.#dispatcher = dispatcher;
  }

  close(): void {
    this.#closed = true;
  }

  /** Checks the group repeatedly, as long as something is in the wrong place. */
  watch(group: Group): void {
    if (group.look !== undefined) return;
    if (!hasSurplus(group) && !isUneven(group) && !mayInvertPriorities(group)) return;
    group.look = this.#clock.after(LOOK_MS, () => {
      group.look = undefined;
      if (this.#closed) return;
      if (mayInvertPriorities(group)) this.#shareUrgent(group);
      if (isUneven(group)) this.#share(group);
      else this.#handOutSurplus(group);
    });
  }

  #handOutSurplus(group: Group): void {
    const now = this.#clock.monotonic();
    const members = Array.from(group.members.values());
    // Members that answered lately will take what is left.
    if (members.some(({ heardAt }) => now < heardAt + SILENCE_MS)) return this.watch(group);
    for (const member of members) {
      if (!couldTakeMore(member)) continue;
      member.allowedAt ??= now;
      if (now < member.allowedAt + SILENCE_MS) continue;
      member.allowedAt = now - SILENCE_MS + AGAIN_MS;
      member.pace.allow(member.pace.window * 2);
      member.queueUp();
    }
    if (group.available.size > 0) this.#dispatcher.requestPump(group);
    else this.watch(group);
  }

  #share(group: Group): void {
    const old = this.#clock.monotonic() - BUFFERED_MS;
    const idle = Array.from(group.members.values()).filter((member) => member.isIdle);
    const isWanted = ({ at }: TakenSpan | TakenRetry): boolean =>
      idle.some(({ partitions }) => partitions.includes(at));
    for (const member of group.members.values()) {
      if (!canShare(member)) continue;
      const waiting = member.waiting.filter(
        ({ sentAt, spans, retries }) => sentAt <= old && [...spans, ...retries].every(isWanted),
      );
      if (waiting.length === 0) continue;
      member.pace.stalled(member.inWork);
      this.#dispatcher.takeBack(member, waiting, "Another consumer was free");
    }
    this.watch(group);
  }

  /**
   * That the other member has only started an event is not enough: an urgent event would go back
   * and forth between two slow members, and always miss the moment when a handler is free.
   */
  #shareUrgent(group: Group): void {
    const old = this.#clock.monotonic() - BUFFERED_MS;
    const members = Array.from(group.members.values());
    for (const member of members) {
      if (!canShare(member)) continue;
      const quicker = members.filter(({ doneStartedAt, takesByPriority, isPaced }) => {
        return doneStartedAt > member.doneStartedAt && takesByPriority && isPaced;
      });
      if (quicker.length === 0) continue;
      const waiting = member.waiting.filter((delivery) => {
        return delivery.sentAt <= old && quicker.some((other) => hasPassed(other, delivery));
      });
      if (waiting.length === 0) continue;
      member.pace.stalled(member.inWork);
      this.#dispatcher.takeBack(member, waiting, "Another consumer was quicker");
    }
  }
}

/** The member could have had the delivery, and has handled a less urgent one since it was sent. */
function hasPassed(member: Member, { sentAt, priority, spans, retries }: Delivery): boolean {
  if (member.doneStartedAt <= sentAt || member.donePriority >= priority) return false;
  return [...spans, ...retries].every(({ at }) => member.partitions.includes(at));
}

/** One member's buffer may hold more urgent events than another member works on. */
function mayInvertPriorities({ members, topic }: Group): boolean {
  if (members.size < 2 || topic.priorities.length === 0) return false;
  for (const member of members.values()) if (canShare(member)) return true;
  return false;
}

/** Its buffer holds something, and it supports revocations. */
function canShare({ isReturning, buffered }: Member): boolean {
  return isReturning && buffered.size > 0;
}

/** A member is idle while another one has more than it can work on. */
function isUneven({ members }: Group): boolean {
  if (members.size < 2) return false;
  let someCanShare = false;
  let someAreIdle = false;
  for (const member of members.values()) {
    someCanShare ||= canShare(member);
    someAreIdle ||= member.isIdle;
    if (someCanShare && someAreIdle) return true;
  }
  return false;
}

/** Something waits that a member could take if its pace allowed it. */
function hasSurplus(group: Group): boolean {
  for (const member of group.members.values()) if (couldTakeMore(member)) return true;
  return false;
}

function couldTakeMore(member: Member): boolean {
  const { isPaced, isStuck, isReturning, credits } = member;
  // A member with `isReturning` requests more itself.
  if (!isPaced || isStuck || isReturning || credits > 0 || member.isBusy) return false;
  return member.partitions.some((at) => at.hasWork);
}
