/**
 * Decides whether a schedule with `overlap: "skip"` must wait for its previous run.
 *
 * It waits for every group, except abandoned ones once another group has finished the run. Groups
 * are never removed automatically, so a renamed or trial group would otherwise stop the schedule
 * for good. If no group has finished the run, it keeps waiting: more runs would only pile up.
 * Either way, a group without workers is reported.
 */
import type { Key } from "../../../base/key.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { isUnfinished } from "../changes/event-state.ts";
import { FiredEventStateReader, eventStateAt } from "../changes/fired-states.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { Delivery, Group } from "../groups/group.ts";
import { nameFromScheduleKey, topicIdFromScheduleKey } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";

/** A group without workers for this long is abandoned. An ordinary deployment takes less time. */
export const GROUP_ABANDONED_AFTER_MS = 10 * 60_000;
/**
 * A group must have had no worker for this long before a warning is logged, because workers that
 * restart or poll are briefly absent.
 */
const ABSENT_MS = 60_000;
/**
 * The minimum time between warnings about one group or topic, which may have thousands of
 * schedules.
 */
const WARN_INTERVAL_MS = 3_600_000;

export interface ScheduleOverlapCheckerOptions {
  readonly clock: Pick<Clock, "now">;
  readonly topicOf: (id: number) => Topic | undefined;
  readonly groupsOf: (topic: Topic) => Iterable<Group>;
  /** Returns the locations of the events with this id. */
  readonly placesOf: (topic: Topic, id: string) => readonly EventLocation[];
  /** The deliveries that consumers currently hold. */
  readonly open: Iterable<Delivery>;
  readonly warn: (message: string) => void;
}

/** The previous run of a schedule. */
interface Run {
  /** The schedule's description in warnings, such as "Schedule crm of topic sync". */
  readonly title: string;
  readonly topic: Topic;
  readonly place: EventLocation;
}

interface Warning {
  readonly about: Group | Topic;
  readonly kind: "skips" | "continues";
  readonly text: string;
}

export class ScheduleOverlapChecker {
  readonly #options: ScheduleOverlapCheckerOptions;
  /**
   * The time at which the database was opened. A worker's absence is counted from then at the
   * earliest, since it could not connect before.
   */
  readonly #openedAt: number;
  readonly #warnedAt = {
    skips: new WeakMap<Group | Topic, number>(),
    continues: new WeakMap<Group | Topic, number>(),
  };

  constructor(options: ScheduleOverlapCheckerOptions) {
    this.#options = options;
    this.#openedAt = options.clock.now();
  }

  /** Returns whether the schedule with this row key must wait for its previous event, `id`. */
  mustWait(tx: Transaction, key: Key, id: string): boolean {
    const topic = this.#options.topicOf(topicIdFromScheduleKey(key));
    if (topic === undefined) return false;
    const title = `Schedule ${nameFromScheduleKey(key)} of topic ${topic.name}`;
    const locations = this.#options.placesOf(topic, id);
    return locations.some((location) => this.#mustWaitFor(tx, { title, topic, place: location }));
  }

  #mustWaitFor(tx: Transaction, run: Run): boolean {
    const state = eventStateAt(tx, this.#options.open, run.place);
    if (!isUnfinished(state)) return false;
    if (state === "pending") return true;
    const { behind, finished } = this.#progressOf(tx, run);
    const isDoneElsewhere = finished > 0;
    const isAbandoned = (group: Group): boolean => {
      return !group.isPaused && this.#absentMs(group) >= GROUP_ABANDONED_AFTER_MS;
    };
    if (isDoneElsewhere && behind.every(isAbandoned)) {
      for (const group of behind) this.#warn(tx, continuesWithout(run, group));
      return false;
    }
    if (behind.length === 0 && this.#msSince(this.#openedAt) >= ABSENT_MS) {
      this.#warn(tx, skipsWithoutGroup(run));
    }
    // If another group has finished the run, warn at once about groups without workers, because a
    // short-lived process may exit before ABSENT_MS has passed.
    const absentMsMin = isDoneElsewhere ? 0 : ABSENT_MS;
    for (const group of behind) {
      const isStopped = group.isPaused || this.#absentMs(group) >= absentMsMin;
      if (isStopped) this.#warn(tx, skipsFor(run, group));
    }
    return true;
  }

  /** Returns the groups that have not finished the run, and the number of groups that have. */
  #progressOf(tx: Transaction, { topic, place }: Run): { behind: Group[]; finished: number } {
    const states = new FiredEventStateReader(tx, this.#options.open);
    const event = states.find(place);
    const laggingGroups: Group[] = [];
    let finished = 0;
    for (const group of this.#options.groupsOf(topic)) {
      const at = group.partitions.get(place.partition.number);
      if (at === undefined || group.ephemeral) continue;
      if (isUnfinished(states.stateInGroup(at, event))) laggingGroups.push(group);
      else finished++;
    }
    return { behind: laggingGroups, finished };
  }

  /** Returns how long the group has had no worker, or -1 if it has one. */
  #absentMs(group: Group): number {
    if (group.members.size > 0) return -1;
    // Treat a delivered event as proof of a worker, because a client that polls with EVENT.TAKE is
    // not a group member while it handles the event.
    for (const at of group.partitions.values()) if (at.lag > at.waiting) return -1;
    const { lastRebalanceAt, acknowledgedAt = 0 } = group;
    return this.#msSince(Math.max(this.#openedAt, lastRebalanceAt, acknowledgedAt));
  }

  #msSince(time: number): number {
    return Math.max(0, this.#options.clock.now() - time);
  }

  #warn(tx: Transaction, { about, kind, text }: Warning): void {
    const times = this.#warnedAt[kind];
    tx.onApplied(() => {
      const now = this.#options.clock.now();
      if (Math.abs(now - (times.get(about) ?? Number.NEGATIVE_INFINITY)) < WARN_INTERVAL_MS) return;
      times.set(about, now);
      this.#options.warn(text);
    });
  }
}

const remedy = "Start a worker for the group, or delete the group if it is no longer used";

function continuesWithout({ title }: Run, group: Group): Warning {
  const why = `which has had no worker for ${GROUP_ABANDONED_AFTER_MS / 60_000} minutes or more`;
  const text = `${title} no longer waits for group ${group.name}, ${why}. ${remedy}`;
  return { about: group, kind: "continues", text };
}

function skipsFor({ title }: Run, group: Group): Warning {
  const why = group.isPaused ? "is paused. Resume the group" : `has no worker. ${remedy}`;
  const text = `${title} skips runs: its previous run waits for group ${group.name}, which ${why}`;
  return { about: group, kind: "skips", text };
}

function skipsWithoutGroup({ title, topic }: Run): Warning {
  const text = `${title} skips runs: no group has taken its previous run. Start a worker`;
  return { about: topic, kind: "skips", text };
}
