/**
 * Finds the running events that a debounced replacement waits for. A reschedule leaves them alone,
 * because it would abort the attempt, and publish a copy that is outdated already.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import type { DedupIndex } from "../dedup/dedup.ts";
import { findEventsById } from "../dedup/find-event.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { Delivery } from "../groups/group.ts";
import { hasSuccessors, staysSuccessor } from "../topics/successors.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { RecentBlocks, storedEventIn } from "../topics/lookup.ts";
import type { Topic } from "../topics/topic.ts";
import { FiredEventStateReader } from "./fired-states.ts";

export interface AwaitedEventFinderDependencies {
  readonly catalog: TopicCatalog;
  readonly dedup: DedupIndex;
  readonly open: Iterable<Delivery>;
}

/** An instance is valid until a block is written. */
export class AwaitedEventFinder {
  readonly #view: ReadView;
  readonly #deps: AwaitedEventFinderDependencies;
  readonly #states: FiredEventStateReader;
  readonly #blocks = new RecentBlocks();
  /** The topics that were checked, by id. The value is undefined if a topic has no successors. */
  readonly #topics = new Map<number, Topic | undefined>();

  constructor(view: ReadView, deps: AwaitedEventFinderDependencies) {
    this.#view = view;
    this.#deps = deps;
    this.#states = new FiredEventStateReader(view, deps.open);
  }

  isAwaited(location: EventLocation): boolean {
    const topic = this.#findWithSuccessors(location.partition.topic.id);
    if (topic === undefined || !this.#isHeld(location)) return false;
    const stored = this.#read(location);
    if (stored === undefined) return false;
    const id = stored.bytes.toString("utf8", stored.idStart, stored.idEnd);
    const views = { tip: this.#view, view: this.#view, blocks: this.#blocks };
    return findEventsById(views, this.#deps.dedup, { topic, id }).places.some((place) => {
      const other = this.#read(place);
      return other !== undefined && staysSuccessor(place.partition, other.due);
    });
  }

  #findWithSuccessors(id: number): Topic | undefined {
    if (!this.#topics.has(id)) {
      const topic = this.#deps.catalog.byId(id);
      this.#topics.set(id, topic && hasSuccessors(this.#view, topic) ? topic : undefined);
    }
    return this.#topics.get(id);
  }

  #isHeld({ partition, offset }: EventLocation): boolean {
    for (const group of partition.positions)
      if (!group.ephemeral && this.#states.holderOf(group, offset) !== undefined) return true;
    return false;
  }

  #read({ partition, offset }: EventLocation) {
    return storedEventIn(this.#blocks.find(this.#view, partition, offset), offset);
  }
}
