/**
 * Enforces a group's concurrency and rate limits, both for the whole group and for each key.
 *
 * An event whose key is at its limit is parked (park.ts), so that later events need not wait.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyText } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { AlarmTarget } from "../timing/alarm.ts";
import { primaryIdHash, secondaryIdHash } from "../messages/event-list.ts";
import {
  ConcurrencyAndRateLimiter,
  isRateLimitUsagePersisted,
} from "./concurrency-and-rate-limiter.ts";
import { effectivePerKeyLimits } from "./group-limits.ts";
import type { GroupLimits } from "./group-limits.ts";
import type { ClockReading } from "./rate-window.ts";
import { StoredKeyUsage } from "./stored-key-usage.ts";
import { SteppedRowReader } from "../topics/stepped-row-reader.ts";
import { readEventTag } from "../messages/read-event-tag.ts";
import type { EventTags, LocatedEventBytes } from "../messages/stored-event.ts";
import {
  GROUP_RATE_KEY,
  isWakeUpEvent,
  RESERVED_KEY_PREFIX,
  WAKE_UP_KEY_PREFIX,
} from "./wake-ups.ts";

/** The minimum number of per-key limiters at which the idle ones are discarded. */
const SWEEP_GATES_MIN = 1024;
/** Each new limiter checks this many others. A pass over all at once could delete a million rows. */
const SWEPT_GATES_PER_KEY = 4;
/**
 * The length above which an event's key (a tag value) is shortened, because it becomes part of row
 * keys.
 */
const KEY_CHARACTERS_MAX = 100;

export interface LimiterHooks {
  time(): ClockReading;
  /** Calls `sleeper.wake()` at the monotonic time `at`. */
  wakeAt(sleeper: AlarmTarget, at: number): void;
  /**
   * Returns whether events with this key were set aside (parked) because the key was at its limit.
   */
  isParked(key: string): boolean;
  /** Called when the limits may allow a delivery again. */
  onOpen(): void;
  /**
   * Called in an ordered group when an event with this key may be able to start again. Other groups
   * add the key to the limiter's `ready` set.
   */
  onKeyOpen?(key: string): void;
  /** Returns the wall-clock time before which no event of the key may start, if there is one. */
  postponedUntil?(key: string): number | undefined;
  /** Returns whether the topic has workflow runs. See wake-ups.ts. */
  hasWakeUps?(): boolean;
}

export class GroupDeliveryLimiter {
  /**
   * The keys that have events set aside (parked) and may be below their limits again.
   * `DeliveryPump` consumes this set.
   */
  readonly ready = new Set<string>();
  readonly #hooks: LimiterHooks;
  readonly #groupLimiter: ConcurrencyAndRateLimiter;
  #limits: GroupLimits;
  #tag: Buffer | undefined;
  #keyLimiters = new Map<string, ConcurrencyAndRateLimiter>();
  #keyLimitersMax = SWEEP_GATES_MIN;
  /** The limiters that the current search for idle ones has yet to check. */
  #unswept: Iterator<[string, ConcurrencyAndRateLimiter]> | undefined;
  /**
   * The event keys whose rate limit rows store() must write, or delete if the key's limiter was
   * discarded as idle.
   */
  readonly #unstored = new Set<string>();
  /**
   * The monotonic time before which no event starts after a restart. The usage of rate limits with
   * short periods is not stored, so the previous process may have used them up.
   */
  #closedUntil = Number.NEGATIVE_INFINITY;

  constructor(limits: GroupLimits, hooks: LimiterHooks) {
    this.#limits = limits;
    this.#hooks = hooks;
    this.#groupLimiter = new ConcurrencyAndRateLimiter(limits, () => hooks.onOpen());
    this.#tag = tagBytes(limits);
  }

  get limits(): GroupLimits {
    return this.#limits;
  }

  /** Whether the rate limit usage must be stored before handlers get their events. */
  get storesStarts(): boolean {
    return (
      isRateLimitUsagePersisted(this.#limits.rate) ||
      isRateLimitUsagePersisted(this.#limits.perKey?.rate)
    );
  }

  /** Whether events must be taken one by one, because parkingKeyOf() may park each of them. */
  get mayPark(): boolean {
    return this.#tag !== undefined || this.#wakeUpsOvertake;
  }

  get #exemptsWakeUps(): boolean {
    const { rate, perKey } = this.#limits;
    return (rate ?? perKey?.rate) !== undefined && this.#hooks.hasWakeUps?.() === true;
  }

  get #wakeUpsOvertake(): boolean {
    return this.#exemptsWakeUps && this.#limits.perKey?.ordered !== true;
  }

