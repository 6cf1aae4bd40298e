/**
 * Tracks a private subscription's position and encodes it as a resume id, from which a new
 * subscription can continue. Named groups do not need this, because their positions are stored.
 */
import { CronosError } from "../../base/errors.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { GroupMember } from "../../models/events/groups/group.ts";
import type { SeekTarget } from "../../models/events/groups/start-position.ts";
import { decodeResumeId, encodeResumeId } from "../../models/events/groups/resume-id.ts";
import type {
  ResumePosition,
  PartitionResumePosition,
} from "../../models/events/groups/resume-id.ts";
import { topicRefName } from "../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import type { Topic } from "../../models/events/topics/topic.ts";

/** The field name reported in errors about an invalid resume id. */
export const resumeIdField = "resumeId";

const unsent: PartitionResumePosition = { sequence: 0, offsetMin: 0 };

export class ResumePositionTracker {
  readonly #model: EventsModel;
  readonly #member: GroupMember;
  /** How far each partition's events have been sent, in ascending order of partition number. */
  readonly #sent = new Map<number, PartitionResumePosition>();
  /** The member's partition list as of the last update of `#sent`. */
  #partitions: GroupMember["partitions"] = [];
  #id: string | undefined;

  /**
   * Must be called before the member gets any deliveries, except those that it brought from another
   * shard.
   */
  constructor(model: EventsModel, member: GroupMember) {
    this.#model = model;
    this.#member = member;
    const { topic } = member.group;
    if (topic.isDivided && member.partition === undefined) {
      // Include the partitions of other shards too, because mergeResumeIds() needs resume ids that
      // cover all partitions.
      for (let number = 0; number < topic.partitionCount; number++) this.#sent.set(number, unsent);
    }
    this.#trackNewPartitions();
    for (const { deliveryId } of member.deliveries) this.resumeIdAfter(deliveryId);
  }

  /**
   * Advances past the delivery, if one is given, and returns the resume id for the current
   * position.
   */
  resumeIdAfter(deliveryId?: string): string {
    this.#trackNewPartitions();
    const delivery =
      deliveryId === undefined ? undefined : this.#model.dispatcher.open.find(deliveryId);
    // Only first deliveries advance the position. Retries were sent before, and are not in `spans`.
    for (const { at, span } of delivery?.spans ?? []) {
      const { sequence = 0, offsetMin = 0 } = this.#sent.get(at.partition.number) ?? {};
      const end = span.sequence + span.count;
      this.#sent.set(at.partition.number, { sequence: Math.max(sequence, end), offsetMin });
      this.#id = undefined;
    }
    return (this.#id ??= this.#encode());
  }

  /**
   * Starts tracking new partitions. The first event of each priority adds higher-numbered
   * partitions.
   */
  #trackNewPartitions(): void {
    const { partitions } = this.#member;
    if (partitions === this.#partitions) return;
    this.#partitions = partitions;
    this.#id = undefined;
    for (const at of partitions.toSorted((a, b) => a.partition.number - b.partition.number)) {
      const { number } = at.partition;
      if ((this.#sent.get(number) ?? unsent) !== unsent) continue;
      this.#sent.set(number, {
        // Start at the group's first unfinished event. Every event that fired earlier was either
        // sent or is before the start position.
        sequence: at.settledSequence,
        offsetMin: at.position().offsetMin,
      });
    }
  }

  #encode(): string {
    const { group, partition } = this.#member;
    const { id: topicId, settings } = group.topic;
    const [firstPartition = 0] = this.#sent.keys();
    return encodeResumeId(this.#model.dispatcher.open.key, {
      topicId,
      firstPartition,
      isOfKeys: partition !== undefined && settings.partitions > 1,
      partitions: Array.from(this.#sent.values()),
    });
  }
}

/**
 * Converts a resume id to a start position. Throws INVALID_ARGUMENT if it is not for this topic.
 */
export function resumeIdToSeekTarget(
  { catalog, dispatcher }: EventsModel,
  id: string,
  of: { readonly topic: TopicRef; readonly partition?: number | undefined },
): SeekTarget {
  const position = decodeResumeId(dispatcher.open.key, id);
  const topic = catalog.find(of.topic);
  const isSameTopic = position !== undefined && position.topicId === topic?.id;
  const resume = isSameTopic ? sentOf(position, topic, of.partition) : undefined;
  if (resume !== undefined) return { resume };
  // Accept a resume id that points to the beginning of a topic that no longer exists. An empty
  // topic is removed when its consumers leave, so it may have been recreated with a new topic id.
  if (
    position !== undefined &&
    isBeginning(position) &&
    catalog.byId(position.topicId) === undefined
  ) {
    return "earliest";
  }
  const whose = of.partition === undefined ? "" : `partition ${of.partition} of `;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Resume id must be from a subscription to ${whose}topic ${topicRefName(of.topic)}`,
    { details: { field: resumeIdField, value: id } },
  );
}

/** Returns each partition's sent position, or undefined if the id is for different partitions. */
function sentOf(
  { firstPartition, isOfKeys, partitions }: ResumePosition,
  topic: Topic,
  requested: number | undefined,
): ReadonlyMap<number, PartitionResumePosition> | undefined {
  const { partitions: width } = topic.settings;
  const isWhole = requested === undefined || width === 1;
  const isRight = isWhole
    ? !isOfKeys && firstPartition === 0 && partitions.length % width === 0
    : (isOfKeys || partitions.length === 1) && firstPartition === requested % width;
  if (!isRight) return undefined;
  const step = isWhole ? 1 : width;
  return new Map(partitions.map((sent, k) => [firstPartition + k * step, sent]));
}

/** Returns true if the position is the very start of every partition. */
function isBeginning({ partitions }: ResumePosition): boolean {
  return partitions.every(({ sequence, offsetMin }) => sequence === 0 && offsetMin === 0);
}
