/**
 * Tracks the pending events and bytes of the topics in a namespace and its descendants. Between
 * recounts, publishes are added and nothing is subtracted. The totals are therefore upper bounds,
 * and a recount is only needed before rejecting a write.
 */
import { must } from "../../base/assert.ts";
import { finishSteps } from "../../base/steps.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import { baseNamespaceId, namespaceAndDatabaseIds } from "../../models/namespaces/databases.ts";
import { subtreeNamespaceIds } from "../../models/namespaces/namespaces.ts";
import { isInSubtree, namespaceIdTable } from "../../models/namespaces/paths-by-id.ts";
import { globalNamespaceId } from "../../models/namespaces/rows.ts";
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
const FEW_NAMESPACES = FEW_PARTITIONS / NAMESPACE_PARTITIONS;
/** Reading a namespace costs as much as this many lookups in the index of ids. */
const LOOKUPS_PER_READ = 50;

export interface TopicUsageMeterDependencies {
  readonly shard: Pick<Shard, "tip" | "idIndexes">;
  readonly clock: Pick<Clock, "monotonic">;
  readonly model: Pick<EventsModel, "catalog">;
}

/** Maps the id of each topic to a value that changes when its rows arrive on this shard or leave it. */
export type TopicPlacement = ReadonlyMap<number, boolean>;
/** Thousands of meters are created together at a start, so they share their first value. */
export const noTopics: TopicPlacement = new Map();

export class TopicUsageMeter {
  pending = 0;
  bytes = 0;
  /** It is replaced only when it changes. */
  placement: TopicPlacement = noTopics;
  /** Whether events were cancelled since the last count. Only reports to other shards need that. */
  mayHaveShrunk = false;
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
    const namespaces = this.#findNamespaces(tree);
    let { work } = namespaces;
    let pending = 0;
    let bytes = 0;
    let isPlacementSame = true;
    const topics: Topic[] = [];
    for (const id of namespaces.ids) {
      for (const topic of model.catalog.topicsIn(id)) {
        topics.push(topic);
        isPlacementSame &&= this.placement.get(topic.id) === (topic.away === undefined);
        work += topic.partitions.length;
        for (const sets of [topic.partitions, topic.backlog]) {
          for (const events of sets) {
            pending += events.pending;
            bytes += events.bytes;
          }
        }
      }
    }
    this.pending = pending;
    this.bytes = bytes;
    if (!isPlacementSame || topics.length !== this.placement.size)
      this.placement = new Map(topics.map(({ id, away }) => [id, away === undefined]));
    this.#countedAt = now;
    this.#isInvalid = this.mayHaveShrunk = false;
    this.#cooldownMs = work <= FEW_PARTITIONS ? 0 : work / PARTITIONS_PER_MS;
  }

  /**
   * Returns the namespaces that may have topics. A large tree is not read: the namespaces that have
   * topics, whose number is limited, are looked up in the index of ids instead.
   */
  #findNamespaces(tree: ReadView): { readonly ids: readonly number[]; readonly work: number } {
    const { shard, model } = this.#deps;
    const { namespaceIds } = model.catalog;
    // The index does not have the changes of the running operation.
    const countMax =
      tree === shard.tip ? FEW_NAMESPACES + namespaceIds.size / LOOKUPS_PER_READ : Infinity;
    const read = finishSteps(subtreeNamespaceIds(tree, this.#path, countMax));
    if (read.length <= countMax)
      return {
        ids: read.flatMap(namespaceAndDatabaseIds),
        work: read.length * NAMESPACE_PARTITIONS,
      };
    const index = shard.idIndexes.of(namespaceIdTable);
    const keyOf = (id: number) => index.keyOf(id);
    const ids = [globalNamespaceId, ...namespaceIds.keys()].filter((id) =>
      isInSubtree(baseNamespaceId(id), must(read[0]), keyOf),
    );
    return { ids, work: FEW_PARTITIONS + namespaceIds.size };
  }
}
