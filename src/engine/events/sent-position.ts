/**
 * The position of a private subscription, as an id with which another one continues there. Groups
 * do not need it: the database stores their positions.
 */
import { CronosError } from "../../base/errors.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import type { Member } from "../../models/events/groups/group.ts";
import type { SeekTarget } from "../../models/events/groups/groups.ts";
import { decodeResumeId, encodeResumeId } from "../../models/events/groups/resume-id.ts";
import type { ResumePlace, SentPlace } from "../../models/events/groups/resume-id.ts";
import { nameOf } from "../../models/events/messages/topic-ref.ts";
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import type { Topic } from "../../models/events/topics/topic.ts";

/** The field that errors about a wrong id name. */
export const resumeIdField = "resumeId";

const unsent: SentPlace = { sequence: 0, offsetMin: 0 };

export class SentPosition {
  readonly #model: EventsModel;
  readonly #member: Member;
  /** By partition number, ascending. */
  readonly #sent = new Map<number, SentPlace>();
  /** Those of `#sent`, as the member had them. */
  #partitions: Member["partitions"] = [];
  #id: string | undefined;

  /** To be made before anything is delivered to the member, but for what it has moved with. */
  constructor(model: EventsModel, member: Member) {
    this.#model = model;
    this.#member = member;
    const { topic } = member.group;
    if (topic.isDivided && member.partition === undefined) {
      // The id has all partitions: see joinResumeIds().
      for (let number = 0; number < topic.partitionCount; number++) this.#sent.set(number, unsent);
    }
    this.#meetPartitions();
    for (const { deliveryId } of member.deliveries) this.behind(deliveryId);
  }

  /** The id after all deliveries until this one; without one, after those until now. */
  behind(deliveryId?: string): string {
    this.#meetPartitions();
    const delivery =
      deliveryId === undefined ? undefined : this.#model.dispatcher.open.find(deliveryId);
    // Retries are not in `spans`: they were sent before.
    for (const { at, span } of delivery?.spans ?? []) {
      const { sequence = 0, offsetMin = 0 } = this.#sent.get(at.partition.number) ?? {};
      const end = span.sequence + span.count;
      this.#sent.set(at.partition.number, { sequence: Math.max(sequence, end), offsetMin });
      this.#id = undefined;
    }
    return (this.#id ??= this.#encode());
  }

  /** The topic gets partitions, with higher numbers, with the first event of each priority. */
  #meetPartitions(): void {
    const { partitions } = this.#member;
    if (partitions === this.#partitions) return;
    this.#partitions = partitions;
    this.#id = undefined;
    for (const at of partitions.toSorted((a, b) => a.partition.number - b.partition.number)) {
      const { number } = at.partition;
      if ((this.#sent.get(number) ?? unsent) !== unsent) continue;
      this.#sent.set(number, {
        // Everything that fired before was sent, or is not wanted.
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

/** Where a subscription with this id starts. Throws INVALID_ARGUMENT unless it is the topic's. */
export function resumeTarget(
  { catalog, dispatcher }: EventsModel,
  id: string,
  of: { readonly topic: TopicRef; readonly partition?: number | undefined },
): SeekTarget {
  const place = decodeResumeId(dispatcher.open.key, id);
  const topic = catalog.find(of.topic);
  const isOfTopic = place !== undefined && place.topicId === topic?.id;
  const resume = isOfTopic ? sentOf(place, topic, of.partition) : undefined;
  if (resume !== undefined) return { resume };
  // A topic without events is removed when its consumers leave; they waited for the topic that
  // exists now.
  if (place !== undefined && isBeginning(place) && catalog.byId(place.topicId) === undefined) {
    return "earliest";
  }
  const whose = of.partition === undefined ? "" : `partition ${of.partition} of `;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Resume id must be from a subscription to ${whose}topic ${nameOf(of.topic)}`,
    { details: { field: resumeIdField, value: id } },
  );
}

/** How far each partition was sent; undefined when the id is not about what is requested. */
function sentOf(
  { firstPartition, isOfKeys, partitions }: ResumePlace,
  topic: Topic,
  asked: number | undefined,
): ReadonlyMap<number, SentPlace> | undefined {
  const { partitions: width } = topic.settings;
  const isWhole = asked === undefined || width === 1;
  const isRight = isWhole
    ? !isOfKeys && firstPartition === 0 && partitions.length % width === 0
    : (isOfKeys || partitions.length === 1) && firstPartition === asked % width;
  if (!isRight) return undefined;
  const step = isWhole ? 1 : width;
  return new Map(partitions.map((sent, k) => [firstPartition + k * step, sent]));
}

/** Nothing was sent, and nothing is left out. */
function isBeginning({ partitions }: ResumePlace): boolean {
  return partitions.every(({ sequence, offsetMin }) => sequence === 0 && offsetMin === 0);
}
