/**
 * Rebalances a group's events among its members when normal flow control would leave events
 * waiting.
 *
 * Queued events could wait forever if every member's window is full: a consumer that collects
 * events before it acknowledges any has no measurable speed, so its window never grows. The window
 * of a member that has been silent for a second is therefore doubled repeatedly, provided that no
 * other member acknowledges anything.
 *
 * Events in the buffer of a busy member move to an idle member. Urgent events also move to a member
 * that has started and finished a less urgent event while they waited.
 */
import type { Clock } from "../../../ports/clock.ts";
import type {
  Delivery,
  Group,
  GroupMember,
  DequeuedRetry,
  DequeuedEventRange,
} from "../groups/group.ts";
import { recallReasons } from "../groups/unanswered.ts";

/** The interval between two checks of a group. */
const CHECK_INTERVAL_MS = 100;
const SILENCE_MS = 1000;
/**
 * The interval between two doublings of the prefetch limit of a member that has stopped responding.
 */
const DOUBLING_INTERVAL_MS = 200;
/** The longest time that an event waits in a busy member's buffer while another member is idle. */
const BUFFERED_MS = 1000;

/** The methods of `Dispatcher` that the balancer uses. */
interface BalancerDispatcher {
  takeBack(member: GroupMember, deliveries: readonly Delivery[], reason: string): void;
  requestPump(group: Group): void;
}

export class DeliveryBalancer {
  readonly #clock: Clock;
  readonly #dispatcher: BalancerDispatcher;
  #closed = false;

  constructor(clock: Clock, dispatcher: BalancerDispatcher) {
    this.#clock = clock;
    this.#dispatcher = dispatcher;
  }

  close(): void {
    this.#closed = true;
  }

  /** Checks the group periodically for as long as its events may need rebalancing. */
  watch(group: Group): void {
    if (group.balanceTimer !== undefined) return;
    if (!hasSurplus(group) && !isUneven(group) && !mayInvertPriorities(group)) return;
    group.balanceTimer = this.#clock.after(CHECK_INTERVAL_MS, () => {
      group.balanceTimer = undefined;
      if (this.#closed) return;
      // Nobody else could get the events now, and taking them back would discard a sliced commit.
      if (group.topic.isHeld) return this.watch(group);
      if (mayInvertPriorities(group)) this.#shareUrgent(group);
      if (isUneven(group)) this.#share(group);
      else this.#growSilentWindows(group);
    });
  }

  #growSilentWindows(group: Group): void {
    const now = this.#clock.monotonic();
    const members = Array.from(group.members.values());
    // Raise no member's prefetch limit while some member has responded recently, because that
    // member will take the remaining events.
    if (members.some(({ respondedAt: heardAt }) => now < heardAt + SILENCE_MS))
      return this.watch(group);
    for (const member of members) {
      if (!couldTakeMore(member)) continue;
      member.allowedAt ??= now;
      if (now < member.allowedAt + SILENCE_MS) continue;
      member.allowedAt = now - SILENCE_MS + DOUBLING_INTERVAL_MS;
      member.pace.allow(member.pace.window * 2);
      member.updateAvailability();
    }
    if (group.available.size > 0) this.#dispatcher.requestPump(group);
    else this.watch(group);
  }

  #share(group: Group): void {
    const old = this.#clock.monotonic() - BUFFERED_MS;
    const idle = Array.from(group.members.values()).filter((member) => member.isIdle);
    const isWanted = ({ at }: DequeuedEventRange | DequeuedRetry): boolean =>
      idle.some(({ partitions }) => partitions.includes(at));
    for (const member of group.members.values()) {
      if (!canShare(member)) continue;
      const waiting = member.waiting.filter(
        ({ sentAt, spans, retries }) => sentAt <= old && [...spans, ...retries].every(isWanted),
      );
      if (waiting.length === 0) continue;
      member.pace.stalled(member.inProgress);
      this.#dispatcher.takeBack(member, waiting, recallReasons.otherIsFree);
    }
    this.watch(group);
  }

  /**
   * Requeues urgent events that wait in a slow member's buffer while a faster member handles less
   * urgent ones. The faster member must have finished such an event, not just started it. Otherwise
   * an urgent event would go back and forth between two slow members, and always miss the moment
   * when a handler is free.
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
      member.pace.stalled(member.inProgress);
      this.#dispatcher.takeBack(member, waiting, recallReasons.otherIsQuicker);
    }
  }
}

/**
 * Returns whether the member could have received the delivery, and has handled a less urgent
 * delivery since it was sent.
 */
function hasPassed(member: GroupMember, { sentAt, priority, spans, retries }: Delivery): boolean {
  if (member.doneStartedAt <= sentAt || member.donePriority >= priority) return false;
  return [...spans, ...retries].every(({ at }) => member.partitions.includes(at));
}

/** Returns whether one member may be buffering events more urgent than another is handling. */
function mayInvertPriorities({ members, topic }: Group): boolean {
  if (members.size < 2 || topic.priorities.length === 0) return false;
  for (const member of members.values()) if (canShare(member)) return true;
  return false;
}

/**
 * Returns whether the member has deliveries that no handler has started, and lets the server take
 * them back.
 */
function canShare({ isReturning, buffered }: GroupMember): boolean {
  return isReturning && buffered.size > 0;
}

/** Returns whether one member is idle while another has buffered deliveries that could move. */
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

/** Returns whether events are waiting that a member could take if it were allowed to hold more. */
function hasSurplus(group: Group): boolean {
  for (const member of group.members.values()) if (couldTakeMore(member)) return true;
  return false;
}

function couldTakeMore(member: GroupMember): boolean {
  const { isPaced, isStuck, isReturning, credits } = member;
  // Exclude members that can reconnect (`isReturning`), because such clients ask for a higher
  // prefetch limit themselves.
  if (!isPaced || isStuck || isReturning || credits > 0 || member.isBusy) return false;
  return member.partitions.some((at) => at.hasWork);
}
