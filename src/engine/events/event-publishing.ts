/**
 * Implements publishing for EventsApi and EncodedEventsApi. A publish waits out the shard's
 * backpressure, runs as one transaction, and resolves when it is durable.
 */
import { CronosError } from "../../base/errors.ts";
import { awaitAllWrites } from "../../base/outcome.ts";
import { eventErrorNumber } from "../../models/events/messages/event-error.ts";
import type { EventList } from "../../models/events/messages/event-list.ts";
import type { EventCountsByState } from "../../models/events/changes/event-state.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { EventLocation } from "../../models/events/dedup/find-event.ts";
import type { DuplicateIdPolicy, PublishOutcome } from "../../models/events/publish/publish.ts";
import { readScheduleTime, withScheduleTime } from "../../models/events/messages/schedule-time.ts";
import { addTraceContext } from "../../models/events/messages/trace-meta.ts";
import type { Clock } from "../../ports/clock.ts";
import { activeTraceFields } from "../../ports/trace-context.ts";
import type { Shard } from "../../shard/shard.ts";
import type {
  CancelledByDraft,
  ReplacementRequest,
} from "../../models/events/publish/replacement.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { checkDelay } from "./check-delay.ts";
import type {
  EncodedBatchOptions,
  EncodedBatchReceipt,
  EncodedPublishOptions,
  TracedPublishOptions,
} from "./encoded-events.ts";
import {
  splitEncodedBatch,
  splitEventBatch,
  mergeBatchReceipts,
  smallerPartEvents,
} from "./batch-splitting.ts";
import type {
  AnyEventInput,
  BatchError,
  BatchReceipt,
  PublishOptions,
  PublishReceipt,
} from "./events-api.ts";
import type { EngineMetrics } from "../common/metrics.ts";
import { checkPublishOptions, hasReplaceOption } from "./publish-options.ts";
import { buildPublishReceipt, buildIndexedReceipts } from "./publish-receipt.ts";
import { nextSlice } from "../../ports/scheduler.ts";

const noErrors: BatchReceipt["errors"] = [];

/** The outcome of publishing the events of an EventList. */
interface Published {
  readonly outcome: PublishOutcome;
  /** The previous states of the replaced events. It is set only with the `replace` option. */
  readonly replaced?: EventCountsByState;
}

/** A part of a batch that has taken effect. */
interface AppliedPart {
  readonly durable: Promise<EncodedBatchReceipt>;
}

export interface EventPublishServiceOptions {
  readonly shard: Shard;
  readonly model: EventsModel;
  readonly metrics: EngineMetrics;
  readonly clock: Clock;
}

/** The events to publish and their namespace. */
interface Source {
  /**
   * Fills the model's event list. All requests share that list, so it must be refilled after each
   * await.
   */
  readonly fill: (list: EventList) => void;
  /** Throws NOT_FOUND when the namespace does not exist. */
  readonly namespaceId: () => number;
}

/**
 * The namespace to publish in, and the events to replace that are not in the deduplication index.
 */
interface Target {
  readonly namespaceId: number;
  readonly unindexed: readonly EventLocation[];
}

export class EventPublishService {
  readonly #shard: Shard;
  readonly #model: EventsModel;
  readonly #metrics: EngineMetrics;
  readonly #clock: Clock;

  constructor(options: EventPublishServiceOptions) {
    this.#shard = options.shard;
    this.#model = options.model;
    this.#metrics = options.metrics;
    this.#clock = options.clock;
  }

