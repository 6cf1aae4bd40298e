/** Runs calls of the events API on the shards of a divided topic, and merges their results. */
import { keyFromBytes } from "../../../base/key.ts";
import { pushToMapList } from "../../../base/maps.ts";
import { awaitAllWrites, throwPartlyApplied } from "../../../base/outcome.ts";
import type { ShardLinkManager, ShardRpcClient } from "../../../cluster/shard-link-manager.ts";
import { allSettledOrThrow } from "../../../engine/common/all-settled-or-throw.ts";
import { eventOperationByName } from "../../../engine/operations/event-operations.ts";
import { createMethodInvoker } from "../../../engine/operations/operation.ts";
import { isUnfinished } from "../../../models/events/changes/event-state.ts";
import { SELECTED_IDS_MAX } from "../../../models/events/changes/select.ts";
import { primaryIdHash } from "../../../models/events/messages/event-list.ts";
import { estimateEventResponseBytes } from "../../../models/events/topics/page-size.ts";
import { deadLetterKey } from "../../../models/events/topics/rows.ts";
import type { Topic } from "../../../models/events/topics/topic.ts";
import { checkGroupJoinable } from "../../../engine/events/bound-groups.ts";
import { deadLetterResponseBytes } from "../../../engine/events/dead-letter-admin.ts";
import {
  decodeDeadLetterPosition,
  encodeDeadLetterPosition,
  isListedByName,
  rankOfDeadLetter,
} from "../../../engine/events/dead-letter-position.ts";
import { encodePendingPageToken } from "../../../engine/events/event-lookup-and-change.ts";
import type {
  ChangedEvents,
  EventSelector,
  GroupInfo,
  Page,
  StoredEvent,
} from "../../../engine/events/events-api.ts";
import type { GroupIdentityCoordinator } from "./group-identity-coordinator.ts";
import { sumFields, mergeGroupInfo, mergeTopicInfo, mergeByKey } from "./merge-results.ts";
import { mergePages } from "./merge-pages.ts";
import { packEventIds } from "./divided-topic-shard-calls.ts";
import type { DividedTopicShardCalls } from "./divided-topic-shard-calls.ts";
import type { TopicCallArguments, TopicCallName, TopicCallResult } from "../routing/topic-calls.ts";
import { shardOfPartition, shardsOfTopic } from "../routing/topic-location.ts";

const changes = [
  "changed",
  "pending",
  "ready",
  "retrying",
  "running",
  "finished",
  "unknown",
] as const;

const merges = {
  first: (one: unknown) => one,
  sum: (a: number, b: number) => a + b,
  topic: mergeTopicInfo,
  group: mergeGroupInfo,
};

export interface DividedTopicDependencies {
  readonly links: Pick<ShardLinkManager, "supports">;
  readonly groups: GroupIdentityCoordinator;
  readonly topicParts: ShardRpcClient<DividedTopicShardCalls>;
  on<Name extends TopicCallName>(
    shard: number,
    name: Name,
    args: TopicCallArguments<Name>,
  ): Promise<TopicCallResult<Name>>;
}

/**
 * Runs one events API call on the shards of a divided topic. Each call uses a new instance, and the
 * topic must not move during the call.
 */
export class DividedTopicFanOut {
  readonly #topic: Topic;
  readonly #deps: DividedTopicDependencies;

  constructor(topic: Topic, deps: DividedTopicDependencies) {
    this.#topic = topic;
    this.#deps = deps;
  }

  /**
   * Runs an operation on the topic's shards, and merges the results as its entry in the operation
   * table specifies.
   */
  async run(name: TopicCallName, args: TopicCallArguments<TopicCallName>): Promise<unknown> {
    const { merge } = eventOperationByName(name);
    if (merge === "group") await this.#ensureGroup(args[0] as string);
    if (merge === undefined || merge === "custom") return createMethodInvoker(name)(this, args);
    const results: readonly unknown[] = await this.#all(name, args);
    return results.reduce(merges[merge] as (one: unknown, other: unknown) => unknown);
  }

  cancelEvents(...[selector]: TopicCallArguments<"cancelEvents">) {
    return this.#change(selector, (shard, own) => this.#deps.on(shard, "cancelEvents", [own]));
  }

  rescheduleEvents(...[selector, at]: TopicCallArguments<"rescheduleEvents">) {
    const { on } = this.#deps;
    return this.#change(selector, (shard, own) => on(shard, "rescheduleEvents", [own, at]));
  }

  async eventState(...args: TopicCallArguments<"eventState">) {
    return this.#deps.on(await this.#shardOfEvent(args), "eventState", args);
  }

  async get(...args: TopicCallArguments<"get">) {
    return this.#deps.on(await this.#shardOfEvent(args), "get", args);
  }

  async result(...[topic, id]: TopicCallArguments<"result">) {
    return this.#deps.on(await this.#shardOfEvent([topic, id]), "result", [topic, id]);
  }

