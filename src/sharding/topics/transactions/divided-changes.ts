/** Cancels or reschedules events of a divided topic atomically, in a transaction of its own. */
import { isCronosError } from "../../../base/errors.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import type { AtomicEventChangeRequest } from "../../../engine/events/atomic-event-change.ts";
import { awaitWithTimeout } from "../../../ports/sleep.ts";
import { convertAbortToNotRunError } from "../../links/local-shard.ts";
import { CrossShardCoordinator } from "../../transactions/coordinator.ts";
import type { CoordinatorDependencies } from "../../transactions/coordinator.ts";
import { shardsOfTopic } from "../routing/topic-location.ts";
import type { TopicLocation } from "../routing/topic-location.ts";
import { TransactionTopicChangeRouter } from "./routed-changes.ts";
import type { TopicChangeRouterDependencies } from "./routed-changes.ts";

/** The transaction reads nothing, so only a move, a restart or a timeout aborts it. */
const TRIES_MAX = 3;
/** A shard on which the commit is stuck must not stop the other shards for good. */
const DELAY_MS_MAX = 10_000;

interface Calls {
  /** Keeps the topic's due work from overtaking the change (delayed-changes.ts). */
  delayDueWork(topicId: number, change: number): void;
  /** Resolves when the change has ended. The call fails if its process stops, which ends the delay. */
  ended(change: number): void;
}

type Dependencies = TopicChangeRouterDependencies & { readonly host: CoordinatorDependencies };

export class DividedTopicChanges {
  readonly #deps: Dependencies;
  readonly #service: ShardRpcClient<Calls>;
  readonly #running = new Map<number, Promise<unknown>>();
  #lastId = 0;

  constructor(deps: Dependencies) {
    const { links, model, clock } = (this.#deps = deps);
    this.#service = links.offer<Calls>("divided topic changes", {
      delayDueWork: (from, topicId, change) => {
        const topic = model.catalog.byId(topicId);
        if (topic === undefined) return;
        const ended = this.#service.call(from, "ended", change);
        model.delayDueWork(topic.ref, awaitWithTimeout(clock, DELAY_MS_MAX, ended));
      },
      ended: async (_from, change) => void (await this.#running.get(change)),
    });
  }

  /** See CrossShardTopicsApi.changeDivided(). */
  change(request: AtomicEventChangeRequest): Promise<number> | undefined {
    const { places, links } = this.#deps;
    const { namespaceId, selector } = request;
    const topic = places.find(namespaceId, selector.topic);
    if (topic?.homes === undefined || selector.ids?.length === 1) return undefined;
    if (!links.supports("dividedTopicChanges")) return undefined;
    return this.#transact(request);
  }

  async #transact(request: AtomicEventChangeRequest): Promise<number> {
    const { host, routes, places } = this.#deps;
    const find = () => places.find(request.namespaceId, request.selector.topic);
    for (let tries = 1; ; tries++) {
      // Due work continues while the change waits for a move, or for a shard that is down.
      const topic = await routes.at(find, async (found) => found);
      const coordinator = new CrossShardCoordinator(host, host.openSession());
      try {
        return await this.#aheadOfDueWork(topic, this.#commit(coordinator, request));
      } catch (error) {
        if (!isCronosError(error, "CONFLICT") || tries === TRIES_MAX)
          throw convertAbortToNotRunError(error);
      } finally {
        coordinator.close();
      }
    }
  }

  #aheadOfDueWork(topic: TopicLocation | undefined, changed: Promise<number>): Promise<number> {
    if (topic === undefined) return changed;
    const id = ++this.#lastId;
    this.#running.set(id, changed);
    for (const shard of shardsOfTopic(topic))
      this.#service.notify(shard, "delayDueWork", topic.id, id);
    return changed.finally(() => this.#running.delete(id));
  }

  async #commit(
    coordinator: CrossShardCoordinator,
    { namespaceId, selector, at }: AtomicEventChangeRequest,
  ): Promise<number> {
    // Events are routed at the commit, so this need not wait while a namespace moves.
    await coordinator.beginAdmitted(false, "none");
    const added = new TransactionTopicChangeRouter(this.#deps, coordinator).add(
      at === undefined
        ? { kind: "cancel", namespaceId, selector }
        : { kind: "reschedule", namespaceId, selector, at },
    );
    added.wantsResult = true;
    await coordinator.end();
    return [...added.results.values()].reduce((sum, { count = 0 }) => sum + count, 0);
  }
}