  async publish(
    event: AnyEventInput,
    options: PublishOptions,
    namespaceId: () => number,
  ): Promise<PublishReceipt> {
    // Await only under backpressure, so that writes run in the order in which they were requested.
    const backpressure = this.#room();
    if (backpressure !== undefined) await backpressure;
    const fill = (list: EventList): void => list.encodeAll([event], this.#clock.now());
    return this.#publishOne({ fill, namespaceId }, options, event);
  }

  async publishEncoded(
    given: Uint8Array,
    options: EncodedPublishOptions,
    namespaceId: () => number,
  ): Promise<PublishReceipt> {
    const backpressure = this.#room();
    if (backpressure !== undefined) await backpressure;
    const { delayMs } = options;
    const event = delayMs === undefined ? given : delayed(given, delayMs, this.#clock.now());
    const fill = (list: EventList): void => list.scanOne(event);
    return this.#publishOne({ fill, namespaceId }, options);
  }

  async publishBatch(
    events: readonly AnyEventInput[],
    options: PublishOptions,
    namespaceId: () => number,
  ): Promise<BatchReceipt> {
    const parts = Array.isArray(events) ? splitEventBatch(events) : [events];
    const smaller = smallerPartEvents(parts, options);
    return this.#inParts(smaller ? splitEventBatch(events, smaller) : parts, (part) => {
      const fill = (list: EventList): void => list.encodeAll(part, this.#clock.now());
      return this.#publishList({ fill, namespaceId }, options, part);
    });
  }

  async publishBatchEncoded(
    batch: Uint8Array,
    namespaceId: () => number,
    how?: EncodedBatchOptions,
  ): Promise<EncodedBatchReceipt> {
    const { parts, options } = splitEncodedBatch(batch);
    const smaller = smallerPartEvents(parts, options);
    return this.#inParts(smaller ? splitEncodedBatch(batch, smaller).parts : parts, (part) => {
      const fill = (list: EventList): void => list.scanBatch(part);
      return this.#publishList({ fill, namespaceId }, { ...how, ...options });
    });
  }

  /** Publishers wait for retention, but not for the expiry of keys and documents. */
  #room(): Promise<void> | undefined {
    const held = this.#model.retention.backlog.room();
    return held?.then(() => this.#shard.backpressure()) ?? this.#shard.backpressure();
  }

  #inParts<Part>(
    parts: readonly Part[],
    publish: (part: Part) => Promise<AppliedPart>,
  ): Promise<BatchReceipt> {
    if (parts.length === 1) return this.#publishParts(parts, publish);
    return this.#shard.longWrites.run(() => this.#publishParts(parts, publish), "append");
  }

  /** Publishes the parts of a batch in order, yielding to the event loop between them. */
  async #publishParts<Part>(
    parts: readonly Part[],
    publish: (part: Part) => Promise<AppliedPart>,
  ): Promise<BatchReceipt> {
    const receipts: Promise<BatchReceipt>[] = [];
    const starts = [0];
    let hasFailed = false;
    for (const part of parts) {
      if (receipts.length > 0) await nextSlice(this.#clock);
      const backpressure = this.#room();
      if (backpressure !== undefined) await backpressure;
      if (hasFailed) break;
      const applying = publish(part);
      const receipt = applying.then(({ durable }) => durable);
      // Only note the failure here, so that no more parts start. The error is thrown below, after
      // all started parts have finished.
      receipt.catch(() => (hasFailed = true));
      receipts.push(receipt);
      starts.push((starts.at(-1) ?? 0) + this.#model.list.count);
      // A part may first search for events to replace, and the next one must not overtake it.
      if (parts.length > 1) await applying.catch(() => (hasFailed = true));
    }
    const [only] = receipts;
    if (only !== undefined && receipts.length === 1) return only;
    return mergeBatchReceipts(
      await awaitAllWrites(receipts),
      (part, index) => (starts[part] ?? 0) + index,
    );
  }

  /**
   * Publishes a single event. `event` is the original object, if any, for use in error messages.
   */
  async #publishOne(
    source: Source,
    options: PublishOptions,
    event?: AnyEventInput,
  ): Promise<PublishReceipt> {
    checkPublishOptions(options);
    const { list } = this.#model;
    source.fill(list);
    const namespaceId = source.namespaceId();
    if (list.error[0] !== eventErrorNumber.none) {
      this.#metrics.count("eventsRejected");
      throw list.refusal(0, event);
    }
    let target: Target = { namespaceId, unindexed: [] };
    const search =
      hasReplaceOption(options.replace) && this.#model.findUnindexed(list, namespaceId);
    if (search) target = this.#refill(source, await search);
    const published = this.#run((tx) => publishList(tx, this.#model, { options, ...target }));
    const receipt = buildPublishReceipt(list, published.outcome, published.replaced);
    await this.#shard.tipDurable();
    return receipt;
  }

  async #publishList(
    source: Source,
    options?: TracedPublishOptions & EncodedBatchOptions,
    events: readonly AnyEventInput[] = [],
  ): Promise<AppliedPart> {
    const { list } = this.#model;
    source.fill(list);
    const namespaceId = source.namespaceId();
    const wanted = options ?? { allowDuplicate: list.allowDuplicate, replace: list.replace };
    checkPublishOptions(wanted);
    let target: Target = { namespaceId, unindexed: [] };
    const search = hasReplaceOption(wanted.replace) && this.#model.findUnindexed(list, namespaceId);
    if (search) target = this.#refill(source, await search);
    const { outcome, replaced } = this.#run((tx) => {
      return publishList(tx, this.#model, { options: wanted, ...target });
    });
    const receipt: EncodedBatchReceipt = {
      published: outcome.published,
      duplicates: outcome.duplicates,
      errors: outcome.errors === 0 ? noErrors : listErrors(list, events),
      firstOffset: outcome.firstOffset,
      lastOffset: outcome.lastOffset,
      ...(replaced === undefined ? {} : { replaced: replaced.changed }),
      ...(options?.withReceipts === true ? { receipts: buildIndexedReceipts(list, outcome) } : {}),
    };
    return { durable: this.#shard.tipDurable().then(() => receipt) };
  }

  /**
   * Refills the model's shared list, which other requests may have used during an await. The
   * publish must follow without another await.
   */
  #refill(source: Source, unindexed: readonly EventLocation[]): Target {
    source.fill(this.#model.list);
    return { namespaceId: source.namespaceId(), unindexed };
  }

  #run(operation: (tx: Transaction) => Published): Published {
    const published = this.#shard.run(operation);
    const { outcome } = published;
    if (outcome.errors > 0) this.#metrics.count("eventsRejected", outcome.errors);
    return published;
  }
}

