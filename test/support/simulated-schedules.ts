/**
 * A ScheduleRunner on a RowShard, with a clock that the test sets. Each run is stored as a row in
 * the transaction that updates the schedule, so a kill rolls back both or neither.
 */
import { RowShard } from "./row-shard.ts";
import { wallTimeMs } from "../../src/base/ids.ts";
import { scheduleKey } from "../../src/models/events/topics/rows.ts";
import { ScheduleRunner } from "../../src/models/events/schedules/schedule-runner.ts";
import type {
  OccurrenceEvent,
  OccurrencePublishOutcome,
  Schedule,
  ScheduleInput,
} from "../../src/models/events/schedules/schedule.ts";
import { readSchedule } from "../../src/models/events/schedules/schedules.ts";
import { TimingWheel } from "../../src/models/events/timing/timing-wheel.ts";
import type { Transaction } from "../../src/shard/transaction.ts";

interface Sleeper {
  wake(now: number): void;
}

/** The key prefix of published runs, which sorts after every row of the events model. */
const publishedPrefix = "published ";

export class SimulatedSchedules {
  readonly topicId = 1;
  readonly start = Date.parse("2025-06-01T12:00:00Z");
  readonly errors: unknown[] = [];
  /** If set, every publish throws this error. */
  failure: Error | undefined;
  /** If set, the runner's operations wait for it. */
  backpressure: Promise<void> | undefined;
  /** The number of runs reported as durable. `repeated` counts duplicate publishes of a run. */
  runs = 0;
  repeated = 0;
  runner!: ScheduleRunner;
  readonly #shard = new RowShard(() => this.now);
  readonly #watches = new Set<() => void>();
  #now: number = this.start;
  #isSetBack = false;
  #wheel!: TimingWheel<Sleeper>;

  constructor() {
    this.restart();
  }

  /** The wall-clock time. After setting it, call fireTimers(). */
  get now(): number {
    return this.#now;
  }

  set now(now: number) {
    if (now < this.#now) this.#isSetBack = true;
    this.#now = now;
  }

  /** Simulates a crash, which loses the in-memory state and all writes that are not durable. */
  kill(): void {
    this.#shard.kill();
    this.runner.close();
  }

  restart(): void {
    const wheel = new TimingWheel<Sleeper>({ tickMs: 1, slots: 1024, now: this.now });
    this.#wheel = wheel;
    this.runner = new ScheduleRunner({
      alarm: {
        set: (sleeper, at) => wheel.schedule(sleeper, at),
        cancel: (sleeper) => wheel.cancel(sleeper),
      },
      isUnfinished: () => false,
      clock: {
        now: () => wallTimeMs(this.now),
        monotonic: () => 0,
        soon: (run) => void setImmediate(run),
        onSetBack: (notice) => {
          const watch = (): void => notice();
          this.#watches.add(watch);
          return { cancel: () => this.#watches.delete(watch) };
        },
      },
      execute: (operation) => {
        const execute = () => this.#shard.execute(operation);
        return this.backpressure?.then(execute) ?? execute();
      },
      publish: (tx, events) => this.#publish(tx, events),
      onPublished: (runs) => {
        this.runs += runs;
      },
      onError: (error) => this.errors.push(error),
    });
    this.runner.loadTopic(this.#shard.durable, this.topicId);
    this.runner.start();
  }

  put(input: ScheduleInput): Promise<Schedule> {
    return this.#execute((tx) => this.runner.put(tx, this.topicId, { input, calledAt: this.now }));
  }

  pause(name: string, paused: boolean): Promise<Schedule> {
    const { topicId } = this;
    const change = { paused, calledAt: this.now };
    return this.#execute((tx) => this.runner.setPaused(tx, { topicId, name }, change));
  }

  delete(name: string): Promise<boolean> {
    const { topicId } = this;
    return this.#execute((tx) => this.runner.delete(tx, { topicId, name }));
  }

  read(name: string): Schedule | undefined {
    return readSchedule(this.#shard.durable, scheduleKey(this.topicId, name));
  }

  /** Returns the ids of the published runs, sorted by schedule name and time. */
  published(state: "durable" | "tip" = "durable"): string[] {
    const rows = this.#shard[state].range(publishedPrefix, undefined);
    return [...rows].map(([key]) => key.slice(publishedPrefix.length));
  }

  /** Fires the timers that are due. Their operations run but do not become durable. */
  fireTimers(): void {
    if (this.#isSetBack) for (const watch of this.#watches) watch();
    this.#isSetBack = false;
    this.#wheel.expire(this.now, (sleeper) => sleeper.wake(this.now));
  }

  /** Advances the clock, runs all due schedules and makes their writes durable. */
  async advance(ms: number): Promise<void> {
    this.now += ms;
    await this.settle();
  }

  async settle(): Promise<void> {
    this.fireTimers();
    do {
      this.#shard.makeDurable();
      await new Promise(setImmediate);
      this.fireTimers();
    } while ((this.#wheel.nextTime() ?? Infinity) <= this.now || this.#shard.isBusy);
  }

  async #execute<T>(operation: (tx: Transaction) => T): Promise<T> {
    const result = this.#shard.execute(operation);
    this.#shard.makeDurable();
    return result;
  }

  #publish(tx: Transaction, events: readonly OccurrenceEvent[]): OccurrencePublishOutcome {
    if (this.failure !== undefined) throw this.failure;
    let published = 0;
    for (const { id, payload } of events) {
      const key = publishedPrefix + id;
      if (tx.get(key) === undefined) published++;
      else this.repeated++;
      tx.put(key, payload);
    }
    return { published, partition: [0], offset: [published] };
  }
}
