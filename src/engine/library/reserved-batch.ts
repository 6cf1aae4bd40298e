/**
 * Prepares a large batch of an interactive transaction in time slices, so that its commit is short.
 * See models/events/results/large-batches.ts.
 */
import { isBytes } from "../../base/any-realm.ts";
import { must } from "../../base/assert.ts";
import { pushToMapList } from "../../base/maps.ts";
import { eventErrorNumber } from "../../models/events/messages/event-error.ts";
import { EventList } from "../../models/events/messages/event-list.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import { BATCH_CHILDREN_PER_CHUNK } from "../../models/events/results/batch-rows.ts";
import { encodeChildChunk } from "../../models/events/topics/child-set.ts";
import type { ReservedChildren } from "../../models/events/results/large-batches.ts";
import type { AnyEventInput } from "../events/events-api.ts";
import type { EventsModel } from "../../models/events/events-model.ts";

/** Up to this many children are published by the commit itself, in about 10 ms. */
export const SMALL_BATCH_CHILDREN_MAX = 1000;
const CHUNK_PAYLOAD_BYTES = 256 * 1024;

/** The reservations of the shard that has a topic. */
export interface ChildReservationCalls {
  reserve(topic: TopicRef, chunk: Uint8Array, key: string | undefined): Promise<string>;
  /** Ends a reservation. If it was committed, this resolves when its children are published. */
  release(topic: TopicRef, key: string): Promise<void>;
}

export function localReservations({ largeBatches }: Pick<EventsModel, "largeBatches">) {
  const calls: ChildReservationCalls = {
    reserve: async (topic, chunk, key) => largeBatches.reserve(topic, chunk, key),
    release: async (topic, key) => {
      largeBatches.release(key);
      await largeBatches.backlog.whenPublished(topic);
    },
  };
  return calls;
}

export interface BatchReserverDependencies {
  readonly calls: ChildReservationCalls;
  now(): number;
  /** Waits for the next time slice. Throws if the transaction has ended. */
  pause(): Promise<void>;
}

/** The reservations of one transaction. */
export class BatchReserver {
  readonly #deps: BatchReserverDependencies;
  readonly #list = new EventList();
  readonly #held: { readonly ref: TopicRef; readonly key: string }[] = [];

  constructor(deps: BatchReserverDependencies) {
    this.#deps = deps;
  }

  /** Throws INVALID_ARGUMENT unless all children can be published. */
  async reserve(namespaceId: number, children: readonly AnyEventInput[]) {
    const now = this.#deps.now();
    const byTopic = new Map<string, number[]>();
    for (const [index, child] of children.entries()) pushToMapList(byTopic, child?.topic, index);
    const reserved: ReservedChildren[] = [];
    let bytes = 0;
    for (const [topic, all] of byTopic) {
      let key: string | undefined;
      for (const indexes of chunksOf(all, children)) {
        await this.#deps.pause();
        const chunk = this.#encode(children, indexes, now);
        const ref = topicRef(namespaceId, topic);
        const isFirst = key === undefined;
        key = await this.#deps.calls.reserve(ref, chunk, key);
        if (isFirst) this.#held.push({ ref, key });
        bytes += chunk.length;
      }
      reserved.push({ topic, key: must(key) });
    }
    return { reserved, bytes };
  }

  /** Never rejects: the transaction's outcome is settled, and the shard publishes what is left. */
  async release(): Promise<void> {
    const { calls } = this.#deps;
    await Promise.allSettled(this.#held.splice(0).map(({ ref, key }) => calls.release(ref, key)));
  }

  #encode(children: readonly AnyEventInput[], indexes: readonly number[], now: number): Buffer {
    const list = this.#list;
    const events = indexes.map((index) => children[index] as AnyEventInput);
    list.encodeAll(events, now);
    for (const [i, event] of events.entries())
      if (list.error[i] !== eventErrorNumber.none) throw list.refusal(i, event);
    return encodeChildChunk(list, indexes);
  }
}

function* chunksOf(indexes: readonly number[], children: readonly AnyEventInput[]) {
  let chunk: number[] = [];
  let bytes = 0;
  for (const index of indexes) {
    // The children have not been validated yet.
    const payload = children[index]?.payload;
    if (typeof payload === "string" || isBytes(payload)) bytes += payload.length;
    if (chunk.push(index) < BATCH_CHILDREN_PER_CHUNK && bytes < CHUNK_PAYLOAD_BYTES) continue;
    yield chunk;
    chunk = [];
    bytes = 0;
  }
  if (chunk.length > 0) yield chunk;
}
