/** Creates, finds, repositions and removes the consumer groups of a shard. */
import { CronosError } from "../../../base/errors.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { unblockAllKeysOfGroup } from "./dead-letter-blockers.ts";
import { countDeadLetters } from "./dead-letters.ts";
import { keyTagIfDeadLettersBlock } from "./group-limits.ts";
import type { GroupLimits } from "./group-limits.ts";
import { GroupPartition } from "./group-partition.ts";
import type { GroupPartitionQueues } from "./group-partition.ts";
import type { LostGroupRows } from "./lost-group-rows.ts";
import type { PreloadedGroup } from "./preloaded-group.ts";
import type { GroupRow } from "./group.ts";
import { Group } from "./group.ts";
import { GroupBlockCache } from "./group-block-cache.ts";
import type { StoredGroupPosition } from "../topics/position.ts";
import { decodeGroupPosition, encodeGroupPosition } from "../topics/position.ts";
import {
  blockingDeadLettersPrefix,
  deadLettersPrefix,
  deadLetterIndexPrefix,
  groupRowKey,
  nameFromGroupRowKey,
  groupsPrefix,
  encodeJsonRowValue,
  leasesPrefix,
  skippedEventsPrefix,
  parkedEventsPrefix,
  groupPositionKey,
  groupPositionsPrefix,
  postponedEventKeysPrefix,
  prefixUpperBound,
  rateLimitWindowsPrefix,
  decodeJsonRowValue,
  retriesPrefix,
  webhookRowKey,
} from "../topics/rows.ts";
import { readCancelledEventCounts } from "../topics/partition-checkpoint.ts";
import { clampPosition, startPosition } from "./start-position.ts";
import type { SeekTarget } from "./start-position.ts";
import type { Partition } from "../topics/partition.ts";
import type { Topic } from "../topics/topic.ts";
import { topicMovedError } from "../topics/topic.ts";

/** The maximum length of a group name, in characters. */
export const GROUP_NAME_CHARACTERS_MAX = 255;

interface PartitionEnd extends Pick<Partition, "number" | "nextOffset"> {
  readonly topic: { readonly name: string };
}

/** Throws OUT_OF_RANGE when the target is an offset that none of the partitions has reached. */
export function checkSeekOffset(target: SeekTarget, partitions: readonly PartitionEnd[]): void {
  if (typeof target === "string" || !("offset" in target)) return;
  const end = partitions.reduce((most, { nextOffset }) => Math.max(most, nextOffset), 0);
  if (target.offset <= end) return;
  const { name } = (partitions[0] as PartitionEnd).topic;
  const one = partitions.length === 1 ? `partition ${partitions[0]?.number} of ` : "";
  throw new CronosError(
    "OUT_OF_RANGE",
    `Position in ${one}topic ${name} must be at most ${end}, the end: got ${target.offset}`,
    { details: { offset: target.offset, end } },
  );
}

/**
 * Upper bounds of the bytes written for a new group (with the id counter) and for a new position.
 */
const GROUP_BYTES = 2048;
const POSITION_BYTES = 128;

