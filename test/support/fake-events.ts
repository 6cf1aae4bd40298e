/**
 * A fake EventsApi backed by a few maps, for testing the layers above it. It has one partition and
 * no clock, and delivers nothing by itself. Event semantics are tested with the real engine.
 */
import { Buffer } from "node:buffer";
import { CronosError } from "../../src/base/errors.ts";
import { stringifyIfNumber, stringifyNumberValues } from "../../src/base/number-text.ts";
import type {
  EncodedEventsApi,
  EncodedSubscribeOptions,
  EncodedEventSubscriber,
  EncodedEventSubscription,
} from "../../src/engine/events/encoded-events.ts";
import type {
  BatchReceipt,
  ChangedEvents,
  DeadLetter,
  EventInput,
  EventsApi,
  EventSelector,
  EventState,
  GroupInfo,
  GroupLimits,
  Page,
  PartitionInfo,
  PublishReceipt,
  ReplayOptions,
  RunReceipt,
  Schedule,
  ScheduleInput,
  SchedulerStatus,
  StoredEvent,
  TopicInfo,
  TopicSettings,
} from "../../src/engine/events/events-api.ts";
import type { RetentionResult } from "../../src/engine/events/retention-api.ts";
import type { EngineStats } from "../../src/engine/common/metrics.ts";

const settings: TopicSettings = {
  partitions: 1,
  retentionMs: 0,
  retentionBytes: 0,
  dedupTtlMs: 1,
  maxAttempts: 6,
  ackTimeoutMs: 30_000,
  retryBackoffMs: 1_000,
  deadLetterRetentionMs: 0,
};

export const fakeStats: EngineStats = {
  topics: 1,
  subscriptions: 2,
  schedules: 3,
  eventsPending: 4,
  eventsReady: 5,
  eventsInFlight: 6,
  deadLetters: 7,
  logBytes: 8,
  logSegments: 9,
  logFirstIndex: 10,
  logHeadIndex: 11,
  memtableBytes: 12,
  storeBytesOnDisk: 13,
  storeBytesUsed: 14,
  storeRows: 15,
  clockBehindMs: 18,
  seriesStreams: 19,
  standingQueryLagMsMax: 20,
  standingQueriesFailing: 21,
  transactionsOpen: 16,
  transactionAgeMsMax: 17,
  snapshotAgeMsMax: 18,
  snapshotPinnedBytes: 19,
  documentCursors: 23,
  documentWatches: 24,
  indexBuilds: 25,
  readOnly: 0,
};

const noChange: ChangedEvents = {
  changed: 0,
  pending: 0,
  ready: 0,
  retrying: 0,
  running: 0,
  finished: 0,
  unknown: 0,
};

/** A fake subscription to which a test can push deliveries. */
export interface FakeEncodedSubscription {
  readonly options: EncodedSubscribeOptions;
  readonly subscriber: EncodedEventSubscriber;
  resumes: number;
  closed: boolean;
  released: boolean;
  /** The argument of each call to allow(). */
  readonly allowed: number[];
}

