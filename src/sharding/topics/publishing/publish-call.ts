/** Represents any kind of publish request as plain data, and splits it among shards. */
import { asBuffer } from "../../../base/as-buffer.ts";
import { pushToMapList } from "../../../base/maps.ts";
import { awaitAllWrites } from "../../../base/outcome.ts";
import { encodePublishOptions, hasReplaceOption } from "../../../engine/events/publish-options.ts";
import { EventList } from "../../../models/events/messages/event-list.ts";
import { ProtobufFieldReader } from "../../../models/events/messages/field-reader.ts";
import { withScheduleTime } from "../../../models/events/messages/schedule-time.ts";
import {
  encodeEventBatch,
  splitEncodedBatch,
  mergeBatchReceipts,
} from "../../../engine/events/batch-splitting.ts";
import type {
  BatchReceipt,
  PublishOptions,
  PublishReceipt,
} from "../../../engine/events/events-api.ts";
import type { TopicCallArguments } from "../routing/topic-calls.ts";

const EVENTS = 1;
const TOPIC = 4;

type PublishName = "publish" | "publishEncoded" | "publishBatch" | "publishBatchEncoded";

export type PublishCall = {
  [Name in PublishName]: { readonly call: Name; readonly args: TopicCallArguments<Name> };
}[PublishName];

export type AnyPublishReceipt = PublishReceipt | BatchReceipt;

/** The events of a request that go to the same target. */
export interface PerTargetPublish<Target> {
  readonly target: Target;
  /** The positions of these events in the whole request. */
  readonly positions: readonly number[];
  readonly request: PublishCall;
}

const list = new EventList();

/**
 * Returns the distinct topics of a request, including values that are not valid names. Throws
 * INVALID_ARGUMENT.
 */
export function topicsOfPublishCall({ call, args }: PublishCall): readonly unknown[] {
  if (call === "publish") return [args[0]?.topic];
  if (call === "publishBatch") {
    return Array.isArray(args[0]) ? [...new Set(args[0].map((event) => event?.topic))] : [];
  }
  const bytes = asBuffer(args[0]);
  const event = new ProtobufFieldReader();
  if (call === "publishEncoded") {
    return [bytes.toString("utf8", ...topicIn(event.over(bytes, 0, bytes.length)))];
  }
  const reader = new ProtobufFieldReader().over(bytes, 0, bytes.length);
  const names = new Set<string>();
  let lastStart = 0;
  let lastEnd = -1;
  while (reader.next()) {
    if (reader.field !== EVENTS || reader.wireType !== 2) continue;
    const [from, to] = topicIn(event.over(bytes, reader.start, reader.end));
    let isSame = to - from === lastEnd - lastStart;
    for (let k = 0; isSame && from + k < to; k++) isSame = bytes[from + k] === bytes[lastStart + k];
    lastStart = from;
    lastEnd = to;
    if (!isSame) names.add(bytes.toString("utf8", from, to));
  }
  return [...names];
}

function topicIn(event: ProtobufFieldReader): readonly [start: number, end: number] {
  let start = 0;
  let end = 0;
  try {
    while (event.next()) {
      if (event.field === TOPIC && event.wireType === 2) {
        start = event.start;
        end = event.end;
      }
    }
  } catch {
    // Ignore a malformed event here. The shard that receives it reports the error.
  }
  return [start, end];
}

/**
 * Parses the request's events into a shared list, which is valid until the next call. Throws the
 * errors that the publish would.
 */
export function parsePublishCallEvents({ call, args }: PublishCall, now: number): EventList {
  if (call === "publish") list.encodeAll([args[0]], now);
  else if (call === "publishBatch") list.encodeAll(args[0], now);
  else if (call === "publishBatchEncoded") list.scanBatch(args[0]);
  else list.scanOne(args[1]?.delayMs === undefined ? args[0] : withScheduleTime(args[0], now));
  if (call !== "publishBatchEncoded") {
    const options: PublishOptions = args[1] ?? {};
    list.allowDuplicate = options.allowDuplicate === true;
    list.replace = hasReplaceOption(options.replace);
  }
  return list;
}

/** Splits a request by target. `targets` has one entry for each of the request's `events`. */
export function splitPublishByTarget<Target>(
  request: PublishCall,
  events: EventList,
  targets: readonly Target[],
): PerTargetPublish<Target>[] {
  const all = new Map<Target, number[]>();
  for (const [at, target] of targets.entries()) {
    pushToMapList(all, target, at);
  }
  return Array.from(all, ([target, positions]) => {
    const part = all.size === 1 ? request : cut(request, events, positions);
    return { target, positions, request: part };
  });
}

function cut(request: PublishCall, events: EventList, positions: readonly number[]): PublishCall {
  const { call, args } = request;
  if (call === "publishBatchEncoded") {
    const options = encodePublishOptions(splitEncodedBatch(args[0]).options);
    return { call, args: [encodeEventBatch(events, positions, options), args[1]] };
  }
  if (call !== "publishBatch") return request;
  const some = positions.map((at) => args[0][at] as (typeof args)[0][number]);
  return { call, args: [some, args[1]] };
}

/** Waits for all parts of a split request, and merges their receipts. */
export async function mergePublishReceipts(
  shares: readonly Pick<PerTargetPublish<unknown>, "positions">[],
  sent: readonly Promise<AnyPublishReceipt>[],
): Promise<AnyPublishReceipt> {
  const [only, other] = sent;
  if (only !== undefined && other === undefined) return only;
  const receipts = (await awaitAllWrites(sent)) as BatchReceipt[];
  return mergeBatchReceipts(receipts, (share, index) => shares[share]?.positions[index] ?? 0);
}
