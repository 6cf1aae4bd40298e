/** Sends calls of the events API to the shard that has their topic, and runs them there. */
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import type { ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { eventOperationByName } from "../../../engine/operations/event-operations.ts";
import { createMethodInvoker } from "../../../engine/operations/operation.ts";
import { decodeUnverifiedTopicPartition } from "../../../models/events/groups/delivery-id.ts";
import {
  GLOBAL_TOPIC_NAMESPACE_ID,
  topicRef,
  topicRefName,
} from "../../../models/events/messages/topic-ref.ts";
import { topicMovedError } from "../../../models/events/topics/topic.ts";
import type { EventsService, NamespaceEventsApi } from "../../../engine/events/events-service.ts";
import { delayDueWorkFor } from "../../../engine/events/timely-changes.ts";
import { awaitWithTimeout } from "../../../ports/sleep.ts";
import { RowsLockedError } from "../../../shard/cross-shard-hooks.ts";
import { awaitPrepared } from "./await-prepared.ts";
import type { TopicRoutingDependencies } from "./topic-dependencies.ts";

/**
 * The names of the events API's asynchronous methods, whose arguments and results can be sent
 * between processes.
 */
export type TopicCallName = {
  [Name in keyof EventsService]: EventsService[Name] extends (...args: never) => infer Result
    ? Promise<never> extends Result
      ? Name
      : never
    : never;
}[keyof EventsService];

export type TopicCallArguments<Name extends TopicCallName> = Parameters<EventsService[Name]>;
export type TopicCallResult<Name extends TopicCallName> = Awaited<ReturnType<EventsService[Name]>>;

export interface TopicCallTarget {
  readonly namespaceId: number;
  /** The topics to include in lists and statistics. By default all are included. */
  readonly topics?: readonly string[];
}

interface Calls {
  call(scope: TopicCallTarget, name: TopicCallName, args: readonly unknown[]): unknown;
  /** Release 0.2.0 knows only the id of the namespace as the scope. */
  route(scope: TopicCallTarget | number, name: TopicCallName, args: readonly unknown[]): unknown;
  counts(): ReturnType<EventsService["counts"]>;
}

/** A listing then shows the counts as they are, because operators need it while a commit is stuck. */
const LISTING_WAIT_MS_MAX = 1_000;
/** The calls that count the events of all topics if they name none. */
const listings = new Set<TopicCallName>([
  "listTopics",
  "listGroups",
  "getGroup",
  "listPartitions",
  "schedulerStatus",
]);

export class TopicCallDispatcher {
  /** The events API that routes to all shards. Only the meta shard has it. */
  routed: NamespaceEventsApi | undefined;
  readonly #service: ShardRpcClient<Calls>;
  readonly #deps: TopicRoutingDependencies;

  constructor(deps: TopicRoutingDependencies) {
    const { links, events } = (this.#deps = deps);
    // Check that the namespace still exists. The caller may not know yet that it was removed, and a
    // publish would create a topic in it.
    const stillThere = (id: number): number => {
      if (
        id === GLOBAL_TOPIC_NAMESPACE_ID ||
        events.scope.parts.options.namespaceName(id) !== undefined
      )
        return id;
      throw new CronosError("NOT_FOUND", "Namespace was removed");
    };
    this.#service = links.offer<Calls>("topics", {
      call: (...[, { namespaceId, topics }, name, args]): unknown => {
        const all = events.inNamespace(() => stillThere(namespaceId));
        const shown = new Set(topics);
        const own = topics === undefined ? all : all.withTopics((topic) => shown.has(topic));
        return this.runLocally(own, name, args);
      },
      route: (...[, scope, name, args]) => {
        const { namespaceId, topics } = typeof scope === "number" ? { namespaceId: scope } : scope;
        const all = must(this.routed).inNamespace(() => stillThere(namespaceId));
        const shown = new Set(topics);
        const own = topics === undefined ? all : all.withTopics((topic) => shown.has(topic));
        return createMethodInvoker(name)(own, args);
      },
      counts: () => {
        // The caller then keeps the last known counts, instead of replacing them with a part.
        if (deps.model.isFollowerStarting)
          throw new CronosError("UNAVAILABLE", "This replica is still loading its topics");
        return events.countsInSlices();
      },
    });
  }

  call<Name extends TopicCallName>(
    target: TopicCallTarget & { readonly shard: number },
    name: Name,
    args: TopicCallArguments<Name>,
  ): Promise<TopicCallResult<Name>> {
    return this.#service.call(target.shard, "call", target, name, args) as Promise<
      TopicCallResult<Name>
    >;
  }

  /**
   * Runs a call on this shard, after the transactions that are prepared on its topics have
   * finished.
   */
  runLocally(events: EventsService, name: TopicCallName, args: readonly unknown[]): unknown {
    const { heldTopics, model } = this.#deps;
    const call = (): unknown => Reflect.apply(events[name], events, args);
    // Rerun a publish that finds the topic's offsets locked by a transaction. See
    // TopicLocks.requireOffsets().
    const publish = (): Promise<unknown> => {
      return Promise.resolve(call()).catch((error: unknown) => {
        return error instanceof RowsLockedError ? error.rerun(publish) : Promise.reject(error);
      });
    };
    const checked = (): unknown => {
      const [topic] = eventOperationByName(name).topics(args);
      // The caller may not know of a move, and a topic that is closed or gone would look empty.
      const ref = typeof topic === "string" && topicRef(events.scope.namespaceId(), topic);
      if (ref !== false && !model.catalog.isLocal(ref)) throw topicMovedError(topicRefName(ref));
      return call();
    };
    const run = name.startsWith("publish") ? publish : checked;
    if (heldTopics?.isIdle !== false) return run();
    const namespaceId = events.scope.namespaceId();
    const idOf = (topic: string) => model.catalog.find(topicRef(namespaceId, topic))?.id ?? [];
    const answered =
      name === "settleEncoded" ? decodeUnverifiedTopicPartition(args[0] as string) : undefined;
    const named = eventOperationByName(name).topics(args);
    if (named.length === 0 && listings.has(name)) {
      const shown = Array.from(model.catalog.topicsIn(namespaceId))
        .filter((topic) => events.scope.isVisible?.(topic.name) !== false)
        .map(({ id }) => id);
      const finished = Promise.resolve(awaitPrepared(this.#deps, shown));
      return awaitWithTimeout(this.#deps.clock, LISTING_WAIT_MS_MAX, finished).then(run);
    }
    const ids = answered ? [answered.topicId] : named.flatMap(idOf);
    return heldTopics.whenFree(ids, run, (result) =>
      delayDueWorkFor({ model, namespaceId: () => namespaceId }, [name, ...args], result),
    );
  }

  /** Sends a call to the meta shard, which routes it to the topic. */
  route<Name extends TopicCallName>(
    scope: TopicCallTarget | number,
    name: Name,
    args: TopicCallArguments<Name>,
  ) {
    return this.#service.call(META_SHARD, "route", scope, name, args) as Promise<
      TopicCallResult<Name>
    >;
  }

  /** Returns a shard's event counts over all namespaces. */
  counts(shard: number): Promise<ReturnType<EventsService["counts"]>> {
    return this.#service.call(shard, "counts");
  }
}