  /**
   * Changes the limits. Recently started events still count, so setting the same rate limit again
   * does not reset it.
   */
  change(limits: GroupLimits): void {
    const { now } = this.#hooks.time();
    if (limits.perKey?.tag !== this.#limits.perKey?.tag) this.#keyLimiters.clear();
    if (
      isRateLimitUsagePersisted(limits.perKey?.rate) &&
      !isRateLimitUsagePersisted(this.#limits.perKey?.rate)
    ) {
      for (const key of this.#keyLimiters.keys()) this.#unstored.add(key);
    }
    this.#limits = limits;
    this.#tag = tagBytes(limits);
    this.#groupLimiter.change(limits, now);
    const perKey = effectivePerKeyLimits(limits);
    for (const gate of this.#keyLimiters.values()) gate.change(perKey, now);
  }

  /** Returns the event's key for the per-key limits, or undefined if it has none. */
  keyOf(event: Uint8Array): string | undefined {
    return this.#tag === undefined ? undefined : keyOfValue(readEventTag(event, this.#tag));
  }

  /** Works like keyOf() for an event of which only the tags are left. */
  keyOfTags(tags: EventTags): string | undefined {
    const name = this.#limits.perKey?.tag;
    return name !== undefined && Object.hasOwn(tags, name) ? keyOfValue(tags[name]) : undefined;
  }

  /** Returns the key under which the event must be parked, or undefined if it may start now. */
  parkingKeyOf(event: Uint8Array): string | undefined {
    const key = this.keyOf(event);
    if (this.#wakeUpsOvertake && isWakeUpEvent(event)) {
      return key === undefined || this.admitsWakeUp(key) ? undefined : WAKE_UP_KEY_PREFIX + key;
    }
    if (this.admitsOnlyWakeUps()) return GROUP_RATE_KEY;
    return this.admits(key) ? undefined : key;
  }

  /** Returns whether the group's rate is used up. If so, onOpen() is called later. */
  admitsOnlyWakeUps(): boolean {
    return this.#wakeUpsOvertake && this.#capacityForStarts() <= 0;
  }

  /** Like admits(), but ignores the key's rate. */
  admitsWakeUp(key: string): boolean {
    if (this.#tag === undefined) return true;
    return !this.#isPostponed(key) && this.#limiterOfKey(key).freeSlots > 0;
  }

  /** Returns how many events the group may start now. If none may, onOpen() is called later. */
  capacity(): number {
    return this.#wakeUpsOvertake ? this.#groupLimiter.freeSlots : this.#capacityForStarts();
  }

  #capacityForStarts(): number {
    if (this.#hooks.time().now >= this.#closedUntil) return this.#capacityOf(this.#groupLimiter);
    this.#hooks.wakeAt(this.#groupLimiter, this.#closedUntil);
    return 0;
  }

  /**
   * Returns the wall-clock time of the next allowed start, or undefined if the rate allows one now.
   */
  nextStartAt(): number | undefined {
    const { now, wall } = this.#hooks.time();
    const opensAt = Math.max(this.#closedUntil, this.#groupLimiter.rateOpensAt(now));
    return opensAt > now ? Math.ceil(wall + opensAt - now) : undefined;
  }

  /**
   * Returns whether an event with this key may start now. If not, the key is added to `ready`
   * later.
   */
  admits(key: string | undefined): boolean {
    if (key === undefined || this.#tag === undefined) return true;
    if (!this.#isPostponed(key) && this.#capacityOf(this.#limiterOfKey(key)) > 0) return true;
    this.ready.delete(key);
    return false;
  }

  /** Counts the start of an event with this key. */
  begin(key: string | undefined, event?: LocatedEventBytes): void {
    if (this.#isExempt(event)) {
      this.adoptKey(key);
      return;
    }
    const { now } = this.#hooks.time();
    this.#groupLimiter.begin(now);
    if (key === undefined) return;
    this.#limiterOfKey(key).begin(now);
    this.#changed(key);
  }

  /** Stops counting a recent event toward the rate limits, because it never reached a consumer. */
  refund(key: string | undefined, event?: LocatedEventBytes): void {
    if (this.#isExempt(event)) return;
    this.#groupLimiter.refund();
    if (key === undefined) return;
    this.#limiterOfKey(key).refund();
    this.#changed(key);
    this.recheckKey(key);
  }

  /** Resets the counts of running events, so that adoptKey() can count them again. */
  resetRunningCounts(): void {
    this.#groupLimiter.inProgress = 0;
    for (const gate of this.#keyLimiters.values()) gate.inProgress = 0;
  }

  /** Counts an already delivered event toward the concurrency limits, but not the rate limits. */
  adoptKey(key: string | undefined): void {
    this.#groupLimiter.inProgress++;
    if (key !== undefined) this.#limiterOfKey(key).inProgress++;
  }

  end(key: string | undefined): void {
    this.#groupLimiter.end();
    if (key !== undefined) this.#limiterOfKey(key).end();
  }

  /**
   * Triggers another try to deliver the events that were set aside (parked) for this key, after
   * they or the key's capacity changed.
   */
  recheckKey(key: string): void {
    if (this.#limits.perKey?.ordered === true) {
      this.#hooks.onKeyOpen?.(key);
      return;
    }
    if (!this.#hooks.isParked(key)) {
      this.ready.delete(key);
      return;
    }
    this.ready.add(key);
    this.#hooks.onOpen();
  }

  /** Stores the rate limit usage of the whole group, and of each key whose usage changed. */
  store(tx: Transaction, prefix: Key): void {
    const time = this.#hooks.time();
    this.#groupLimiter.store(tx, prefix, time);
    for (const key of this.#unstored) {
      const gate = this.#keyLimiters.get(key);
      const row = prefix + encodeKeyText(key);
      if (gate === undefined) tx.delete(row);
      else gate.store(tx, row, time);
    }
    if (this.#unstored.size > 0) tx.onApplied(() => this.#unstored.clear());
  }

  /**
   * Loads the rate limit usage that store() wrote, and returns the keys of the rows that have
   * expired.
   */
  restore(view: ReadView, prefix: Key, preloaded?: StoredKeyUsage): Key[] {
    const time = this.#hooks.time();
    const stale: Key[] = [];
    for (const rate of [this.#limits.rate, this.#limits.perKey?.rate]) {
      if (rate === undefined || isRateLimitUsagePersisted(rate)) continue;
      this.#closedUntil = Math.max(this.#closedUntil, time.now + rate.perMs);
    }
    const whole = view.get(prefix);
    if (whole !== undefined) {
      this.#groupLimiter.restore(whole, time);
      if (this.#groupLimiter.isIdle(time.now)) stale.push(prefix);
    }
    const usage = preloaded ?? new StoredKeyUsage();
    if (preloaded === undefined) {
      const source = {
        prefix,
        limits: this.#limits,
        time,
        onExpired: (row: Key) => stale.push(row),
      };
      finishSteps(usage.load(new SteppedRowReader(() => view), source));
    }
    this.#takeOver(usage);
    return stale;
  }

  /** The limiters that exist already count only the running events of restored leases. */
  #takeOver(usage: StoredKeyUsage): void {
    for (const [key, gate] of this.#keyLimiters) {
      const stored = usage.limiters.get(key);
      if (stored === undefined) usage.limiters.set(key, gate);
      else stored.inProgress = gate.inProgress;
    }
    usage.onOpen = (key) => this.recheckKey(key);
    this.#keyLimiters = usage.limiters;
    this.#unswept = undefined;
  }

  #isExempt(event: LocatedEventBytes | undefined): boolean {
    return this.#exemptsWakeUps && event !== undefined && isWakeUpEvent(event.bytes);
  }

  #isPostponed(key: string): boolean {
    const until = this.#hooks.postponedUntil?.(key);
    if (until === undefined) return false;
    const { now, wall } = this.#hooks.time();
    if (until <= wall) return false;
    this.#hooks.wakeAt(this.#limiterOfKey(key), now + until - wall);
    return true;
  }

  #capacityOf(gate: ConcurrencyAndRateLimiter): number {
    const { now } = this.#hooks.time();
    const available = gate.capacity(now);
    const opensAt = available > 0 ? Number.POSITIVE_INFINITY : gate.opensAt(now);
    if (opensAt < Number.POSITIVE_INFINITY) this.#hooks.wakeAt(gate, opensAt);
    return available;
  }

  #limiterOfKey(key: string): ConcurrencyAndRateLimiter {
    let gate = this.#keyLimiters.get(key);
    if (gate !== undefined) return gate;
    if (this.#keyLimiters.size >= this.#keyLimitersMax)
      this.#unswept ??= this.#keyLimiters.entries();
    if (this.#unswept !== undefined) this.#sweep(this.#unswept);
    gate = new ConcurrencyAndRateLimiter(effectivePerKeyLimits(this.#limits), () =>
      this.recheckKey(key),
    );
    this.#keyLimiters.set(key, gate);
    return gate;
  }

  #changed(key: string): void {
    if (isRateLimitUsagePersisted(this.#limits.perKey?.rate)) this.#unstored.add(key);
  }

  #sweep(unswept: Iterator<[string, ConcurrencyAndRateLimiter]>): void {
    const { now } = this.#hooks.time();
    for (let count = 0; count < SWEPT_GATES_PER_KEY; count++) {
      const next = unswept.next();
      if (next.done === true) {
        this.#unswept = undefined;
        this.#keyLimitersMax = Math.max(SWEEP_GATES_MIN, 2 * this.#keyLimiters.size);
        return;
      }
      const [key, gate] = next.value;
      if (!gate.isIdle(now)) continue;
      this.#keyLimiters.delete(key);
      this.#changed(key);
    }
  }
}

function tagBytes({ perKey }: GroupLimits): Buffer | undefined {
  return perKey === undefined ? undefined : Buffer.from(perKey.tag, "utf8");
}

function keyOfValue(value: string | undefined): string | undefined {
  if (value === undefined) return undefined;
  if (value.startsWith(RESERVED_KEY_PREFIX)) return shortened(` ${value}`);
  return value.length <= KEY_CHARACTERS_MAX ? value : shortened(value);
}

function shortened(value: string): string {
  const bytes = Buffer.from(value, "utf8");
  const hashes = [primaryIdHash(bytes, 0, bytes.length), secondaryIdHash(bytes, 0, bytes.length)];
  return `${value.slice(0, KEY_CHARACTERS_MAX)}…${hashes.join("")}`;
}
