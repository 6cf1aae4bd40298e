/**
 * A reference model of a database's events, derived from the requests and their replies.
 *
 * An event is stored, not stored, or "unknown". It is unknown if its publish, its cancellation or
 * its topic's deletion failed or got no reply, until get() resolves it after the next restart. For
 * each group, an event is in one of these states:
 *
 *   owed     must be delivered (again) until it is settled or dead
 *   free     may be delivered, because an acknowledgement got no reply or the group moved
 *   moving   the group is being moved by a seek
 *   settled  must not be delivered any more
 *
 * The number of failed attempts is at least the number of confirmed nacks and at most the number of
 * deliveries. Dead letters must be consistent with both bounds.
 */
import assert from "node:assert/strict";
import type { DeadLetter, StoredEvent } from "../../src/engine/events/events-api.ts";

export type DeliveryExpectation = "owed" | "free" | "moving" | "settled";

export interface GroupProgress {
  outcome: DeliveryExpectation;
  /** The number of deliveries, and the number that are known to have failed. */
  deliveries: number;
  failures: number;
  /** Whether the event may have become a dead letter before the group was moved. */
  mayBeDead: boolean;
  /** The ids of the event's valid deliveries. A seek invalidates all of them. */
  readonly handed: Set<string>;
  /**
   * Whether an acknowledgement or a seek failed. It may have been stored anyway, which only shows
   * after the next start. Until then the group behaves as before.
   */
  isUnsure: boolean;
  /** The number of acknowledgements in flight, any of which may have settled the event. */
  underway: number;
}

interface EventPosition {
  readonly partition: number;
  readonly offset: number;
}

export interface EventState {
  readonly topic: string;
  readonly id: string;
  /** A unique payload that distinguishes successive events with the same id. */
  readonly payload: string;
  /** The schedule times that the event may have. */
  at: number[];
  stored: boolean | "unknown";
  /** Whether an operation on the event is in progress. */
  busy: boolean;
  place: EventPosition | undefined;
  /** Whether the event was rescheduled after firing, which changes its position and due time. */
  wasMoved: boolean;
  /** The highest wall-clock time seen since `at` was set. */
  wallMax: number;
  readonly progress: Map<string, GroupProgress>;
}

/** A seek of a group. */
export interface GroupSeek {
  readonly topic: string;
  readonly group: string;
}

export interface ModelOptions {
  readonly maxAttempts: number;
}

export class NodeModel {
  readonly #maxAttempts: number;
  /** All events ever published, by payload. `#newest` has the latest one per topic and id. */
  readonly #events = new Map<string, EventState>();
  readonly #newest = new Map<string, EventState>();
  readonly counts = { delivered: 0, acked: 0, dead: 0, duplicates: 0 };
  /** The latest time that each group was moved to, keyed by "topic/group". */
  readonly #dueMin = new Map<string, number>();
  /** The most recently requested seek of each group, keyed by "topic/group". */
  readonly #lastMove = new Map<string, GroupSeek>();
  #versions = 0;

  constructor({ maxAttempts }: ModelOptions) {
    this.#maxAttempts = maxAttempts;
  }

  events(): Iterable<EventState> {
    return this.#newest.values();
  }

  newest(topic: string, id: string): EventState | undefined {
    return this.#newest.get(`${topic}/${id}`);
  }

  /** Registers an event that is about to be published. */
  begin(event: { readonly topic: string; readonly id: string; at: number }): EventState {
    const { topic, id, at } = event;
    const before = this.newest(topic, id);
    assert.ok(before === undefined || before.stored === false, "one event per id");
    const payload = `${topic}/${id}#${this.#versions++}`;
    const state: EventState = {
      topic,
      id,
      payload,
      at: [at],
      stored: "unknown",
      busy: true,
      place: undefined,
      wasMoved: false,
      wallMax: 0,
      progress: new Map(),
    };
    this.#events.set(payload, state);
    this.#newest.set(`${topic}/${id}`, state);
    return state;
  }