export class FakeEvents
  implements
    EventsApi,
    Pick<EncodedEventsApi, "subscribeEncoded" | "settleEncoded" | "extendEncoded">
{
  readonly stored = new Map<string, StoredEvent>();
  readonly settled: string[] = [];
  readonly encodedSubscriptions: FakeEncodedSubscription[] = [];
  /** The options of the most recent call, by operation name. */
  readonly lastOptions: Record<string, unknown> = {};
  readonly #schedules = new Map<string, Schedule>();
  readonly #topics = new Map<string, TopicInfo>();

  readonly result = async () => ({ state: "acknowledged", updates: 0 }) as const;
  readonly reportProgress = async () => {};
  readonly setFailurePolicy = async () => {};
  readonly getBatch = async (id: string) => {
    return { total: 0, done: 0, dead: 0, cancelled: 0, join: { topic: "orders", id } };
  };
  readonly listBlockedKeys = async () => ({ items: [] });
  readonly listBatches = async () => ({ items: [] });
  readonly listBatchChildren = async () => ({ items: [] });
  readonly startRun = async () => true;
  readonly signalRun = async () => true;
  readonly cancelRun = async () => true;
  readonly retryRun = async () => true;
  readonly forkRun = async () => true;
  readonly deployWorkflow = async () => true;
  readonly importRun = async () => true;
  readonly claimRun = async () => ({ status: "unknown" }) as const;
  readonly saveRun = async () => ({ now: 1, revision: 1, isSettled: false, ended: [] });
  readonly writeOutput = async () => true;
  readonly getRun = async () => undefined;
  readonly listRunSteps = async () => [];
  readonly listRunSignals = async () => ({ items: [] });
  readonly listRuns = async () => ({ items: [] });
  readonly getRunStatus = async () => undefined;
  readonly countRuns = async () => ({});
  readonly readOutput = async () => ({ chunks: [], isFinished: true });

  async stats(): Promise<EngineStats> {
    return fakeStats;
  }

  async publish(event: EventInput): Promise<PublishReceipt> {
    const known = this.stored.get(`${event.topic}/${event.id}`);
    if (known !== undefined) {
      return { partition: 0, offset: known.offset, at: known.at, duplicate: true };
    }
    const offset = this.stored.size;
    const payload = Buffer.from(stringifyIfNumber(event.payload));
    const { topic, id, at } = event;
    const meta = stringifyNumberValues(event.meta ?? {});
    const stored = { topic, id, at, payload, meta, createdAt: 1, partition: 0, offset };
    this.stored.set(`${topic}/${id}`, stored);
    return { partition: 0, offset, at, duplicate: false };
  }

  async publishBatch(events: readonly EventInput[]): Promise<BatchReceipt> {
    const receipts = await Promise.all(events.map((event) => this.publish(event)));
    const fresh = receipts.filter(({ duplicate }) => !duplicate).map(({ offset }) => offset);
    return {
      published: fresh.length,
      duplicates: receipts.length - fresh.length,
      errors: [],
      firstOffset: fresh.at(0) ?? -1,
      lastOffset: fresh.at(-1) ?? -1,
    };
  }

  subscribe(): never {
    throw new Error("Nobody subscribes to fake events one by one");
  }

  async subscribeEncoded(
    options: EncodedSubscribeOptions,
    subscriber: EncodedEventSubscriber,
  ): Promise<EncodedEventSubscription> {
    if (options.topic === "") throw new CronosError("INVALID_ARGUMENT", "topic is required");
    const state = { resumes: 0, closed: false, released: false, allowed: [] };
    const held: FakeEncodedSubscription = { options, subscriber, ...state };
    this.encodedSubscriptions.push(held);
    return {
      subscriptionId: options.subscriptionId ?? "s",
      ack: async (deliveryId) => this.settleEncoded(deliveryId),
      nack: async (deliveryId) => this.settleEncoded(deliveryId),
      resume: () => held.resumes++,
      allow: (credits) => held.allowed.push(credits),
      occupied: () => {},
      close: async () => {
        held.closed = true;
      },
      brokeOn: async () => {},
      release: async () => {
        held.released = true;
      },
      resumeId: (deliveryId = "nothing") => {
        return options.group === undefined ? `behind ${deliveryId}` : undefined;
      },
    };
  }

  work(): never {
    throw new Error("Nobody works on fake events");
  }

  async extendEncoded(deliveryId: string, ms = 30_000): Promise<number> {
    await this.settleEncoded(`extend ${deliveryId}`);
    return ms;
  }

  async settleEncoded(deliveryId: string): Promise<number> {
    if (/^(extend )?gone/.test(deliveryId)) {
      throw new CronosError("NOT_FOUND", `No delivery ${deliveryId}`);
    }
    this.settled.push(deliveryId);
    return this.settled.length;
  }

  async *replay(options: ReplayOptions): AsyncGenerator<StoredEvent> {
    this.lastOptions["replay"] = options;
    yield* [...this.stored.values()].filter(({ topic }) => topic === options.topic);
  }

  async cancel({ topic, ids = [] }: EventSelector): Promise<number> {
    return ids.filter((id) => this.stored.delete(`${topic}/${id}`)).length;
  }

  async cancelEvents(selector: EventSelector): Promise<ChangedEvents> {
    const changed = await this.cancel(selector);
    return { ...noChange, changed, pending: changed };
  }

  async reschedule(selector: EventSelector, at: number): Promise<number> {
    this.lastOptions["reschedule"] = { selector, at };
    return 1;
  }

  async rescheduleEvents(selector: EventSelector, at: number): Promise<ChangedEvents> {
    const changed = await this.reschedule(selector, at);
    return { ...noChange, changed, pending: changed };
  }

  async eventState(topic: string, id: string): Promise<EventState | undefined> {
    return this.stored.has(`${topic}/${id}`) ? "pending" : undefined;
  }

  async listPending(query: object): Promise<Page<StoredEvent>> {
    this.lastOptions["listPending"] = query;
    return { items: [...this.stored.values()], next: "more" };
  }

  async get(topic: string, id: string): Promise<StoredEvent | undefined> {
    return this.stored.get(`${topic}/${id}`);
  }

  async schedule(input: ScheduleInput): Promise<Schedule> {
    this.lastOptions["schedule"] = input;
    const { topic, name, cron } = input;
    const payload = Buffer.from(stringifyIfNumber(input.payload));
    const schedule: Schedule = {
      topic,
      name,
      cron,
      timeZone: "UTC",
      payload,
      meta: {},
      jitterMs: 0,
      missed: "fire-once",
      paused: false,
      nextAt: 60_000,
      runs: 0,
    };
    this.#schedules.set(`${topic}/${name}`, schedule);
    return schedule;
  }

  async listSchedules(): Promise<readonly Schedule[]> {
    return [...this.#schedules.values()];
  }

  async pauseSchedule(topic: string, name: string, paused: boolean): Promise<Schedule> {
    const schedule = this.#schedules.get(`${topic}/${name}`);
    if (schedule === undefined) throw new CronosError("NOT_FOUND", `No schedule ${name}`);
    return { ...schedule, paused };
  }

  async runSchedule(topic: string, name: string): Promise<RunReceipt> {
    await this.pauseSchedule(topic, name, false);
    return { id: `${name}@7-1`, partition: 2, offset: 3, at: 7, duplicate: false };
  }

  async deleteSchedule(topic: string, name: string): Promise<boolean> {
    return this.#schedules.delete(`${topic}/${name}`);
  }

  async previewSchedule(input: object, options: object = {}): Promise<readonly number[]> {
    this.lastOptions["previewSchedule"] = { input, options };
    return [60_000, 120_000];
  }

  async listDeadLetters(): Promise<Page<DeadLetter>> {
    const items = [...this.stored.values()].map((event) => ({
      ...event,
      group: "g",
      attempts: 6,
      lastError: "failed",
      deadAt: 9,
    }));
    return { items };
  }

  async redriveDeadLetters(): Promise<number> {
    return 1;
  }

  async purgeDeadLetters(): Promise<number> {
    return 2;
  }

  async configureTopic(topic: string, changes: Partial<TopicSettings>): Promise<TopicInfo> {
    const info = { ...settings, ...changes, topic, createdAt: 1, paused: false, pending: 0 };
    this.#topics.set(topic, info);
    return info;
  }

  async listTopics(): Promise<readonly TopicInfo[]> {
    return [...this.#topics.values()];
  }

  async deleteTopic(topic: string): Promise<boolean> {
    return this.#topics.delete(topic);
  }

  async createGroup(group: string, topic: string): Promise<GroupInfo> {
    const committedOffsets = new Map([[0, 5]]);
    const memberOffsets = new Map([["m", 7]]);
    return {
      group,
      topic,
      partitions: [0],
      committedOffsets,
      memberOffsets,
      lastRebalanceAt: 1,
      lag: new Map([[0, 2]]),
      paused: false,
      limits: {},
    };
  }

  async pauseGroup(group: string, topic: string, paused: boolean): Promise<GroupInfo> {
    return { ...(await this.createGroup(group, topic)), paused };
  }

  async limitGroup(group: string, topic: string, limits: GroupLimits): Promise<GroupInfo> {
    return { ...(await this.createGroup(group, topic)), limits };
  }

  async pauseTopic(topic: string, paused: boolean): Promise<TopicInfo> {
    return { ...(await this.configureTopic(topic, {})), paused };
  }

  async getGroup(group: string): Promise<readonly GroupInfo[]> {
    return group === "unknown" ? [] : [await this.createGroup(group, "orders")];
  }

  async listGroups(): Promise<readonly GroupInfo[]> {
    return this.getGroup("g");
  }

  async deleteGroup(): Promise<boolean> {
    return true;
  }

  async seekGroup(group: string, topic: string, to: object): Promise<GroupInfo> {
    this.lastOptions["seekGroup"] = to;
    return this.createGroup(group, topic);
  }

  async listPartitions(topic = "orders"): Promise<readonly PartitionInfo[]> {
    return [{ topic, partition: 0, highWatermark: 1, firstOffset: 0, lastOffset: 0, bytes: 10 }];
  }

  async schedulerStatus(): Promise<SchedulerStatus> {
    return { pending: 1, ready: 2, delayMsAverage: 0.5, delayMsMax: 3 };
  }

  async runRetention(): Promise<RetentionResult> {
    return { eventsRemoved: 1, bytesFreed: 2, eventsHeldBack: 3 };
  }
}
