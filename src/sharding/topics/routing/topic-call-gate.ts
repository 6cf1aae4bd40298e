/**
 * Synchronizes one process's topic calls with moves and restarts. All processes know the topics'
 * locations (topic-location-directory.ts), so a move only has to pause new calls and wait for the
 * running calls.
 */
import { META_SHARD } from "../../../cluster/slot-map.ts";
import type { TopicRoutingDependencies } from "./topic-dependencies.ts";
import { topicsByShard, shardsOfTopic } from "./topic-location.ts";
import type { TopicLocation } from "./topic-location.ts";
import { MoveGate } from "../../routing/move-gate.ts";

export type PausedCallKind = "publishes" | "all";

interface Hold {
  readonly topicId: number;
  /** Whether all calls wait. Otherwise only publishes do. */
  isForAll: boolean;
  readonly first: (() => Promise<unknown>)[];
}

export interface TopicCallScope {
  /**
   * Returns the current locations of the call's topics, or undefined if the call may use any topic.
   */
  readonly topics: () => readonly (TopicLocation | undefined)[] | undefined;
  readonly isPublish?: boolean;
  /** A commit without topics changes batches. Any other such call runs on the meta shard. */
  readonly isCommit?: boolean;
  /**
   * Whether the call may block indefinitely, like a long poll. A move does not wait for such a
   * call, which ends when the old shard stops serving the topic.
   */
  readonly isWait?: boolean;
}

export class TopicCallGate {
  /**
   * The durably stored locations of the topics that are at least partly outside of the meta shard.
   */
  readonly remoteTopics = new Map<number, TopicLocation>();
  /**
   * The pending creations of new topics on other shards, by topic id. Only the meta shard has any.
   */
  readonly creating = new Map<number, Promise<void>>();
  /** The number of open replays, by topic id. */
  readonly readers = new Map<number, number>();
  readonly #deps: Pick<TopicRoutingDependencies, "links" | "feed">;
  readonly #gate: MoveGate;
  #hold: Hold | undefined;

  constructor(deps: Pick<TopicRoutingDependencies, "links" | "feed">, gate = new MoveGate()) {
    this.#gate = gate;
    this.#deps = deps;
  }

  /** The shards other than the meta shard that have topics. */
  get others(): readonly number[] {
    return [...topicsByShard(this.remoteTopics.values()).keys()].filter(
      (shard) => shard !== META_SHARD,
    );
  }

  /**
   * Runs `work` once its topics are available, which is usually immediately, and keeps them from
   * moving until it ends.
   */
  async run<T>(scope: TopicCallScope, work: () => Promise<T>): Promise<T> {
    let topics = scope.topics();
    for (let wait = this.#wait(scope, topics); wait; wait = this.#wait(scope, topics)) {
      await wait;
      topics = scope.topics();
    }
    const done = work();
    if (scope.isWait === true) return done;
    return await this.#gate.track(done, "topic", topics?.length === 1 ? topics[0]?.id : undefined);
  }

  /** Calls run() for a single topic, which may not exist. */
  at<Found extends TopicLocation | undefined, T>(
    find: () => Found,
    work: (topic: Found) => Promise<T>,
  ): Promise<T> {
    return this.run({ topics: () => [find()] }, () => work(find()));
  }

  mustWait(scope: TopicCallScope): boolean {
    return this.#wait(scope, scope.topics()) !== undefined;
  }

  hold(topicId: number, what: PausedCallKind): void {
    this.#hold ??= { topicId, isForAll: false, first: [] };
    this.#gate.hold("topic", this.#hold.topicId);
    this.#hold.isForAll = what === "all";
  }

  /**
   * Queues `work` to run before the calls that a move of the topic has paused. It runs immediately
   * if they are not paused.
   */
  ahead(topicId: number, work: () => Promise<void>): Promise<void> {
    const hold = this.#hold;
    if (hold?.topicId !== topicId) return work();
    return new Promise((resolve, reject) => hold.first.push(() => work().then(resolve, reject)));
  }

  /**
   * Runs the work that ahead() has queued. It is called at the end of a move, when the shards serve
   * the topic again but other calls are still paused.
   */
  async runAhead(): Promise<void> {
    await Promise.all(this.#hold?.first.splice(0).map((work) => work()) ?? []);
  }

  release(): void {
    void this.runAhead();
    this.#gate.release("topic");
    this.#hold = undefined;
  }

  /**
   * Returns a promise that resolves when a move lets the topic's calls resume, or undefined if they
   * are not paused.
   */
  held(topicId: number): Promise<void> | undefined {
    return this.#gate.held("topic", topicId);
  }

  /**
   * Waits for the running calls that may use the topic, or for all running calls if no topic is
   * given.
   */
  drained(topicId?: number): Promise<void> {
    return this.#gate.drained("topic", topicId);
  }

  #wait(
    scope: TopicCallScope,
    topics: ReturnType<TopicCallScope["topics"]>,
  ): Promise<void> | undefined {
    const hold = this.#hold;
    if (hold !== undefined && (hold.isForAll || scope.isPublish === true)) {
      if (topics?.some((topic) => topic?.id === hold.topicId) ?? true)
        return this.held(hold.topicId);
    }
    const { links, feed } = this.#deps;
    const hasOwner = topics?.length !== 0 || scope.isCommit === true;
    const isLeased = feed?.isOnLease === true && hasOwner && topics?.includes(undefined) === false;
    let starting = isLeased ? undefined : links.whenUp(META_SHARD);
    for (const topic of topics ?? []) {
      if (topic !== undefined) starting ??= this.creating.get(topic.id);
      for (const shard of shardsOfTopic(topic)) starting ??= links.whenUp(shard);
    }
    return starting;
  }
}
