/**
 * A complete in-memory database for testing event guarantees. Time is simulated, the log and the
 * base tree survive a simulated kill, appends can be delayed or made to fail, and subscribers
 * record their deliveries.
 */
import type { TestContext } from "node:test";
import { CronosError } from "../../src/base/errors.ts";
import { epoch, logIndex } from "../../src/base/ids.ts";
import type { Epoch, LogIndex } from "../../src/base/ids.ts";
import type {
  EncodedDelivery,
  EncodedSubscribeOptions,
  EncodedEventSubscriber,
  EncodedEventSubscription,
} from "../../src/engine/events/encoded-events.ts";
import { Engine } from "../../src/engine/engine.ts";
import type { EventInput, StoredEvent, TopicSettings } from "../../src/engine/events/events-api.ts";
import type { NamespaceEventsApi } from "../../src/engine/events/events-service.ts";
import { noMetrics } from "../../src/engine/common/metrics.ts";
import type { EngineMetrics } from "../../src/engine/common/metrics.ts";
import type { EngineSettings } from "../../src/engine/common/settings.ts";
import { resolveEngineSettings } from "../../src/engine/common/settings.ts";
import type { Log, LogRecordToAppend, LogRecord, LogStats } from "../../src/log/log.ts";
import { MemoryLog } from "../../src/log/memory/memory-log.ts";
import { decodeEvent } from "../../src/models/events/messages/stored-event.ts";
import { SeededRandom } from "../../src/ports/seeded-random.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { openReplica } from "../../src/shard/replica.ts";
import { MemoryTreeStorage, openMemoryTree } from "../../src/store/memory/memory-tree.ts";

/** The time at which every fixture's clock starts. */
export const T0 = Date.UTC(2030, 0, 1);

/** The number of event loop ticks that pending requests need to complete. */
const ticksUntilIdle = 12;

export interface FixtureOptions {
  readonly settings?: Partial<EngineSettings>;
  /** The settings of topic "t", which has one partition by default. */
  readonly topic?: Partial<TopicSettings>;
  readonly metrics?: EngineMetrics;
  /** The maximum size of a log record's body. */
  readonly recordBytesMax?: number;
  /** Creates the clock of each simulated process, starting at the given time. */
  readonly clock?: (start: number) => SimulatedClock;
  /** Makes the database the leader of a cluster, which reports this silence of another node. */
  readonly nodeSilentMs?: () => number | undefined;
}

/** Runs the event loop until pending work is done, without advancing simulated time. */
export async function waitForIdle(turns = ticksUntilIdle): Promise<void> {
  for (let turn = 0; turn < turns; turn++) await new Promise((resolve) => setImmediate(resolve));
}

export class EngineFixture {
  readonly log: MemoryLog;
  readonly warnings: string[] = [];
  clock: SimulatedClock;
  readonly #newClock: (start: number) => SimulatedClock;
  readonly #settings: EngineSettings;
  readonly #metrics: EngineMetrics;
  readonly #storage = new MemoryTreeStorage();
  readonly #nodeSilentMs: FixtureOptions["nodeSilentMs"];
  #engine: Engine | undefined;
  #process: ProcessLog | undefined;
  #starts = 0;

  private constructor(options: FixtureOptions) {
    const { settings = {}, recordBytesMax, clock, metrics } = options;
    this.#nodeSilentMs = options.nodeSilentMs;
    this.#metrics = metrics ?? noMetrics;
    this.#newClock = clock ?? ((start) => new SimulatedClock(start));
    this.clock = this.#newClock(T0);
    this.log = new MemoryLog(recordBytesMax);
    this.#settings = resolveEngineSettings({ retryBackoffMs: 1000, ...settings });
  }

  /** Starts a database with a topic "t". The database is closed when the test ends. */
  static async start(t: TestContext, options: FixtureOptions = {}): Promise<EngineFixture> {
    const fixture = new EngineFixture(options);
    await fixture.#start();
    await fixture.events.configureTopic("t", { partitions: 1, ...options.topic });
    t.after(() => fixture.stop());
    return fixture;
  }

