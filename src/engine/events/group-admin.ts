/** Implements the consumer group methods of EventsApi. */
import { isDeepStrictEqual } from "node:util";
import { CronosError } from "../../base/errors.ts";
import { KEY_U48_MAX } from "../../base/key.ts";
import { correctObviousTypo } from "../../base/nearest-name.ts";
import { checkWellFormedUnicode } from "../../base/well-formed.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { checkGroupLimits } from "../../models/events/groups/group-limits.ts";
import type { Group } from "../../models/events/groups/group.ts";
import { rejectTimeInSeconds } from "../../models/events/messages/time-in-seconds.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import type { Topic } from "../../models/events/topics/topic.ts";
import type { Clock } from "../../ports/clock.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { Shard } from "../../shard/shard.ts";
import { closedError } from "../../shard/shard-errors.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { prepareBlockedKeys, readBlockedKeysPage } from "./blocked-keys.ts";
import { noBindings, checkGroupChangeable, checkGroupJoinable } from "./bound-groups.ts";
import type { BindingExistenceChecks } from "./bound-groups.ts";
import type { GroupInfo, GroupLimits, Page, SeekPosition } from "./events-api.ts";
import type { BlockedKey, BlockedKeysQuery } from "./key-order-api.ts";

export class GroupAdmin {
  readonly #shard: Shard;
  readonly #model: EventsModel;
  readonly #clock: Clock;
  readonly #bindings: BindingExistenceChecks;

  constructor(options: {
    readonly shard: Shard;
    readonly model: EventsModel;
    readonly clock: Clock;
    readonly bindings?: BindingExistenceChecks;
  }) {
    this.#shard = options.shard;
    this.#model = options.model;
    this.#clock = options.clock;
    this.#bindings = options.bindings ?? noBindings;
  }

  async create(name: string, topicName: TopicRef): Promise<GroupInfo> {
    checkWellFormedUnicode("Group", name);
    checkGroupJoinable(name, topicName);
    return groupInfo(await this.#shard.execute((tx) => this.#ensure(tx, name, topicName)));
  }

  async pause(name: string, topicName: TopicRef, paused: boolean): Promise<GroupInfo> {
    checkWellFormedUnicode("Group", name);
    if (paused) checkGroupChangeable(name, topicName, this.#bindings);
    this.refuseMistyped(name, topicName);
    const group = await this.#shard.execute((tx) => {
      const found = this.#ensure(tx, name, topicName);
      this.#model.groups.pause(tx, found, paused);
      return found;
    });
    this.#model.dispatcher.applyPauseState(group);
    return groupInfo(group);
  }

