/**
 * Replays the events that a topic had when the replay began. Each event is returned once, in the
 * order of (schedule time, partition, offset), regardless of when it was published or fired.
 *
 *   fired log ─▶ zones ─┐
 *                       ├─▶ window of spans ─▶ slice of events ─▶ next()
 *   due index ──────────┘
 *
 * Each window is built from a short-lived snapshot, and events are read by offset when they are
 * requested. So a replay that takes hours pins no snapshot, and it omits events that are cancelled
 * or removed while it runs. An event that is rescheduled to a later time is returned at that time;
 * an event that is rescheduled to an earlier time may be missed. Only one slice is read ahead of
 * the consumer.
 *
 * A paced replay returns the first event immediately. Each later event is delayed by the difference
 * of the schedule times, divided by the speed.
 */
import type { CronosError } from "../../../base/errors.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import { RecentBlocks } from "../topics/lookup.ts";
import type { LongReadRunner } from "../topics/long-reads.ts";
import type { DueOrderPosition } from "../changes/pending-merge.ts";
import { positionBeforeDueTime } from "../changes/pending-merge.ts";
import type { ReplayRange } from "./replay-range.ts";
import type { ReplayWindowContext, ReplayEventRange, ReplayWindow } from "./replay-window.ts";
import { buildNextReplayWindow, defaultReplayWindowLimits } from "./replay-window.ts";
import { FiredLogZoneMap } from "./replay-zones.ts";
import { nextSlice } from "../../../ports/scheduler.ts";

/** The maximum numbers of events and bytes that are read ahead of the consumer. */
const SLICE_EVENTS = 256;
const SLICE_BYTES = 256 * 1024;

/** A replayed event; see EncodedEvent in engine/events/encoded-events.ts. */
export interface ReplayedEvent {
  readonly bytes: Uint8Array;
  readonly partition: number;
  readonly offset: number;
  readonly createdAt: number;
}

export interface ReplayDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly reads: LongReadRunner;
  /** The replays with an outstanding next() call, which are stopped when the database closes. */
  readonly waiting: Set<EventReplayIterator>;
}

type Step = IteratorResult<ReplayedEvent, undefined>;
const done: Step = { done: true, value: undefined };
const nothing = (): void => {};

export class EventReplayIterator implements AsyncIterableIterator<ReplayedEvent> {
  readonly #source: ReplayDependencies;
  readonly #plan: ReplayWindowContext;
  /** The speed relative to real time, or 0 to replay as fast as the consumer reads. */
  readonly #speed: number;
  /** The number of events that may still be returned. */
  #left: number;
  #position: DueOrderPosition | undefined;
  #window: ReplayWindow | undefined;
  /** The range of events that is being read, and the next offset to read in it. */
  #span: ReplayEventRange | undefined;
  #nextOffset = 0;
  #slice: ReplayedEvent[] = [];
  /**
   * The schedule time of the last event read. A replay with a `speed` reads one event at a time,
   * and computes its delay from this time.
   */
  #sliceTime = 0;
  #sliceAt = 0;
  /** The number of offsets read since the replay last yielded to the event loop. */
  #sinceYield = 0;
  #start: { readonly monotonic: number; readonly time: number } | undefined;
  #isEnded = false;
  #failure: CronosError | undefined;
  #wakeUp: (() => void) | undefined;
  /** The number of outstanding next() calls, and the promise of the latest call. */
  #calls = 0;
  #last: Promise<void> = Promise.resolve();

  constructor(
    source: ReplayDependencies,
    range: ReplayRange,
    how: { readonly speed: number; readonly count: number },
  ) {
    this.#source = source;
    this.#plan = { range, zones: new FiredLogZoneMap(range), limits: defaultReplayWindowLimits };
    this.#speed = how.speed;
    this.#left = how.count;
    this.#position = positionBeforeDueTime(range.from);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<Step> {
    if (this.#calls === 0 && this.#speed === 0 && this.#sliceHasMore) {
      return Promise.resolve({ done: false, value: this.#nextEvent() });
    }
    const step = this.#calls++ === 0 ? this.#advance() : this.#last.then(() => this.#advance());
    this.#last = step.then(nothing, nothing);
    return step;
  }

  /** Ends the replay, and resolves any outstanding next() call. */
  async return(): Promise<Step> {
    this.stop();
    return done;
  }

  /**
   * Ends the replay. If `failure` is given, the outstanding or following next() rejects with it.
   */
  stop(failure?: CronosError): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#failure = failure;
    this.#window = this.#span = undefined;
    this.#slice = [];
    this.#wakeUp?.();
  }

  get #sliceHasMore(): boolean {
    return this.#sliceAt < this.#slice.length;
  }