/** Throws INVALID_ARGUMENT unless `name` is a valid group name. */
export function checkGroupName(name: string): void {
  if (typeof name === "string" && name.length >= 1 && name.length <= GROUP_NAME_CHARACTERS_MAX)
    return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Group must be a string of 1 to ${GROUP_NAME_CHARACTERS_MAX} characters: ` +
      `got ${JSON.stringify(name)}`,
  );
}

/** What spares GroupRegistry.load() from reading all rows of the groups. */
export interface KnownGroupRows {
  /** The groups by id, of a topic that is being opened. */
  readonly groups?: ReadonlyMap<number, PreloadedGroup>;
  /** After a rollback, the groups in memory differ from the view only in these rows. */
  readonly lost?: LostGroupRows | undefined;
}

export class GroupRegistry {
  readonly #catalog: TopicCatalog;
  /** The groups of each topic by name. The map is weak, so entries disappear with their topics. */
  readonly #byTopic = new WeakMap<Topic, Map<string, Group>>();
  /**
   * The ids of the topics that have a named group, by namespace and name. It may contain more topics
   * than that, because an entry is removed only once the removal of its group is applied.
   */
  readonly #topicIds = new Map<string, Set<number>>();
  readonly #onWork: (group: Group) => void;
  readonly #blocks: GroupBlockCache;

  constructor(catalog: TopicCatalog, onWork: (group: Group) => void, cacheBytes?: number) {
    this.#blocks = new GroupBlockCache(cacheBytes);
    this.#catalog = catalog;
    this.#onWork = onWork;
  }

  /** Returns the topic's groups by name. */
  of(topic: Topic): Map<string, Group> {
    let groups = this.#byTopic.get(topic);
    if (groups === undefined) this.#byTopic.set(topic, (groups = new Map()));
    return groups;
  }

  /** Returns the groups with this name in all topics of a namespace, oldest topic first. */
  named(namespaceId: number, name: string): Group[] {
    const ids = [...(this.#topicIds.get(nameKey(namespaceId, name)) ?? [])].sort((a, b) => a - b);
    const found = ids.flatMap((id) => this.#findNamed(id, name) ?? []);
    // After a rollback, a topic of another namespace can get the id of a lost one.
    return found.filter(({ topic }) => topic.namespaceId === namespaceId);
  }

  /** Removes a group from the index of named(), unless its topic has one with that name again. */
  unindex({ topic, name }: Group): void {
    const key = nameKey(topic.namespaceId, name);
    const ids = this.#topicIds.get(key);
    if (ids === undefined || this.#findNamed(topic.id, name) !== undefined) return;
    ids.delete(topic.id);
    if (ids.size === 0) this.#topicIds.delete(key);
  }

  /** Returns the group, or throws NOT_FOUND. */
  get(topic: Topic, name: string): Group {
    const group = this.of(topic).get(name);
    if (group !== undefined) return group;
    throw new CronosError("NOT_FOUND", `Group ${name} does not exist in topic ${topic.name}`);
  }

  /**
   * Returns the group, creating it if needed. If the topic is divided among shards, all of them
   * must use the same `id`.
   */
  ensure(
    tx: Transaction,
    topic: Topic,
    options: { name: string; ephemeral: boolean; id?: number | undefined },
  ): Group {
    const { name, ephemeral } = options;
    const known = this.of(topic).get(name);
    if (known !== undefined) return known;
    checkGroupName(name);
    if (topic.isDivided && options.id === undefined) throw topicMovedError(topic.name);
    const id = options.id ?? this.#catalog.nextGroupId(tx);
    const row: GroupRow = { id, createdAt: tx.now, ephemeral, indexed: true };
    tx.put(groupRowKey(topic.id, name), encodeJsonRowValue(row));
    // Use the disk reserve: new groups must be possible on a full disk, because finishing events is
    // what frees space.
    tx.useReserve(GROUP_BYTES);
    const group = new Group(name, topic, row);
    this.of(topic).set(name, group);
    this.#index(group);
    tx.onUndone(() => {
      this.of(topic).delete(name);
      this.unindex(group);
    });
    return group;
  }

  /** Returns the group's state in a partition, creating it at `target` if there is none. */
  ensurePosition(
    tx: Transaction,
    group: Group,
    location: { readonly partition: Partition; readonly target: SeekTarget },
  ): GroupPartition {
    const { partition, target } = location;
    const known = group.partitions.get(partition.number);
    if (known !== undefined) return known;
    const at = this.#addPosition(group, partition);
    tx.onUndone(
      () => this.#removePosition(group, at),
      () => this.#attachPosition(group, at),
    );
    this.#store(tx, at, startPosition(tx, { partition, topic: group.topic }, target));
    tx.useReserve(POSITION_BYTES);
    return at;
  }

  /** Gives the topic's groups positions in new, empty partitions. */
  addPartitions(tx: Transaction, topic: Topic, partitions: readonly Partition[]): void {
    for (const group of this.of(topic).values()) {
      for (const partition of partitions) {
        // Give the group the new partition only if it already consumes a partition with the same
        // keys at another priority.
        const isTaken = topic.withSameKeys(partition.number).some(({ number }) => {
          return group.partitions.has(number);
        });
        if (isTaken) this.ensurePosition(tx, group, { partition, target: "earliest" });
      }
    }
  }

  /** Moves a group's position in one partition. The caller must revoke the affected deliveries. */
  seek(
    tx: Transaction,
    group: Group,
    move: { readonly at: GroupPartition; readonly target: SeekTarget },
  ): void {
    const { at, target } = move;
    const location = [at.topicId, at.groupId, at.partition.number] as const;
    group.postponedKeys.clear(tx);
    const kinds = [
      retriesPrefix,
      parkedEventsPrefix,
      leasesPrefix,
      skippedEventsPrefix,
      blockingDeadLettersPrefix,
    ];
    for (const prefixOf of kinds) {
      const prefix = prefixOf(...location);
      tx.deleteRange(prefix, prefixUpperBound(prefix));
    }
    this.#store(tx, at, startPosition(tx, { partition: at.partition, topic: group.topic }, target));
    this.setMoves(tx, group, group.moves + 1);
  }

  /** Sets the group's seek count, which invalidates the delivery ids that contain another count. */
  setMoves(tx: Transaction, group: Group, moves: number): void {
    const before = group.moves;
    group.moves = moves;
    tx.onUndone(() => (group.moves = before));
    this.#put(tx, group);
  }

  /**
   * Clamps group positions that lie beyond the end of their partition, so that no future event is
   * skipped. Earlier CronosDB releases allowed such positions.
   */
  clampPositions(tx: Transaction, topic: Topic): void {
    for (const group of this.of(topic).values()) {
      for (const at of group.partitions.values()) {
        if (at.isAhead) this.#store(tx, at, clampPosition(at.partition.nextOffset, at.position()));
      }
    }
  }

  /** Pauses or resumes deliveries to the group. */
  pause(tx: Transaction, group: Group, isPaused: boolean): void {
    const before = group.isPaused;
    group.isPaused = isPaused;
    tx.onUndone(() => {
      group.isPaused = before;
    });
    this.#put(tx, group);
  }

  /** Stores new limits for the group. DeliveryDispatcher.applyLimits() applies them. */
  setLimits(tx: Transaction, group: Group, limits: GroupLimits): void {
    if (group.topic.isDivided && Object.keys(limits).length > 0)
      throw topicMovedError(group.topic.name);
    const before = group.limits;
    group.limits = limits;
    tx.onUndone(() => {
      group.limits = before;
    });
    tx.onApplied(() => this.#updateOrderedFlag(group.topic));
    if (keyTagIfDeadLettersBlock(limits) !== keyTagIfDeadLettersBlock(before))
      unblockAllKeysOfGroup(tx, group);
    if (limits.perKey?.tag !== before.perKey?.tag) group.postponedKeys.clear(tx);
    const rates = rateLimitWindowsPrefix(group.topic.id, group.id);
    // Delete the stored start times of the rate limits that no longer apply. The whole group's row
    // has the key `rates`, and the per-key rows sort after it.
    if (limits.rate === undefined) tx.delete(rates);
    const { tag, rate } = limits.perKey ?? {};
    const keepsKeys = rate !== undefined && tag === before.perKey?.tag;
    if (!keepsKeys) tx.deleteRange(`${rates}\0`, prefixUpperBound(rates));
    this.#put(tx, group);
  }

  /**
   * Stores the recent start times that count toward the group's rate limits, unless the group was
   * removed.
   */
  storeRates(tx: Transaction, group: Group): void {
    if (tx.get(groupRowKey(group.topic.id, group.name)) === undefined) return;
    group.limiter?.store(tx, rateLimitWindowsPrefix(group.topic.id, group.id));
  }

  /** Records that all dead letters of the group are now indexed by time of death. */
  markIndexed(tx: Transaction, group: Group): void {
    group.isIndexed = true;
    tx.onUndone(() => {
      group.isIndexed = false;
    });
    this.#put(tx, group);
  }

  /**
   * Deletes the dead letter index for a rebuild, because this shard now holds different partitions.
   */
  dropIndex(tx: Transaction, group: Group): void {
    const prefix = deadLetterIndexPrefix(group.topic.id, group.id);
    tx.deleteRange(prefix, prefixUpperBound(prefix));
    group.isIndexed = group.deadLetters === 0;
    this.#put(tx, group);
  }

  /** Removes the group with its positions, retries and dead letters. */
  remove(tx: Transaction, group: Group): void {
    const { topic, id } = group;
    tx.delete(groupRowKey(topic.id, group.name));
    tx.delete(webhookRowKey(topic.id, group.name));
    for (const prefix of [
      groupPositionsPrefix(topic.id, id),
      retriesPrefix(topic.id, id),
      deadLettersPrefix(topic.id, id),
      deadLetterIndexPrefix(topic.id, id),
      leasesPrefix(topic.id, id),
      skippedEventsPrefix(topic.id, id),
      parkedEventsPrefix(topic.id, id),
      rateLimitWindowsPrefix(topic.id, id),
      blockingDeadLettersPrefix(topic.id, id),
      postponedEventKeysPrefix(topic.id, id),
    ]) {
      tx.deleteRange(prefix, prefixUpperBound(prefix));
    }
    this.of(topic).delete(group.name);
    tx.onApplied(() => this.unindex(group));
    if (group.isLimited) tx.onApplied(() => this.#updateOrderedFlag(topic));
    for (const at of group.partitions.values()) {
      at.partition.positions.delete(at);
      at.partition.onChanged();
      at.close();
    }
    tx.onUndone(() => {
      this.of(topic).set(group.name, group);
      this.#index(group);
      for (const at of group.partitions.values()) at.partition.positions.add(at);
    });
  }

  /** Reloads the topic's groups from their rows, and returns the groups that no longer exist. */
  load(view: ReadView, topic: Topic, rows: KnownGroupRows = {}): Group[] {
    const groups = this.of(topic);
    const known = new Map(groups);
    groups.clear();
    const prefix = groupsPrefix(topic.id);
    for (const [key, value] of view.range(prefix, prefixUpperBound(prefix))) {
      const name = nameFromGroupRowKey(key);
      const row = decodeJsonRowValue<GroupRow>(value);
      const before = known.get(name);
      const group = before?.id === row.id ? before : new Group(name, topic, row);
      if (group === before) known.delete(name);
      groups.set(name, group);
      this.#index(group);
      group.moves = row.moves ?? 0;
      group.isPaused = row.paused ?? false;
      group.isIndexed = row.indexed ?? false;
      group.deadTally = undefined;
      group.limits = row.limits ?? {};
      const preloaded = rows.groups?.get(row.id);
      const lost = group === before ? rows.lost : undefined;
      if (preloaded !== undefined) {
        group.deadLetters = preloaded.deadLettersIn(topic);
        group.postponedKeys = preloaded.postponedKeys;
      } else readDeadLettersAndPostponedKeys(view, group, lost);
      this.#loadPositions(view, group, { preloaded, lost });
    }
    if (groups.size > 0) restoreCancelledCounts(view, topic, [...groups.values()]);
    this.#updateOrderedFlag(topic);
    for (const removedGroup of known.values()) {
      this.unindex(removedGroup);
      for (const at of removedGroup.partitions.values()) at.partition.positions.delete(at);
    }
    return [...known.values()];
  }

  #index({ topic, name, ephemeral }: Group): void {
    if (ephemeral) return;
    getOrCreate(this.#topicIds, nameKey(topic.namespaceId, name), () => new Set()).add(topic.id);
  }

  #findNamed(topicId: number, name: string): Group | undefined {
    const topic = this.#catalog.byId(topicId);
    const group = topic && this.of(topic).get(name);
    return group?.ephemeral === false ? group : undefined;
  }

  #updateOrderedFlag(topic: Topic): void {
    const groups = Array.from(this.of(topic).values());
    topic.hasOrderedGroup = groups.some(({ limits }) => limits.perKey?.ordered === true);
  }

  #loadPositions(
    view: ReadView,
    group: Group,
    { preloaded, lost }: { preloaded: PreloadedGroup | undefined; lost: LostGroupRows | undefined },
  ): void {
    const { topic } = group;
    // A rollback removes the partitions of a priority whose first events were lost.
    const partitions = new Set(topic.partitions);
    for (const at of group.partitions.values())
      if (!partitions.has(at.partition)) this.#removePosition(group, at);
    for (const partition of partitions) {
      const value = view.get(groupPositionKey(topic.id, group.id, partition.number));
      const queues = preloaded?.queues.get(partition.number);
      const known = group.partitions.get(partition.number);
      const kept = value !== undefined && queues === undefined ? known : undefined;
      if (known !== undefined && kept === undefined) this.#removePosition(group, known);
      if (value === undefined) continue;
      const at = kept ?? this.#addPosition(group, partition, queues);
      if (queues === undefined) at.moveTo(decodeGroupPosition(value), view, kept && lost);
      else at.startAt(decodeGroupPosition(value), view);
    }
  }

  #addPosition(group: Group, partition: Partition, queues?: GroupPartitionQueues): GroupPartition {
    const at = new GroupPartition(group, partition, {
      onWork: () => this.#onWork(group),
      blocks: this.#blocks,
      queues,
    });
    this.#attachPosition(group, at);
    return at;
  }

  #attachPosition(group: Group, at: GroupPartition): void {
    group.partitions.set(at.partition.number, at);
    group.positionChanges++;
    at.partition.positions.add(at);
  }

  #removePosition(group: Group, at: GroupPartition): void {
    group.partitions.delete(at.partition.number);
    at.close();
    group.positionChanges++;
    at.partition.positions.delete(at);
  }

  #put(tx: Transaction, group: Group): void {
    tx.put(groupRowKey(group.topic.id, group.name), encodeJsonRowValue(rowOf(group)));
  }

  #store(tx: Transaction, at: GroupPartition, position: StoredGroupPosition): void {
    tx.put(at.key, encodeGroupPosition(position));
    at.moveTo(position, tx);
  }
}

function nameKey(namespaceId: number, name: string): string {
  return `${namespaceId} ${name}`;
}

function readDeadLettersAndPostponedKeys(view: ReadView, group: Group, lost?: LostGroupRows): void {
  const { topic, id } = group;
  if (lost?.hasNoneUnder(deadLettersPrefix(topic.id, id)) !== true)
    group.deadLetters = countDeadLetters(view, topic, id);
  if (lost?.hasNoneUnder(postponedEventKeysPrefix(topic.id, id)) !== true)
    group.postponedKeys.load(view);
}

function restoreCancelledCounts(view: ReadView, topic: Topic, groups: readonly Group[]): void {
  for (const partition of topic.partitions) {
    const counts = readCancelledEventCounts(view, partition);
    for (const { id, partitions } of groups) {
      const count = counts[id];
      if (count !== undefined) partitions.get(partition.number)?.restoreCancelled(count);
    }
  }
}

function rowOf(group: Group): GroupRow {
  const { id, createdAt, ephemeral, moves, isPaused, isLimited, limits } = group;
  return {
    id,
    createdAt,
    ephemeral,
    moves,
    ...(isPaused ? { paused: true } : {}),
    ...(isLimited ? { limits } : {}),
    ...(group.isIndexed ? { indexed: true } : {}),
  };
}
