/**
 * A PublishGroup as a change of a cross-shard transaction. The coordinator encodes it in time
 * slices, so that sending, storing and applying it take little time for each event.
 */
import { asBuffer } from "../../../base/as-buffer.ts";
import { pushToMapList } from "../../../base/maps.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { encodeEventBatch } from "../../../engine/events/batch-splitting.ts";
import { encodePublishChunk, publishListedChunk } from "../../../engine/events/publish-chunks.ts";
import type { Predictions } from "../../../engine/events/publish-chunks.ts";
import type { PublishGroup, PublishGroupTarget } from "../../../engine/events/publish-group.ts";
import type { EventsModel } from "../../../models/events/events-model.ts";
import { EventList } from "../../../models/events/messages/event-list.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";
import { listedEventId } from "../../../models/events/topics/child-set.ts";
import type { CancelledByDraft } from "../../../models/events/publish/replacement.ts";
import type { Transaction } from "../../../shard/transaction.ts";

/** A PublishChunk in base64, as a prepared transaction stores it. */
interface StoredChunk {
  readonly events: string;
  readonly count: number;
  readonly expected: Predictions;
}

export interface GroupedPublishes extends PublishGroupTarget {
  readonly kind: "publishes";
  readonly chunks: readonly StoredChunk[];
}

const list = new EventList();

/** The delays of the events start at `now`. */
export function* encodeGroup(group: PublishGroup, now: number): Steps<GroupedPublishes> {
  const { namespaceId, topic, options } = group;
  const chunks: StoredChunk[] = [];
  for (const publishes of group.chunks()) {
    const { events, expected } = encodePublishChunk(list, publishes, now);
    chunks.push({ events: asBuffer(events).toString("base64"), count: publishes.length, expected });
    yield;
  }
  return { kind: "publishes", namespaceId, topic, options, chunks };
}

export function eventCountOf({ chunks }: GroupedPublishes): number {
  return chunks.reduce((sum, { count }) => sum + count, 0);
}

/** Yields the ids of each chunk. */
export function* idsOfGroup({ chunks }: GroupedPublishes): Generator<string[]> {
  for (const chunk of chunks) {
    scan(chunk, list);
    yield Array.from({ length: list.count }, (_, at) => listedEventId(list, at));
  }
}

/**
 * Splits the chunks by the shards of their events. Returns undefined if an event has a priority or
 * a partition key, which a divided topic does not take.
 */
export function splitGroup(
  { chunks }: GroupedPublishes,
  shardOfPlacement: (placement: number) => number,
): Map<number, StoredChunk[]> | undefined {
  const parts = new Map<number, StoredChunk[]>();
  for (const chunk of chunks) {
    scan(chunk, list);
    const byShard = new Map<number, number[]>();
    for (let at = 0; at < list.count; at++) {
      const placement = list.placement[at] as number;
      if (list.priority[at] !== 0 || placement !== list.hash1[at]) return undefined;
      pushToMapList(byShard, shardOfPlacement(placement), at);
    }
    for (const [shard, positions] of byShard) pushToMapList(parts, shard, part(chunk, positions));
  }
  return parts;
}

/** Returns one chunk for each event. */
export function singleChunksOf({ chunks }: GroupedPublishes): StoredChunk[] {
  return chunks.flatMap((chunk) => {
    scan(chunk, list);
    return Array.from({ length: list.count }, (_, at) => part(chunk, [at]));
  });
}

interface GroupToPublish extends GroupedPublishes {
  readonly drafted?: CancelledByDraft | undefined;
  /** A transaction that is decided can no longer fail for a wrong prediction. */
  readonly isDecided?: boolean;
}

export function publishGroup(tx: Transaction, model: EventsModel, change: GroupToPublish): void {
  tx.savepoint(() => finishSteps(publishGroupInSteps(tx, model, change)));
}

/** If it throws, the caller must undo its changes. */
export function* publishGroupInSteps(
  tx: Transaction,
  model: EventsModel,
  change: GroupToPublish,
): Steps<void> {
  const { namespaceId, topic, options, drafted } = change;
  model.catalog.findOpen(topicRef(namespaceId, topic));
  for (const chunk of change.chunks) {
    const expected = change.isDecided === true ? [] : chunk.expected;
    scan(chunk, model.list);
    publishListedChunk(tx, model, { namespaceId, topic, options, expected, drafted });
    yield;
  }
}

function scan({ events }: StoredChunk, into: EventList): void {
  into.scanBatch(Buffer.from(events, "base64"));
}

/** Returns some events of the chunk that was scanned last. */
function part({ expected }: StoredChunk, positions: readonly number[]): StoredChunk {
  return {
    events: encodeEventBatch(list, positions).toString("base64"),
    count: positions.length,
    expected: expected.length === 0 ? expected : positions.map((at) => expected[at] ?? null),
  };
}
