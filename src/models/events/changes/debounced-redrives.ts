/**
 * Keeps a redrive from running two debounced jobs with one id at a time. A debounced dead letter
 * stays where it is while its group has an unfinished event or a newer dead letter with that id.
 * The redrive of the newest one replaces it, because a later redrive would otherwise run it last.
 * Events that wait for the dead letter, because it blocks their ordered key, do not count.
 * Workflows are left out, because a run has one worker at a time whichever event continues it.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { FiredEventStateReader, isPending } from "./fired-states.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { wasEventStoredBefore } from "../dedup/known-id.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../messages/run-event-tag.ts";
import { eventIdOf } from "../messages/stored-event.ts";
import { findStoredEvent } from "../topics/lookup.ts";
import { deadLetterKey, deadLetterKeyToBlockerKey } from "../topics/rows.ts";
import { wasDebounced } from "../topics/successors.ts";
import type { Topic } from "../topics/topic.ts";
import type { LocatedDeadLetter } from "../groups/dead-index.ts";
import type { Group } from "../groups/group.ts";
import { decodeFailedEvent } from "../groups/retry.ts";

type LocateEvents = (topic: Topic, id: string) => readonly EventLocation[];

/** What a group has of one id. */
interface SameIdEvents {
  readonly unfinished: EventLocation[];
  readonly letters: LocatedDeadLetter[];
  /** Whether the running operation redrives a dead letter with the id. */
  isRedriven: boolean;
}

/** It serves one operation, which must choose all of its dead letters before it redrives any. */
export class DebouncedRedrives {
  readonly #view: ReadView;
  readonly #locate: LocateEvents;
  readonly #states: FiredEventStateReader;
  readonly #ids = new Map<string, SameIdEvents>();

  constructor(view: ReadView, locate: LocateEvents) {
    this.#view = view;
    this.#locate = locate;
    this.#states = new FiredEventStateReader(view, []);
  }

  /**
   * Returns undefined if the dead letter must stay. Otherwise returns the older ones that its redrive
   * must purge, and admits no further one with its id.
   */
  admit(group: Group, letter: LocatedDeadLetter): readonly LocatedDeadLetter[] | undefined {
    const { failed } = letter;
    if (!wasDebounced(failed.event) || group.topic.name.startsWith(WORKFLOW_TOPIC_PREFIX))
      return [];
    const id = eventIdOf(failed.event);
    const same = getOrCreate(this.#ids, `${group.id} ${id}`, () => this.#read(group, letter, id));
    // A seek may have queued the dead letter's own event again.
    const others = same.unfinished.filter((it) => !isEventOf(letter, it));
    if (same.isRedriven || others.some((it) => !this.#blocks(group, letter, it))) return undefined;
    const hasNewer = same.letters.some((other) => isOlder(letter, other));
    // A newer dead letter stays while a blocked event is unfinished, so this one must go first.
    if (hasNewer && others.length === 0) return undefined;
    same.isRedriven = true;
    return same.letters.filter(
      (other) => isOlder(other, letter) && wasDebounced(other.failed.event),
    );
  }

  #blocks(group: Group, letter: LocatedDeadLetter, { partition, offset }: EventLocation): boolean {
    const { topic, id, limiter } = group;
    const blocker = deadLetterKeyToBlockerKey(deadLetterKey(topic.id, id, letter));
    if (limiter === undefined || this.#view.get(blocker) === undefined) return false;
    const stored = findStoredEvent(this.#view, partition, offset);
    // Retention may have removed the stored copy of an event that waits for its key.
    if (stored === undefined || stored.isRemoved) return true;
    return (
      limiter.keyOf(stored.bytes.subarray(stored.start, stored.end)) ===
      limiter.keyOf(letter.failed.event)
    );
  }

  #read(group: Group, letter: LocatedDeadLetter, id: string): SameIdEvents {
    const same: SameIdEvents = { unfinished: [], letters: [], isRedriven: false };
    const locations = this.#locate(group.topic, id);
    // Most ids have no other event, and the state of the dead letter's own does not matter.
    if (locations.every((it) => isEventOf(letter, it))) return same;
    for (const location of locations) {
      const { offset } = location;
      const partition = location.partition.number;
      if (this.#isUnfinished(group, location)) same.unfinished.push(location);
      const row = this.#view.get(deadLetterKey(group.topic.id, group.id, { partition, offset }));
      if (row) same.letters.push({ partition, offset, failed: decodeFailedEvent(row) });
    }
    return same;
  }

  #isUnfinished(group: Group, location: EventLocation): boolean {
    const at = group.partitions.get(location.partition.number);
    if (at?.isLeftOut(location.offset) === true) return false;
    if (at === undefined || isPending(this.#view, location)) return true;
    const state = at.whereIs(this.#view, this.#states.find(location));
    return state !== "acknowledged" && state !== "dead";
  }
}

function isEventOf(letter: LocatedDeadLetter, { partition, offset }: EventLocation): boolean {
  return partition.number === letter.partition && offset === letter.offset;
}

function isOlder(letter: LocatedDeadLetter, other: LocatedDeadLetter): boolean {
  return wasEventStoredBefore(
    [letter.failed.createdAt, letter.partition, letter.offset],
    [other.failed.createdAt, other.partition, other.offset],
  );
}
