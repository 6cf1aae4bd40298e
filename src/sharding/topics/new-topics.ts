/**
 * On the meta shard: moves each new topic to the least loaded shard. Any operation can create a
 * topic, also inside a transaction, so it is created here and moved while it is still small. No
 * call waits for that. A topic that cannot move at that time stays.
 */
import { META } from "../../cluster/slot-map.ts";
import { sleep } from "../../ports/sleep.ts";
import type { LoadBalancer } from "../placement/load-balancer.ts";
import type { TopicMover } from "./topic-mover.ts";
import type { TopicParts } from "./topic-parts.ts";

/** A move costs time for each topic of the database, so the pause between two grows with them. */
const PAUSE_MS_PER_TOPIC = 0.02;

export interface NewTopicsParts extends Pick<TopicParts, "model" | "clock" | "links"> {
  readonly mover: TopicMover;
  readonly loadBalancer: LoadBalancer;
  /** Throws if the topic must not go there. */
  readonly check: (topicId: number, to: number) => void;
}

export class NewTopics {
  readonly #parts: NewTopicsParts;
  /** Ids, oldest first. */
  readonly #waiting = new Set<number>();
  #isPlacing = false;

  constructor(parts: NewTopicsParts) {
    this.#parts = parts;
    parts.model.onTopicCreated.add(({ id }) => {
      if (parts.loadBalancer.mode() === "off") return;
      this.#waiting.add(id);
      parts.clock.soon(() => void this.place());
    });
  }

  /** Those that the meta shard has only for the moment. */
  get count(): number {
    return [...this.#waiting].filter((id) => this.#isReady(id)).length;
  }

  /** An operator has chosen its shard. */
  forget(topicId: number): void {
    this.#waiting.delete(topicId);
  }

  /** Also to be called now and then, for topics that had only consumers until now. */
  async place(): Promise<void> {
    if (this.#isPlacing) return;
    const { model, clock, links } = this.#parts;
    this.#isPlacing = true;
    for (const id of this.#waiting) {
      if (links.isClosed) return;
      if (model.catalog.byId(id)?.awaited !== undefined) continue;
      if (this.#isReady(id)) await this.#move(id).catch(() => {});
      this.#waiting.delete(id);
      await sleep(clock, model.catalog.size * PAUSE_MS_PER_TOPIC);
    }
    this.#isPlacing = false;
  }

  #isReady(topicId: number): boolean {
    const topic = this.#parts.model.catalog.byId(topicId);
    return topic?.isWhole === true && topic.awaited === undefined;
  }

  async #move(topicId: number): Promise<void> {
    const { mover, loadBalancer } = this.#parts;
    const to = loadBalancer.leastLoadedShard();
    const check = (): void => {
      if (!this.#waiting.has(topicId)) throw new Error("The topic was placed manually");
      this.#parts.check(topicId, to);
    };
    if (to !== META) await mover.move({ topicId, to, isNeeded: false, check });
  }
}
