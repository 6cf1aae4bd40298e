/**
 * Lets the calls of one process reach the shards that have their topics. All processes know where
 * these are (shared-places.ts), so a move needs no more than to hold new calls and wait for those
 * that run.
 */
import { META } from "../../cluster/slot-map.ts";
import type { TopicParts } from "./topic-parts.ts";
import { byShard, shardsOf } from "./topic-place.ts";
import type { TopicPlace } from "./topic-place.ts";

export type Held = "publishes" | "all";

interface Hold {
  readonly topicId: number;
  /** False: only publishes wait. */
  isForAll: boolean;
  readonly over: Promise<void>;
  readonly end: () => void;
  readonly first: (() => Promise<unknown>)[];
}

export interface CallPlace {
  /** The topics that it is about, as they are now. Undefined: any. */
  readonly topics: () => readonly (TopicPlace | undefined)[] | undefined;
  readonly isPublish?: boolean;
  /** It may wait for ever, and ends by itself when its topic is closed. */
  readonly isWait?: boolean;
}

export class TopicRoutes {
  /** The topics that other shards than the meta shard have something of, as far as is durable. */
  readonly placed = new Map<number, TopicPlace>();
  /** On the meta shard, by id: new topics that their shards do not have yet. */
  readonly creating = new Map<number, Promise<void>>();
  /** Replays that are open, by topic. */
  readonly readers = new Map<number, number>();
  readonly #parts: Pick<TopicParts, "links">;
  /** With the id of their topic, if they have one. */
  readonly #running = new Map<Promise<unknown>, number | undefined>();
  #hold: Hold | undefined;

  constructor(parts: Pick<TopicParts, "links">) {
    this.#parts = parts;
  }

  /** The shards beside the meta shard that have topics. */
  get others(): readonly number[] {
    return [...byShard(this.placed.values()).keys()].filter((shard) => shard !== META);
  }

  /** Runs work as soon as its topics stay where they are until it is done; mostly at once. */
  async run<T>(place: CallPlace, work: () => Promise<T>): Promise<T> {
    let topics = place.topics();
    for (let wait = this.#wait(place, topics); wait; wait = this.#wait(place, topics)) {
      await wait;
      topics = place.topics();
    }
    const done = work();
    if (place.isWait === true) return done;
    this.#running.set(done, topics?.length === 1 ? topics[0]?.id : undefined);
    try {
      return await done;
    } finally {
      this.#running.delete(done);
    }
  }

  /** The same for one topic, or none. */
  at<Found extends TopicPlace | undefined, T>(
    find: () => Found,
    work: (topic: Found) => Promise<T>,
  ): Promise<T> {
    return this.run({ topics: () => [find()] }, () => work(find()));
  }

  mustWait(place: CallPlace): boolean {
    return this.#wait(place, place.topics()) !== undefined;
  }

  hold(topicId: number, what: Held): void {
    let end = (): void => {};
    const over = this.#hold?.over ?? new Promise<void>((resolve) => (end = resolve));
    this.#hold ??= { topicId, isForAll: false, over, end, first: [] };
    this.#hold.isForAll = what === "all";
  }

  /** Runs work that the calls which are held must not overtake; at once if there are none. */
  ahead(topicId: number, work: () => Promise<void>): Promise<void> {
    const hold = this.#hold;
    if (hold?.topicId !== topicId) return work();
    return new Promise((resolve, reject) => hold.first.push(() => work().then(resolve, reject)));
  }

  /** The topic is open again, but calls are still held. */
  async runAhead(): Promise<void> {
    await Promise.all(this.#hold?.first.splice(0).map((work) => work()) ?? []);
  }

  release(): void {
    void this.runAhead();
    this.#hold?.end();
    this.#hold = undefined;
  }

  /** What to wait for while the topic is about to be somewhere else. */
  held(topicId: number): Promise<void> | undefined {
    return this.#hold?.topicId === topicId ? this.#hold.over : undefined;
  }

  /** Resolves when the calls are over that may be about the topic, or about any. */
  async drained(topicId?: number): Promise<void> {
    const calls = [...this.#running].filter(([, id]) => (id ?? topicId) === (topicId ?? id));
    await Promise.allSettled(calls.map(([call]) => call));
  }

  #wait(place: CallPlace, topics: ReturnType<CallPlace["topics"]>): Promise<void> | undefined {
    const hold = this.#hold;
    if (hold !== undefined && (hold.isForAll || place.isPublish === true)) {
      if (topics?.some((topic) => topic?.id === hold.topicId) ?? true) return hold.over;
    }
    const { links } = this.#parts;
    let starting = links.whenUp(META);
    for (const topic of topics ?? []) {
      if (topic !== undefined) starting ??= this.creating.get(topic.id);
      for (const shard of shardsOf(topic)) starting ??= links.whenUp(shard);
    }
    return starting;
  }
}
