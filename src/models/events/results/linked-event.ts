/**
 * Identifies the event that a batch or a step waits for. Its id is not enough: an old dead letter
 * can be redriven after its id was used again, and a duplicate can be published at any time.
 *
 * So a link has the event's *identity*. Rescheduling a fired event replaces it with a copy at a
 * later offset of its partition, which keeps the origin. The link is not updated then, because a
 * leader of an earlier release would not do that. A replacing publish does update it (move-links.ts).
 *
 * A link without an identity stands for every event with its id. Those are the links of earlier
 * releases, of steps whose job has an unused id, and of runs, which replace their events.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import type { CancelRescheduleService } from "../changes/event-changes.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../messages/run-event-tag.ts";
import { readOrigin } from "../messages/schedule-time.ts";
import type { PublishOutcome } from "../publish/publish.ts";
import type { EventIdentity, StepLink } from "../run-data/run-types.ts";
import { findStoredEvent } from "../topics/lookup.ts";
import type { StoredEventBytes } from "../topics/lookup.ts";
import { hasSuccessors, WAITING_REPLACEMENT_DUE_TIME } from "../topics/successors.ts";
import type { Topic } from "../topics/topic.ts";
import type { BatchLink } from "./batch-rows.ts";

/** Retention removes the origin together with the payload. */
const UNKNOWN_ORIGIN = 0;

/** An identity that no event has, for a step whose job was never added. */
export const NO_EVENT: EventIdentity = [-1, 0, UNKNOWN_ORIGIN];

export interface LinkedEvent {
  readonly topic: Topic;
  readonly id: string;
  readonly identity: EventIdentity | undefined;
  /** Whether the event may have expired, so that a later one with its id is not likely its copy. */
  readonly hasEnded?: boolean;
}

export interface EndedEvent {
  readonly topic: Topic;
  readonly id: string;
  readonly position: Position;
  /** It is set if the event is the copy that a reschedule has made. */
  readonly origin?: number | undefined;
  readonly createdAt?: number;
}

export function describeEvent(
  topic: Topic,
  { partition, offset }: EventLocation,
  stored: StoredEventBytes,
): EndedEvent {
  const id = stored.bytes.toString("utf8", stored.idStart, stored.idEnd);
  const position = { partition: partition.number, offset };
  const createdAt = stored.isRemoved ? UNKNOWN_ORIGIN : stored.createdAt;
  return { topic, id, position, origin: originOf(stored), createdAt };
}

export function identityInLink(link: BatchLink | StepLink): EventIdentity | undefined {
  return "step" in link ? link.event : link[2];
}

/** Returns the link of the `item`th event of a publish that has just been made at the time `now`. */
export function linkOfPublished(
  [number, index]: BatchLink,
  topic: Topic,
  { outcome, item, now }: { outcome: PublishOutcome; item: number; now: number },
): BatchLink {
  if (topic.name.startsWith(WORKFLOW_TOPIC_PREFIX)) return [number, index];
  return [number, index, [outcome.partition[item] as number, outcome.offset[item] as number, now]];
}

export function identityOf(event: EndedEvent): EventIdentity | undefined {
  const { topic, position, origin = event.createdAt } = event;
  if (origin === undefined || topic.name.startsWith(WORKFLOW_TOPIC_PREFIX)) return undefined;
  return [position.partition, position.offset, origin];
}

/** Returns the locations of the linked event: at most one, unless it has no identity. */
export function locateLinkedEvent(
  view: ReadView,
  changes: Pick<CancelRescheduleService, "locationsOf">,
  linked: LinkedEvent,
): readonly EventLocation[] {
  const { topic, id, identity } = linked;
  if (identity === undefined) return changes.locationsOf(topic, id, view);
  const original = findOriginal(view, linked, identity);
  if (original !== undefined) return [original];
  return changes.locationsOf(topic, id, view).filter((location) => {
    const stored = findStoredEvent(view, location.partition, location.offset);
    const position = { partition: location.partition.number, offset: location.offset };
    const origin = originOf(stored);
    const isProven = origin !== undefined && [origin, UNKNOWN_ORIGIN].includes(identity[2]);
    return mayBeCopy(identity, position, origin) && (isProven || linked.hasEnded !== true);
  });
}

/**
 * Returns the debounced successors of events that are about to be cancelled. The cancel would release
 * them, and they would do the work that was cancelled. A successor that waits for another running
 * event with the id is left out, because it belongs to that job.
 */
export function locateSuccessors(
  view: ReadView,
  changes: Pick<CancelRescheduleService, "locationsOf" | "isAwaited">,
  events: readonly LinkedEvent[],
): EventLocation[] {
  const topics = [...new Set(events.map(({ topic }) => topic))];
  if (!topics.some((topic) => hasSuccessors(view, topic))) return [];
  const isSuccessor = ({ partition, offset }: EventLocation): boolean =>
    findStoredEvent(view, partition, offset)?.due === WAITING_REPLACEMENT_DUE_TIME;
  return events.flatMap((linked) => {
    const own = locateLinkedEvent(view, changes, linked);
    const others = changes
      .locationsOf(linked.topic, linked.id, view)
      .filter((it) => !own.some((at) => at.partition === it.partition && at.offset === it.offset));
    return others.some((it) => changes.isAwaited(view, it)) ? [] : others.filter(isSuccessor);
  });
}

export function isLinkedEvent(
  view: ReadView,
  identity: EventIdentity | undefined,
  event: EndedEvent,
): boolean {
  const { position, origin } = event;
  if (identity === undefined || isAt(identity, position)) return true;
  return mayBeCopy(identity, position, origin) && !findOriginal(view, event, identity);
}

export function isAt([partition, offset]: EventIdentity, position: Position): boolean {
  return position.partition === partition && position.offset === offset;
}

type Position = Readonly<Record<"partition" | "offset", number>>;

function findOriginal(
  view: ReadView,
  { topic, id }: Pick<LinkedEvent, "topic" | "id">,
  [number, offset]: EventIdentity,
): EventLocation | undefined {
  const partition = topic.partitionAt(number);
  const stored = partition && findStoredEvent(view, partition, offset);
  const isStored = stored?.bytes.toString("utf8", stored.idStart, stored.idEnd) === id;
  return partition && isStored ? { partition, offset } : undefined;
}

function originOf(stored: StoredEventBytes | undefined): number | undefined {
  return stored && readOrigin(stored.bytes, stored.start, stored.end);
}

/**
 * A copy has no origin if an earlier release has made it, or retention has left only its id. So only
 * an earlier origin rules it out: rejecting the real copy would leave its batch or step waiting.
 */
function mayBeCopy(
  [partition, offset, linkedOrigin]: EventIdentity,
  position: Position,
  origin: number = linkedOrigin,
): boolean {
  return position.partition === partition && position.offset > offset && origin >= linkedOrigin;
}