function delayed(event: Uint8Array, delayMs: number, now: number): Uint8Array {
  checkDelay("delay_ms", delayMs);
  if (readScheduleTime(event, 0, event.length) === 0) return withScheduleTime(event, now + delayMs);
  throw new CronosError("INVALID_ARGUMENT", "delay_ms excludes schedule_ts: got both");
}

/** Publishes the model's already validated event list within a running transaction. */
export function publishInTransaction(
  tx: Transaction,
  model: EventsModel,
  how: { readonly options: PublishOptions; readonly namespaceId: number },
): PublishReceipt {
  // Leave allowDuplicate out of the check, because transactions have always accepted it together
  // with replace.
  checkPublishOptions({ ...how.options, allowDuplicate: false });
  const { outcome, replaced } = publishList(tx, model, { ...how, unindexed: [] });
  return buildPublishReceipt(model.list, outcome, replaced);
}

/**
 * Works like publishInTransaction(), and returns the outcome of each event. `drafted` says which of
 * the events that the list replaces a draft has already cancelled.
 */
export function publishListInTransaction(
  tx: Transaction,
  model: EventsModel,
  how: {
    readonly options: TracedPublishOptions;
    readonly namespaceId: number;
    readonly drafted: CancelledByDraft | undefined;
  },
): PublishOutcome {
  const { options, namespaceId, drafted } = how;
  checkPublishOptions({ ...options, allowDuplicate: false });
  if (drafted !== "all") return publishList(tx, model, { ...how, drafted, unindexed: [] }).outcome;
  addTrace(model.list, options);
  const outcome = model.publish(tx, model.list, { namespaceId, knownIds: "moved" });
  model.afterReplacing(tx, { list: model.list, namespaceId }, { outcome });
  return outcome;
}

function addTrace(list: EventList, options: TracedPublishOptions): void {
  const trace = options.trace ?? activeTraceFields();
  if (trace !== undefined) addTraceContext(list, trace);
}

function publishList(
  tx: Transaction,
  model: EventsModel,
  {
    options,
    namespaceId,
    unindexed,
    drafted,
  }: Target & Pick<ReplacementRequest, "drafted"> & { readonly options: TracedPublishOptions },
): Published {
  const { list } = model;
  addTrace(list, options);
  if (drafted === undefined) model.fireOverdue(tx, list, namespaceId);
  if (hasReplaceOption(options.replace)) {
    return model.publishReplacing(tx, { list, namespaceId, unindexed, drafted, debounce: options });
  }
  return { outcome: model.publish(tx, list, { namespaceId, knownIds: knownIdsOf(options) }) };
}

function knownIdsOf({ allowDuplicate = false }: PublishOptions): DuplicateIdPolicy {
  return allowDuplicate ? "allow" : "refuse";
}

function listErrors(list: EventList, events: readonly AnyEventInput[]): BatchReceipt["errors"] {
  const errors: BatchError[] = [];
  for (let index = 0; index < list.count; index++) {
    if (list.error[index] === eventErrorNumber.none) continue;
    const { code, message } = list.describe(index, events[index]);
    errors.push({ index, code, message });
  }
  return errors;
}
