/**
 * Lets calls on the meta shard reach the shard that has their topic. All calls pass here, so a move
 * needs no more than to hold new ones and wait for those that run.
 */
import { META } from "../../../cluster/slot-map.ts";
import type { Topic } from "../../../models/events/topics/topic.ts";
import type { TopicParts } from "./topic-parts.ts";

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
  readonly topics: () => readonly (Topic | undefined)[] | undefined;
  readonly isPublish?: boolean;
  /** It may wait for ever, and ends by itself when its topic is closed. */
  readonly isWait?: boolean;
}

export function shardOf(topic: Topic | undefined): number {
  return topic?.away ?? META;
}

export class TopicRoutes {
  /** The shards of the topics that are not on the meta shard, as far as that is durable. */
  readonly placed = new Map<number, number>();
  /** Replays that are open, by topic. */
  readonly readers = new Map<number, number>();
  readonly #parts: Pick<TopicParts, "links">;
  /** With the id of their topic, if they have one. */
  readonly #running = new Map<Promise<unknown>, number | undefined>();
  #hold: Hold | undefined;

  constructor(parts: Pick<TopicParts, "links">) {
    this.#parts = parts;
  }

  /** All topics are on the meta shard, and open. */
  get isCalm(): boolean {
    return this.placed.size === 0 && this.#hold === undefined;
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
  at<T>(find: () => Topic | undefined, work: (shard: number) => Promise<T>): Promise<T> {
    return this.run({ topics: () => [find()] }, () => work(shardOf(find())));
  }

  hold(topicId: number, what: "publishes" | "all"): void {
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
    for (const topic of topics ?? []) {
      const starting =
        shardOf(topic) === META ? undefined : this.#parts.links.whenUp(shardOf(topic));
      if (starting !== undefined) return starting;
    }
    return undefined;
  }
}

/** The topics by their shards, in order. */
export function byShard(topics: Iterable<Topic>): Map<number, Topic[]> {
  const shards = new Map<number, Topic[]>();
  for (const topic of topics) {
    const own = shards.get(shardOf(topic)) ?? [];
    shards.set(shardOf(topic), own);
    own.push(topic);
  }
  return shards;
}
