/**
 * On the meta shard: the changes of events in a transaction of the library. They are routed only at
 * commit, which a move waits for, so a move causes no conflict.
 */
import { pushTo } from "../../base/maps.ts";
import type { Service } from "../../cluster/links.ts";
import { META } from "../../cluster/slot-map.ts";
import type { SpreadEvents } from "../../engine/library/conversation.ts";
import type { EventChange } from "../../engine/library/event-change.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import { activeTrace } from "../../ports/trace-context.ts";
import { voided } from "../links/own-shard.ts";
import { notDone } from "../transactions/coordinator.ts";
import type { Coordinator } from "../transactions/coordinator.ts";
import type { ChangeCalls, TopicChange } from "./prepared-events.ts";
import type { RoutingParts } from "./routed-events.ts";
import { shardOf } from "./topic-place.ts";

export interface ChangesParts extends Pick<RoutingParts, "model" | "routes" | "placer"> {
  readonly service: Service<ChangeCalls>;
  readonly coordinator: Coordinator;
}

export class RoutedChanges implements SpreadEvents {
  readonly #parts: ChangesParts;
  /** In their order, with their namespaces. */
  readonly #changes = new Map<EventChange, number>();
  readonly #sent = new Set<EventChange>();

  constructor(parts: ChangesParts) {
    this.#parts = parts;
  }

  async add(namespaceId: number, change: EventChange): Promise<void> {
    const { placer, model } = this.#parts;
    if (change.kind === "batch") {
      const { join, children } = change.batch;
      const names = new Set([join, ...children].map(({ topic }) => topic));
      await Promise.all(Array.from(names, (name) => placer.claim(topicRef(namespaceId, name))));
      return;
    }
    this.#changes.set(change, namespaceId);
    const topic = this.#topicOf(change, namespaceId);
    if (topic === undefined) return;
    // A delivery of several events cannot be found after a restart, so it cannot be prepared.
    const isOfMany = change.kind === "settle" && !model.dispatcher.open.placeOf(change.deliveryId);
    await (isOfMany ? placer.claim(topic.ref) : placer.gather(topic));
  }

  async committing(commit: () => Promise<unknown>): Promise<void> {
    if (this.#changes.size === 0) return void (await commit());
    const { routes, coordinator } = this.#parts;
    const topics = () => [...new Set(Array.from(this.#changes, (each) => this.#topicOf(...each)))];
    const work = async (): Promise<void> => {
      await this.#send().catch((error: unknown) => {
        coordinator.rollback();
        throw notDone(error);
      });
      await commit();
    };
    await routes.run({ topics }, work).finally(() => this.clear());
  }

  wasSent(change: EventChange): boolean {
    return this.#sent.has(change);
  }

  clear(): void {
    this.#changes.clear();
    this.#sent.clear();
  }

  async #send(): Promise<void> {
    const { service, coordinator } = this.#parts;
    const [byShard, trace] = [new Map<number, TopicChange[]>(), activeTrace()];
    for (const [change, namespaceId] of this.#changes) {
      const topic = this.#topicOf(change, namespaceId);
      if (topic?.homes !== undefined) throw voided("its topic was divided among shards");
      if (topic === undefined || shardOf(topic) === META) continue;
      const traced = change.kind === "publish" ? { options: { ...change.options, trace } } : {};
      pushTo(byShard, shardOf(topic), { ...change, ...traced, topicId: topic.id });
      this.#sent.add(change);
    }
    const sent = Array.from(byShard, async ([shard, changes]) => {
      coordinator.use(shard, true);
      await service.call(shard, "atCommit", coordinator.client, changes);
    });
    await Promise.all(sent);
  }

  #topicOf(change: EventChange, namespaceId: number): Topic | undefined {
    const { catalog, consumers } = this.#parts.model;
    if (change.kind === "batch") return undefined;
    if (change.kind === "settle") return consumers.topicOf(change.deliveryId);
    const { topic } = change.kind === "publish" ? change.event : change.selector;
    return catalog.find(topicRef(namespaceId, topic));
  }
}
