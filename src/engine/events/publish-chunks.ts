/** Encodes and stores the chunks of a PublishGroup. */
import { eventErrorNumber } from "../../models/events/messages/event-error.ts";
import type { EventList } from "../../models/events/messages/event-list.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { CancelledByDraft } from "../../models/events/publish/replacement.ts";
import { listedEventId } from "../../models/events/topics/child-set.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { encodeEventBatch } from "./batch-splitting.ts";
import { checkDuplicatePrediction } from "./duplicate-prediction.ts";
import type { DuplicatePrediction } from "./duplicate-prediction.ts";
import { publishListInTransaction } from "./event-publishing.ts";
import type { GroupedPublish, PublishGroupTarget } from "./publish-group.ts";
import { hasReplaceOption } from "./publish-options.ts";

/** The answer that the client has received for each event. An empty list checks nothing. */
export type Predictions = readonly (DuplicatePrediction | null)[];

export interface PublishChunk {
  /** A PublishBatchRequest. */
  readonly events: Uint8Array;
  readonly expected: Predictions;
}

/** Fills the list. The delays of the events start at `now`. Throws INVALID_ARGUMENT. */
export function listPublishes(
  list: EventList,
  publishes: readonly GroupedPublish[],
  now: number,
): Predictions {
  const events = publishes.map(({ event }) => event);
  list.encodeAll(events, now);
  for (const [at, event] of events.entries())
    if (list.error[at] !== eventErrorNumber.none) throw list.refusal(at, event);
  const hasPredictions = publishes.some(({ expected }) => expected !== undefined);
  return hasPredictions ? publishes.map(({ expected }) => expected ?? null) : [];
}

export function encodePublishChunk(
  list: EventList,
  publishes: readonly GroupedPublish[],
  now: number,
): PublishChunk {
  const expected = listPublishes(list, publishes, now);
  return { events: encodeEventBatch(list, [...publishes.keys()]), expected };
}

export interface ListedChunk {
  readonly expected: Predictions;
  /** The result of DraftedReplacement.apply(). */
  readonly drafted: CancelledByDraft | undefined;
}

/** Publishes the events in the model's list. */
export function publishListedChunk(
  tx: Transaction,
  model: EventsModel,
  { namespaceId, topic, options, expected, drafted }: PublishGroupTarget & ListedChunk,
): void {
  const { duplicate } = publishListInTransaction(tx, model, { namespaceId, options, drafted });
  if (hasReplaceOption(options.replace)) return;
  for (const [at, prediction] of expected.entries()) {
    if (prediction === null) continue;
    const event = { topic, id: listedEventId(model.list, at) };
    checkDuplicatePrediction(prediction, duplicate[at] === 1, event);
  }
}
