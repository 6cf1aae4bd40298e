/**
 * Tracks the pending events and bytes of the topics in a namespace and its descendants. Between
 * recounts, publishes are added and nothing is subtracted. The totals are therefore upper bounds,
 * and a recount is only needed before rejecting a write.
 */
import type { EventsModel } from "../../models/events/events-model.ts";
import { namespaceAndDatabaseIds } from "../../models/namespaces/databases.ts";
import { subtreeNamespaceIds } from "../../models/namespaces/namespaces.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView } from "../../store/base-tree.ts";

/** The age at which counts are stale, because events fire and retention removes them. */
const STALE_MS = 1_000;
/**
 * Up to this many partitions are recounted on every request. With more, recounts are spaced 1 ms
 * apart per PARTITIONS_PER_MS partitions.
 */
const FEW_PARTITIONS = 1_000;
const PARTITIONS_PER_MS = 100;
/** Looking up a namespace costs as much as counting this many partitions. */
const NAMESPACE_PARTITIONS = 20;

export interface TopicUsageMeterDependencies {
  readonly shard: Pick<Shard, "tip">;
  readonly clock: Pick<Clock, "monotonic">;
  readonly model: Pick<EventsModel, "catalog">;
}

/** Maps the id of each topic to a value that changes when its rows arrive on this shard or leave it. */
export type TopicPlacement = ReadonlyMap<number, boolean>;

export class TopicUsageMeter {
  pending = 0;
  bytes = 0;
  placement: TopicPlacement = new Map();
  readonly #deps: TopicUsageMeterDependencies;
  readonly #path: string;
  #countedAt = -Infinity;
  #cooldownMs = 0;
  #isInvalid = false;

  constructor(deps: TopicUsageMeterDependencies, path: string) {
    this.#deps = deps;
    this.#path = path;
  }

  get isStale(): boolean {
    return this.#isInvalid || this.#deps.clock.monotonic() - this.#countedAt >= STALE_MS;
  }

  /** Must be called when an operation that may have recounted is undone, with its removals. */
  invalidate(): void {
    this.#isInvalid = true;
  }

  add(pending: number, bytes: number): void {
    this.pending += pending;
    this.bytes += bytes;
  }

  /** Recounts the totals, unless an expensive recount ran very recently. */
  count(tree: ReadView = this.#deps.shard.tip): void {
    const { clock, model } = this.#deps;
    const now = clock.monotonic();
    if (now - this.#countedAt < this.#cooldownMs) return;
    let pending = 0;
    let bytes = 0;
    let work = 0;
    const placement = new Map<number, boolean>();
    for (const id of subtreeNamespaceIds(tree, this.#path)) {
      work += NAMESPACE_PARTITIONS;
      const topics = namespaceAndDatabaseIds(id).flatMap((each) => [
        ...model.catalog.topicsIn(each),
      ]);
      for (const { id: topicId, away, partitions, backlog } of topics) {
        placement.set(topicId, away === undefined);
        work += partitions.length;
        for (const events of [...partitions, ...backlog]) {
          pending += events.pending;
          bytes += events.bytes;
        }
      }
    }
    this.pending = pending;
    this.bytes = bytes;
    this.placement = placement;
    this.#countedAt = now;
    this.#isInvalid = false;
    this.#cooldownMs = work <= FEW_PARTITIONS ? 0 : work / PARTITIONS_PER_MS;
  }
}