  async limit(name: string, topicName: TopicRef, limits: GroupLimits): Promise<GroupInfo> {
    checkWellFormedUnicode("Group", name);
    checkGroupLimits(limits);
    this.refuseMistyped(name, topicName);
    // The caller may change its object later, and pass it again.
    const copy = JSON.parse(JSON.stringify(limits)) as GroupLimits;
    const { group, before } = await this.#shard.execute((tx) => {
      // A worker may declare its limits before its first job, also on a full disk.
      tx.useReserve();
      const found = this.#ensure(tx, name, topicName);
      const stored = found.limits;
      this.#model.groups.setLimits(tx, found, copy);
      return { group: found, before: stored };
    });
    // Every worker may declare the limits, and the group delivers nothing while it checks its keys.
    const isApplied = [before, group.limiter?.limits].every((it) => isDeepStrictEqual(it, copy));
    if (!isApplied) this.#model.dispatcher.applyLimits(group);
    if (group.limiter?.storesStarts === true) {
      // Store the recent delivery start times now, because under a previous rate limit with a short
      // period they were kept only in memory.
      await this.#shard.execute((tx) => {
        tx.useReserve();
        this.#model.groups.storeRates(tx, group);
      });
    }
    return groupInfo(group);
  }

  async listBlockedKeys(topicName: TopicRef, query: BlockedKeysQuery): Promise<Page<BlockedKey>> {
    const { catalog, groups } = this.#model;
    const find = (): Group => groups.get(catalog.get(topicName), query.group);
    const nextSlice = schedulerOf(this.#clock).join();
    while (!prepareBlockedKeys(this.#shard.tip, find())) {
      await nextSlice();
      if (this.#shard.longWrites.isClosed) throw closedError();
    }
    const page = readBlockedKeysPage(this.#shard.tip, find(), query);
    await this.#shard.tipDurable();
    return page;
  }

  /**
   * Throws NOT_FOUND if the group does not exist and its name looks like a typo of an existing
   * group.
   */
  refuseMistyped(name: string, topicName: TopicRef): void {
    const topic = this.#model.catalog.find(topicName);
    if (topic === undefined) return;
    const groups = this.#model.groups.of(topic);
    if (groups.has(name)) return;
    const meant = correctObviousTypo(
      name,
      this.#all([topic]).map((group) => group.name),
    );
    if (meant === undefined) return;
    throw new CronosError(
      "NOT_FOUND",
      `Group ${name} does not exist: did you mean ${meant}? If not, create ${name} first`,
    );
  }

  /** Returns the group, creating it at the oldest event if it does not exist. */
  #ensure(tx: Transaction, name: string, topicName: TopicRef): Group {
    const { catalog, groups } = this.#model;
    const topic = catalog.ensure(tx, topicName);
    const group = groups.ensure(tx, topic, { name, ephemeral: false });
    for (const partition of topic.partitions) {
      groups.ensurePosition(tx, group, { partition, target: "earliest" });
    }
    return group;
  }

  /** Returns the group's state in every topic in which it has a position. */
  get(name: string, namespaceId: number): Promise<readonly GroupInfo[]> {
    const { groups, reads } = this.#model;
    return reads.map(groups.named(namespaceId, name), groupInfo);
  }

  list(topic: TopicRef | undefined, namespaceId: number): Promise<readonly GroupInfo[]> {
    const { catalog, reads } = this.#model;
    const topics = topic === undefined ? catalog.topicsIn(namespaceId) : [catalog.get(topic)];
    return reads.map(this.#all(topics), groupInfo);
  }

  async remove(name: string, topicName: TopicRef): Promise<boolean> {
    checkGroupChangeable(name, topicName, this.#bindings);
    const topic = this.#model.catalog.find(topicName);
    const group = topic === undefined ? undefined : this.#model.groups.of(topic).get(name);
    if (group === undefined) return false;
    await this.#model.consumers.removeGroup(group);
    return true;
  }

  async seek(
    name: string,
    topicName: TopicRef,
    to: { readonly partition?: number; readonly position: SeekPosition },
  ): Promise<GroupInfo> {
    checkSeek(to.position, this.#clock.now());
    checkGroupChangeable(name, topicName, this.#bindings);
    const topic = this.#model.catalog.get(topicName);
    const group = this.#model.groups.get(topic, name);
    await this.#model.consumers.seek(group, to.partition, to.position);
    return groupInfo(group);
  }

  #all(topics: Iterable<Topic>): Group[] {
    return Array.from(topics).flatMap((topic) =>
      [...this.#model.groups.of(topic).values()].filter((group) => !group.ephemeral),
    );
  }
}

function groupInfo(group: Group): GroupInfo {
  const positions = [...group.partitions.values()].sort(
    (a, b) => a.partition.number - b.partition.number,
  );
  return {
    group: group.name,
    topic: group.topic.name,
    partitions: positions.map((at) => at.partition.number),
    committedOffsets: new Map(positions.map((at) => [at.partition.number, at.committedOffset])),
    memberOffsets: new Map(Array.from(group.members.values(), ({ id, offset }) => [id, offset])),
    lastRebalanceAt: group.lastRebalanceAt,
    lag: new Map(positions.map((at) => [at.partition.number, at.lag])),
    paused: group.isPaused,
    limits: group.limits,
  };
}

/** Validates a seek position. Its type is unknown because JavaScript callers can pass anything. */
function checkSeek(position: unknown, now: number): void {
  if (position === "earliest" || position === "latest") return;
  if (typeof position === "object" && position !== null) {
    const [value, ...others] = Object.values(position);
    const isNamed = "offset" in position || "time" in position;
    const isRight = typeof value === "number" && value >= 0 && value <= KEY_U48_MAX;
    if (isNamed && isRight && Number.isInteger(value) && others.length === 0) {
      if ("time" in position) rejectTimeInSeconds("Seek time", value, now);
      return;
    }
  }
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Seek position must be "earliest", "latest", { offset } or { time } with an integer from 0 ` +
      `to ${KEY_U48_MAX}: got ${JSON.stringify(position)}`,
  );
}