  async getRun(...[request]: TopicCallArguments<"getRun">) {
    return (await this.#all("getRun", [request])).find((run) => run !== undefined);
  }

  async getRunStatus(...[request]: TopicCallArguments<"getRunStatus">) {
    const known = (await this.#all("getRunStatus", [request])).filter((each) => each !== undefined);
    return known.find(({ state }) => state !== "unknown") ?? known[0];
  }

  /** The first chunk consolidates the topic, so there is none yet. */
  async readOutput(...[request]: TopicCallArguments<"readOutput">) {
    const pages = await this.#all("readOutput", [request]);
    return { chunks: [], isFinished: pages.every(({ isFinished }) => isFinished) };
  }

  async listPending(...args: TopicCallArguments<"listPending">) {
    const tokenOf = ({ at: due, partition, offset }: StoredEvent) => {
      return encodePendingPageToken({ due, partition, offset });
    };
    const pages = await this.#all("listPending", args);
    return merged(pages, { limit: args[0].limit, bytesOf: estimateEventResponseBytes, tokenOf });
  }

  async listDeadLetters(...args: TopicCallArguments<"listDeadLetters">) {
    const { id } = this.#topic;
    const pages = await this.#all("listDeadLetters", args);
    const groups = await this.#deps.topicParts.call(shardOfPartition(this.#topic), "groups", id);
    const after =
      args[0].after === undefined ? undefined : decodeDeadLetterPosition(args[0].after, id);
    const isByName = isListedByName(after, this.#deps.links.supports("deadLettersByName"));
    return merged(pages, {
      limit: args[0].limit,
      bytesOf: deadLetterResponseBytes,
      tokenOf: (letter) => {
        const key = deadLetterKey(id, groups.get(letter.group)?.id ?? 0, letter);
        return encodeDeadLetterPosition({ key, group: isByName ? letter.group : undefined });
      },
      rankOf: (token) => rankOfDeadLetter(decodeDeadLetterPosition(token, id)),
    });
  }

  /**
   * Returns an empty page, because only a group's limits can block a key and a divided topic has no
   * such limits. One shard is still asked, to validate the query.
   */
  listBlockedKeys(...args: TopicCallArguments<"listBlockedKeys">) {
    return this.#deps.on(shardOfPartition(this.#topic), "listBlockedKeys", args);
  }

  async createGroup(...args: TopicCallArguments<"createGroup">) {
    checkGroupJoinable(args[0], this.#topic.ref);
    await this.#deps.groups.ensure(this.#topic, args[0]);
    return (await this.#all("createGroup", args).catch(throwPartlyApplied)).reduce(mergeGroupInfo);
  }

  async deleteGroup(...args: TopicCallArguments<"deleteGroup">) {
    const removeAll = () => this.#all("deleteGroup", args);
    return (await this.#deps.groups.remove(this.#topic, args[0], removeAll)).includes(true);
  }

  async seekGroup(...args: TopicCallArguments<"seekGroup">): Promise<GroupInfo> {
    const [name, , { partition, position }] = args;
    const { groups, topicParts } = this.#deps;
    const offset: unknown = Reflect.get(Object(position), "offset");
    if (partition === undefined && Number.isSafeInteger(offset)) {
      const known = await topicParts.call(shardOfPartition(this.#topic), "groups", this.#topic.id);
      if (known.has(name)) await groups.checkReached(this.#topic, offset as number);
    }
    const sought = await this.#all("seekGroup", args, partition);
    await groups.syncSeekCount(this.#topic, name).catch(throwPartlyApplied);
    const all = await this.listGroups(this.#topic.name).catch(throwPartlyApplied);
    return all.find(({ group }) => group === name) ?? sought.reduce(mergeGroupInfo);
  }

  async listGroups(...args: TopicCallArguments<"listGroups">) {
    return mergeByKey(
      (await this.#all("listGroups", args)).flat(),
      ({ group }) => group,
      mergeGroupInfo,
    );
  }

  async listPartitions(...args: TopicCallArguments<"listPartitions">) {
    const all = (await this.#all("listPartitions", args)).flat();
    return all.sort((a, b) => a.partition - b.partition);
  }

  async runRetention(...args: TopicCallArguments<"runRetention">) {
    const results = await this.#all("runRetention", args, args[0]?.partition);
    const none = { eventsRemoved: 0, bytesFreed: 0, eventsHeldBack: 0 };
    return sumFields(none, results, ["eventsRemoved", "bytesFreed", "eventsHeldBack"]);
  }

  /**
   * Runs a call on all of the topic's shards, or on the shard of `partition`. It waits for all of
   * them even if one fails.
   */
  async #all<Name extends TopicCallName>(
    name: Name,
    args: TopicCallArguments<Name>,
    partition?: number,
  ) {
    const requests = shardsOfTopic(this.#topic, partition).map((each) =>
      this.#deps.on(each, name, args),
    );
    return eventOperationByName(name).writes(args)
      ? awaitAllWrites(requests)
      : allSettledOrThrow(requests);
  }

  #ensureGroup(name: string): Promise<void> {
    const topic = this.#topic;
    const { groups, topicParts } = this.#deps;
    return groups.ensure(topic, name, () => {
      return topicParts.call(shardOfPartition(topic), "refuseMistyped", topic.id, name);
    });
  }

  async #change(
    selector: EventSelector,
    change: (shard: number, own: EventSelector) => Promise<ChangedEvents>,
  ): Promise<ChangedEvents> {
    const { ids } = selector;
    const isByIds = Array.isArray(ids) && ids.length > 0 && ids.every(isText);
    const distinct = isByIds && ids.length <= SELECTED_IDS_MAX ? [...new Set(ids)] : undefined;
    const locations = distinct && (await this.#locate(distinct));
    const repeats = [...(locations?.values() ?? [])].flat().length - (distinct?.length ?? 0);
    const mustAsk = repeats > 0 && this.#deps.links.supports("topicRouting");
    const unknown = locations && mustAsk ? await this.#countUnknown(locations) : undefined;
    const requests = [...(locations?.keys() ?? shardsOfTopic(this.#topic))].map((shard) => {
      const own = locations?.get(shard);
      return change(shard, own === undefined ? selector : { ...selector, ids: own });
    });
    const sums = (await awaitAllWrites(requests)).reduce((sum, each) =>
      sumFields(sum, [each], changes),
    );
    // `unknown` counts the ids that no shard has. Shards on an older release cannot list the ids
    // that they lack, so it is then estimated by assuming that each id is on at most one shard.
    return { ...sums, unknown: unknown ?? Math.max(0, sums.unknown - repeats) };
  }

  /**
   * Counts the ids that no shard has. The shards' counts cannot be summed, because with partition
   * keys an id can be on several shards.
   */
  async #countUnknown(locations: ReadonlyMap<number, readonly string[]>): Promise<number> {
    const unknown = new Set([...locations.values()].flat());
    const requests = Array.from(locations, async ([shard, ids]) => {
      const absent = await this.#deps.topicParts.call(shard, "unknownIds", this.#topic.id, ids);
      const isAbsent = new Set(absent);
      for (const id of ids) if (!isAbsent.has(id)) unknown.delete(id);
    });
    await Promise.all(requests);
    return unknown.size;
  }

  /**
   * Returns the shard of the event with this id. If there are several, the newest unfinished event
   * is preferred.
   */
  async #shardOfEvent(args: TopicCallArguments<"get">): Promise<number> {
    const { on } = this.#deps;
    const shards = isText(args[1]) ? [...(await this.#locate([args[1]])).keys()] : [];
    if (shards.length <= 1) return shards[0] ?? shardOfPartition(this.#topic);
    const found = shards.map(async (shard) => {
      const event = await on(shard, "get", args);
      // An event that retention has removed may still have a state.
      const state = await on(shard, "eventState", args);
      const isOpen = state !== undefined && isUnfinished(state);
      const createdAt = event?.createdAt ?? (state === undefined ? -1 : 0);
      return { shard, isOpen: Number(isOpen), createdAt };
    });
    const ranked = (await Promise.all(found)).sort((a, b) => {
      return b.isOpen - a.isOpen || b.createdAt - a.createdAt;
    });
    return ranked[0]?.shard ?? shardOfPartition(this.#topic);
  }

  /**
   * Groups event ids by the shards that may have them. This avoids sending every id to every shard,
   * where each id that is missing from the index costs a scan.
   */
  async #locate(ids: readonly string[]): Promise<Map<number, string[]>> {
    const topic = this.#topic;
    const bytes = ids.map((id) => Buffer.from(id));
    const shards = bytes.map((id) => {
      const partition = primaryIdHash(id, 0, id.length) % topic.settings.partitions;
      return topic.isKeyless ? [shardOfPartition(topic, partition)] : [];
    });
    const requests = (topic.isKeyless ? [] : shardsOfTopic(topic)).map(async (shard) => {
      const known = await this.#deps.topicParts.call(shard, "known", topic.id, packEventIds(bytes));
      for (const at of known ?? []) shards[at]?.push(shard);
    });
    await Promise.all(requests);
    const locations = new Map<number, string[]>();
    for (const [at, id] of ids.entries()) {
      for (const shard of shards[at]?.length ? shards[at] : shardsOfTopic(topic)) {
        pushToMapList(locations, shard, id);
      }
    }
    return locations;
  }
}

function isText(value: unknown): value is string {
  return typeof value === "string";
}

/** Merges the pages of a listing whose page tokens sort bytewise in the listing's order. */
function merged<Item>(
  pages: readonly Page<Item>[],
  how: Parameters<typeof mergePages<Item, never>>[1] & {
    tokenOf(item: Item): string;
    rankOf?(token: string): string;
  },
): Page<Item> {
  const positionOf = (token: string) => ({
    token,
    rank: how.rankOf?.(token) ?? keyFromBytes(Buffer.from(token, "base64url")),
  });
  const ranked = pages.map(({ items, next }) => {
    const locations = items.map((item) => positionOf(how.tokenOf(item)));
    return { items, places: locations, end: next === undefined ? undefined : positionOf(next) };
  });
  const { items, end } = mergePages(ranked, how);
  return end === undefined ? { items } : { items, next: end.token };
}