  get engine(): Engine {
    if (this.#engine === undefined) throw new Error("The database is not running");
    return this.#engine;
  }

  get events(): NamespaceEventsApi {
    return this.engine.events;
  }

  /** The simulated wall-clock time, in Unix milliseconds. */
  get now(): number {
    return this.clock.now();
  }

  /** Builds an event for topic "t", with defaults for the omitted fields. */
  event(id: string, at: number = this.now, more: Partial<EventInput> = {}): EventInput {
    return { topic: "t", id, at, payload: `payload of ${id}`, ...more };
  }

  publish(
    id: string,
    at?: number,
    more?: Partial<EventInput>,
  ): ReturnType<NamespaceEventsApi["publish"]> {
    return this.events.publish(this.event(id, at, more));
  }

  /** Publishes ids `from` to `to` (exclusive), due at `at`, as one batch. */
  publishRange(from: number, to: number, at: number = this.now): Promise<unknown> {
    const events = Array.from({ length: to - from }, (_, k) => this.event(`e${from + k}`, at));
    return this.events.publishBatch(events);
  }

  /** Advances the clock and waits for the work that this triggers. */
  async advance(ms: number): Promise<void> {
    await this.clock.advance(ms);
    await waitForIdle();
  }

  /**
   * Subscribes to topic "t" in group "g" and waits for the ready events to be delivered. All
   * delivered events count as in progress rather than buffered.
   */
  async subscribe(options: Partial<EncodedSubscribeOptions> = {}): Promise<Inbox> {
    const inbox = new Inbox();
    const request = { topic: "t", group: "g", batchSize: 1, credits: 1000, handlers: 1000 };
    const asked = { ...request, ...options };
    inbox.subscription = await this.events.subscribeEncoded(asked, inbox);
    await waitForIdle();
    return inbox;
  }

  /** Waits until due events are handled and requests are done. */
  waitForIdle(): Promise<void> {
    return waitForIdle();
  }

  /** Makes the next append fail with `error`. The log is usable again 250 ms later. */
  failAppend(error = new CronosError("IO", "Disk is gone")): void {
    this.log.failNext(error);
  }

  /** Simulates a crash, and reopens the database `downMs` later. */
  async kill(downMs = 0): Promise<void> {
    const isWriting = (this.#process?.inFlight ?? 0) > 0;
    this.#process?.cut();
    if (isWriting) {
      // Appends that are still in flight are lost.
      this.log.failNext(new CronosError("IO", "Killed"));
      this.log.release();
      await waitForIdle();
    } else this.log.release();
    // A new process opens the log again, also if an earlier append has failed.
    await this.log.recover();
    this.#engine = undefined;
    // The timers of the killed process must not fire, so the new process gets a new clock.
    this.clock = this.#newClock(this.now + downMs);
    await this.#start();
  }

  /** Closes the database and opens it again. */
  async restart(downMs = 0): Promise<void> {
    await this.engine.close();
    this.clock = this.#newClock(this.now + downMs);
    await this.#start();
  }

  async stop(): Promise<void> {
    this.log.release();
    await this.#engine?.close();
    this.#engine = undefined;
  }

  async #start(): Promise<void> {
    this.#process = new ProcessLog(this.log);
    const base = openMemoryTree(this.#storage);
    const nodeSilentMs = this.#nodeSilentMs;
    this.#engine = await Engine.start({
      log: this.#process,
      base,
      leading: nodeSilentMs && {
        epoch: epoch(1),
        replica: openReplica(base, this.#settings.memtableBytes),
        leadership: { isHeld: true },
        othersNeedFrom: () => logIndex(1),
        nodeSilentMs,
      },
      clock: this.clock,
      random: new SeededRandom(++this.#starts),
      settings: this.#settings,
      metrics: this.#metrics,
      warn: (message) => void this.warnings.push(message),
      release: async () => {},
      freeBytes: async () => 0,
    });
    await waitForIdle();
  }
}

/** An event that an inbox received, with the details of its delivery. */
export interface ReceivedEvent extends StoredEvent {
  readonly deliveryId: string;
  readonly attempt: number;
  readonly ackTimeoutMs: number;
}

/** A subscriber that records its deliveries. */
export class Inbox implements EncodedEventSubscriber {
  readonly deliveries: EncodedDelivery[] = [];
  /** All received events, in order of arrival. */
  readonly received: ReceivedEvent[] = [];
  /** The return value of deliver(). Set it to false to simulate a full socket. */
  hasCapacity = true;
  /** Whether deliveries are acknowledged immediately. */
  isAcking = false;
  endReason: string | undefined;
  #subscription: EncodedEventSubscription | undefined;

  get subscription(): EncodedEventSubscription {
    if (this.#subscription === undefined) throw new Error("Not subscribed yet");
    return this.#subscription;
  }

  set subscription(subscription: EncodedEventSubscription) {
    this.#subscription = subscription;
  }

  get ids(): readonly string[] {
    return this.received.map(({ id }) => id);
  }

  get attempts(): readonly number[] {
    return this.received.map(({ attempt }) => attempt);
  }

  deliver(delivery: EncodedDelivery): boolean {
    this.deliveries.push(delivery);
    const { deliveryId, attempt, ackTimeoutMs } = delivery;
    for (const event of delivery.events) {
      this.received.push({ ...decodeEvent(event), deliveryId, attempt, ackTimeoutMs });
    }
    if (this.isAcking) this.subscription.ack(deliveryId).catch(() => undefined);
    return this.hasCapacity;
  }

  ended(reason: string): void {
    this.endReason = reason;
  }

  /** Returns the events received so far and clears the inbox. */
  take(): readonly ReceivedEvent[] {
    this.deliveries.length = 0;
    return this.received.splice(0);
  }

  /** Acknowledges and removes all events in the inbox. Resolves when the acks are durable. */
  async ackAll(): Promise<void> {
    const ids = new Set(this.take().map(({ deliveryId }) => deliveryId));
    await Promise.all(Array.from(ids, (id) => this.subscription.ack(id)));
    await waitForIdle();
  }

  async nackAll(error: string): Promise<void> {
    const ids = new Set(this.take().map(({ deliveryId }) => deliveryId));
    await Promise.all(Array.from(ids, (id) => this.subscription.nack(id, error)));
    await waitForIdle();
  }

  async ack(received: ReceivedEvent | undefined): Promise<void> {
    if (received === undefined) throw new Error("Nothing was received");
    await this.subscription.ack(received.deliveryId);
    await waitForIdle();
  }

  async nack(received: ReceivedEvent | undefined, error = ""): Promise<void> {
    if (received === undefined) throw new Error("Nothing was received");
    await this.subscription.nack(received.deliveryId, error);
    await waitForIdle();
  }

  async close(): Promise<void> {
    await this.subscription.close();
    await waitForIdle();
  }
}

/** One process's handle to the log. After a kill, the process can no longer modify the log. */
class ProcessLog implements Log {
  readonly syncListeners: ((durationMs: number) => void)[] = [];
  /** The number of appends that are not durable yet. */
  inFlight = 0;
  readonly #log: MemoryLog;
  #isCut = false;

  constructor(log: MemoryLog) {
    this.#log = log;
  }

  cut(): void {
    this.#isCut = true;
  }

  get bodyBytesMax(): number {
    return this.#log.bodyBytesMax;
  }

  get inFlightMax(): number {
    return this.#log.inFlightMax;
  }

  get first(): LogIndex {
    return this.#log.first;
  }

  get head(): LogIndex {
    return this.#log.head;
  }

  get headTime(): number {
    return this.#log.headTime;
  }

  get headEpoch(): Epoch {
    return this.#log.headEpoch;
  }

  async append(record: LogRecordToAppend): Promise<void> {
    if (this.#isCut) return new Promise(() => {});
    this.inFlight++;
    await this.#log.append(record).finally(() => this.inFlight--);
  }

  read(from: LogIndex): AsyncIterable<LogRecord> {
    return this.#log.read(from);
  }

  sync(): Promise<void> {
    return this.#log.sync();
  }

  async trim(before: LogIndex): Promise<void> {
    if (!this.#isCut) await this.#log.trim(before);
  }

  async recover(): Promise<void> {
    if (!this.#isCut) await this.#log.recover();
  }

  /** Keeps the listener as a real log does, so that tests notice the memory that it retains. */
  onSync(listener: (durationMs: number) => void): void {
    this.syncListeners.push(listener);
  }

  stats(): Promise<LogStats> {
    return this.#log.stats();
  }

  /** Does nothing, because the log outlives the process. */
  async close(): Promise<void> {}
}