  /** Records a wall-clock reading. Call it whenever the clock may have reached a new maximum. */
  sawWall(now: number): void {
    for (const event of this.#newest.values()) event.wallMax = Math.max(event.wallMax, now);
  }

  /** Whether the event is stored and cannot have fired. */
  isPending(event: EventState, now: number): boolean {
    const due = Math.min(...event.at);
    return event.stored === true && Math.max(event.wallMax, now) < due;
  }

  delivered(
    group: string,
    found: { readonly deliveryId: string; readonly attempt: number; readonly event: StoredEvent },
    now: number,
  ): void {
    const { deliveryId, attempt, event } = found;
    const state = this.#identify(event);
    const name = `${state.payload} in ${group}`;
    assert.ok(state.stored !== false, `${name}: delivered, but not stored`);
    const due = Math.min(...state.at);
    assert.ok(Math.max(now, state.wallMax) >= due, `${name}: ${due - now} ms early`);
    const progress = this.progress(state, group);
    const { outcome, failures, deliveries } = progress;
    assert.ok(outcome !== "settled", `${name}: delivered after it was acknowledged`);
    assert.ok(failures < this.#maxAttempts, `${name}: delivered after ${failures} failures`);
    assert.ok(attempt > failures, `${name}: attempt ${attempt} after ${failures} failures`);
    assert.ok(attempt <= deliveries + 1, `${name}: attempt ${attempt}, ${deliveries} deliveries`);
    // A seek that is not durable yet can be lost, so deliveries caused by it prove nothing.
    if (outcome !== "moving") progress.outcome = progress.isUnsure ? "free" : "owed";
    progress.deliveries++;
    progress.handed.add(deliveryId);
    this.counts.delivered++;
  }

  progress(event: EventState, group: string): GroupProgress {
    let progress = event.progress.get(group);
    if (progress === undefined) {
      // A group that was moved to a time may skip events due before it, even newly published ones.
      const isBefore = Math.min(...event.at) < (this.#dueMin.get(`${event.topic}/${group}`) ?? 0);
      progress = {
        outcome: isBefore ? "free" : "owed",
        deliveries: 0,
        failures: 0,
        mayBeDead: false,
        handed: new Set(),
        isUnsure: false,
        underway: 0,
      };
      event.progress.set(group, progress);
    }
    return progress;
  }

  /** Records a new due time, which may lie before the time that a group was moved to. */
  rescheduled(event: EventState, at: number): void {
    event.at = [at];
    for (const [group, progress] of event.progress) {
      const dueMin = this.#dueMin.get(`${event.topic}/${group}`) ?? 0;
      if (at < dueMin && progress.outcome === "owed") progress.outcome = "free";
    }
  }

  /**
   * Records that a fired event was rescheduled, which republishes it. Groups that have settled it
   * stay settled, and the others start over.
   */
  movedAgain(event: EventState, place?: EventPosition): void {
    event.wasMoved = true;
    event.place = place;
    for (const progress of event.progress.values()) {
      if (progress.outcome === "settled") continue;
      if (progress.deliveries >= this.#maxAttempts) {
        progress.mayBeDead = true;
        progress.outcome = "free";
      }
      progress.deliveries = 0;
      progress.failures = 0;
      progress.handed.clear();
    }
  }

  /** Resolves an event's unknown state from the result of get(). */
  probed(event: EventState, found: StoredEvent | undefined): void {
    event.stored = found !== undefined && payloadText(found) === event.payload;
    if (event.stored && found !== undefined) {
      assert.ok(event.at.includes(found.at), `${event.payload}: due ${found.at}`);
      event.at = [found.at];
      // A request without a reply may have moved the event.
      event.busy = true;
      this.#placed(event, found);
    }
    event.busy = false;
  }

  /** The state of an event that was delivered once, and may have been moved or cancelled since. */
  handed(event: StoredEvent): EventState {
    const state = this.#events.get(payloadText(event));
    assert.ok(state !== undefined);
    return state;
  }

  /** Validates an event that a listing or lookup returned, and returns its state. */
  read(event: StoredEvent): EventState {
    const state = this.#identify(event);
    assert.ok(state.stored !== false, `${state.payload}: shown, but not stored`);
    return state;
  }

  /** Validates the dead letters of a group and returns their events. */
  died(group: string, letters: readonly DeadLetter[]): Set<EventState> {
    const dead = new Set<EventState>();
    for (const letter of letters) {
      const event = this.#identify(letter, true);
      const progress = this.progress(event, group);
      const name = `${event.payload} in ${group}`;
      // An event can die twice if a seek redelivered it and it was then rescheduled.
      assert.ok(!dead.has(event) || event.wasMoved, `${name}: listed twice`);
      dead.add(event);
      assert.equal(letter.attempts, this.#maxAttempts, `${name}: attempts of a dead letter`);
      const mayBe = progress.mayBeDead || progress.deliveries >= this.#maxAttempts;
      assert.ok(mayBe, `${name}: died after ${progress.deliveries} deliveries`);
      const isSettled = progress.outcome === "settled" && !progress.mayBeDead;
      assert.ok(!isSettled, `${name}: acknowledged, and a dead letter`);
    }
    return dead;
  }

  /** Describes the events that the group should have settled or dead-lettered but has not. */
  missing(group: string, dead: ReadonlySet<EventState>): string[] {
    const missing: string[] = [];
    for (const event of this.#newest.values()) {
      if (event.stored !== true || dead.has(event)) continue;
      const { outcome, failures, deliveries } = this.progress(event, group);
      if (failures >= this.#maxAttempts) missing.push(`${event.payload}: not dead in ${group}`);
      else if (outcome === "owed") {
        missing.push(`${event.payload}: not settled in ${group}, ${deliveries} deliveries`);
      }
    }
    return missing;
  }

  /** Records the start of a seek. Until it completes, any event of the topic may be delivered. */
  moveBegun(move: GroupSeek, dueMin: number): void {
    const { topic, group } = move;
    const name = `${topic}/${group}`;
    this.#lastMove.set(name, move);
    this.#dueMin.set(name, Math.max(this.#dueMin.get(name) ?? 0, dueMin));
    for (const event of this.#of(topic)) {
      const progress = this.progress(event, group);
      progress.mayBeDead ||= progress.deliveries >= this.#maxAttempts;
      progress.outcome = "moving";
      progress.failures = 0;
      progress.handed.clear();
    }
  }

  /** Records a completed seek. `outcomeOf` returns the new state of each event in the group. */
  moved(move: GroupSeek, outcomeOf: (event: EventState) => DeliveryExpectation): void {
    const { topic, group } = move;
    // Seeks run in the order of their requests, so the last one decides the position.
    if (this.#lastMove.get(`${topic}/${group}`) !== move) return;
    for (const event of this.#of(topic)) {
      const progress = this.progress(event, group);
      if (progress.outcome === "moving") progress.outcome = outcomeOf(event);
    }
  }

  /** Records a failed seek, which may or may not have been stored. */
  moveFailed(move: GroupSeek): void {
    this.moved(move, () => "free");
    for (const event of this.#of(move.topic)) this.progress(event, move.group).isUnsure = true;
  }

  /** Marks all events of the topic as unknown until its deletion is confirmed. */
  deleteBegun(topic: string): void {
    for (const event of this.#of(topic)) {
      event.busy = true;
      event.stored = event.stored === false ? false : "unknown";
    }
  }

  deleted(topic: string): void {
    for (const event of this.#of(topic)) {
      event.busy = false;
      event.stored = false;
      event.progress.clear();
    }
  }

  /** Records the end of the process, after which pending requests never get a reply. */
  processDied(): void {
    for (const event of this.#newest.values()) {
      for (const progress of event.progress.values()) {
        if (progress.outcome === "moving") progress.outcome = "free";
        progress.isUnsure = false;
        progress.underway = 0;
      }
    }
  }

  unknown(): EventState[] {
    return Array.from(this.#newest.values()).filter(({ stored }) => stored === "unknown");
  }

  #of(topic: string): EventState[] {
    return Array.from(this.#newest.values()).filter((event) => event.topic === topic);
  }

  #identify(event: StoredEvent, isDead = false): EventState {
    const state = this.#events.get(payloadText(event));
    assert.ok(state !== undefined, `${event.topic}/${event.id}: never published`);
    assert.equal(event.topic, state.topic);
    assert.equal(event.id, state.id);
    // A dead letter stays as it was when its event moves for other groups.
    if (isDead && state.wasMoved) return state;
    assert.ok(state.at.includes(event.at), `${state.payload}: due ${event.at}, not ${state.at}`);
    this.#placed(state, event);
    return state;
  }

  #placed(state: EventState, { partition, offset }: StoredEvent): void {
    state.place ??= { partition, offset };
    const isElsewhere = partition !== state.place.partition || offset !== state.place.offset;
    if (isElsewhere && state.busy) this.movedAgain(state, { partition, offset });
    assert.deepEqual(state.place, { partition, offset }, `place of ${state.payload}`);
  }
}

function payloadText(event: StoredEvent): string {
  return Buffer.from(event.payload).toString("utf8");
}