  async #advance(): Promise<Step> {
    const { waiting } = this.#source;
    try {
      waiting.add(this);
      while (!this.#isEnded && !this.#sliceHasMore) {
        if (this.#left <= 0 || !(await this.#readNextSlice())) this.#isEnded = true;
      }
      if (!this.#isEnded && this.#speed > 0) await this.#waitForPace();
    } catch (error) {
      this.stop();
      throw error;
    } finally {
      waiting.delete(this);
      this.#calls--;
    }
    if (!this.#isEnded) return { done: false, value: this.#nextEvent() };
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure !== undefined) throw failure;
    return done;
  }

  #nextEvent(): ReplayedEvent {
    this.#left--;
    return this.#slice[this.#sliceAt++] as ReplayedEvent;
  }

  /**
   * Reads the next few events, or builds the next ReplayWindow if the current one is used up.
   * Returns false at the end of the replay.
   */
  async #readNextSlice(): Promise<boolean> {
    const { clock, reads } = this.#source;
    if (this.#span === undefined && this.#window?.isEmpty !== false) {
      if (this.#position === undefined) return false;
      await this.#readWindow(this.#position);
      return true;
    }
    // Yield, so that a consumer that is always ready does not block the event loop.
    if (this.#sinceYield >= SLICE_EVENTS) {
      this.#sinceYield = 0;
      await nextSlice(clock);
    }
    reads.checkOpen();
    if (!this.#isEnded) this.#readSlice();
    return true;
  }

  async #readWindow(after: DueOrderPosition): Promise<void> {
    const window = await this.#source.reads.run(async (view, pause) => {
      const steps = buildNextReplayWindow(view, this.#plan, after);
      for (;;) {
        const step = steps.next();
        if (step.done === true) return step.value;
        await pause();
        if (this.#isEnded) return undefined;
      }
    });
    if (window === undefined || this.#isEnded) return;
    this.#window = window;
    this.#position = window.next;
  }

  #readSlice(): void {
    const { durable } = this.#source.shard;
    const eventsMax = this.#speed > 0 ? 1 : Math.min(SLICE_EVENTS, this.#left);
    const slice: ReplayedEvent[] = [];
    let bytes = 0;
    const blocks = new RecentBlocks();
    while (slice.length < eventsMax && bytes < SLICE_BYTES && this.#sinceYield < SLICE_EVENTS) {
      const span = this.#currentSpan();
      if (span === undefined) break;
      this.#sinceYield++;
      const offset = this.#nextOffset++;
      const partition = this.#plan.range.partition(span.partition);
      const block = blocks.find(durable, partition, offset);
      if (blocks.isSliceOver) this.#sinceYield = SLICE_EVENTS;
      const position = offset - (block?.firstOffset ?? 0);
      if (block === undefined || block.isGone(position)) continue;
      if (span.isPending && block.due(position) !== span.due) {
        this.#moved(span, offset, block.due(position));
        continue;
      }
      const event = block.event(position);
      const { createdAt } = block;
      slice.push({ bytes: event, partition: partition.number, offset, createdAt });
      bytes += event.length;
      if (bytes >= SLICE_BYTES) this.#sinceYield = SLICE_EVENTS;
      this.#sliceTime = span.due;
    }
    this.#slice = slice;
    this.#sliceAt = 0;
  }

  /**
   * Handles an event that was rescheduled after the replay queued it: queues it again if its new
   * time is later and within the replayed range.
   */
  #moved({ partition, due: before }: ReplayEventRange, offset: number, due: number): void {
    if (due <= before || due >= this.#plan.range.to) return;
    this.#window?.addMoved({ partition, due, offset, count: 1 });
  }

  /**
   * Returns the event range that contains the next event, or undefined if the current ReplayWindow
   * is used up.
   */
  #currentSpan(): ReplayEventRange | undefined {
    const span = this.#span;
    if (span !== undefined && this.#nextOffset < span.offset + span.count) return span;
    this.#span = this.#window?.take();
    this.#nextOffset = this.#span?.offset ?? 0;
    return this.#span;
  }

  async #waitForPace(): Promise<void> {
    const { clock } = this.#source;
    const time = this.#sliceTime;
    this.#start ??= { monotonic: clock.monotonic(), time };
    const at = this.#start.monotonic + (time - this.#start.time) / this.#speed;
    const delay = at - clock.monotonic();
    if (delay <= 0) return;
    let timer: Timer | undefined;
    await new Promise<void>((resolve) => {
      this.#wakeUp = resolve;
      timer = clock.after(delay, resolve);
    });
    this.#wakeUp = undefined;
    timer?.cancel();
  }
}
