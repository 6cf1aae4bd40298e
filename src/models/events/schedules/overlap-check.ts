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
import { FiredStates, stateAt } from "../changes/fired-states.ts";
import type { Place } from "../dedup/find-event.ts";
import type { Delivery, Group } from "../groups/group.ts";
import { scheduleKeyName, scheduleKeyTopic } from "../topics/rows.ts";
import type { Topic } from "../topics/topic.ts";

/** A group without workers for so long is abandoned. Longer than an ordinary deployment takes. */
export const ABANDONED_MS = 10 * 60_000;
/** Workers that start or poll are missing for a moment, which is not worth a warning. */
const ABSENT_MS = 60_000;
/** Between two warnings about a group or topic: it may have thousands of schedules. */
const WARN_INTERVAL_MS = 3_600_000;

export interface OverlapCheckOptions {
  readonly clock: Pick<Clock, "now">;
  readonly topicOf: (id: number) => Topic | undefined;
  readonly groupsOf: (topic: Topic) => Iterable<Group>;
  /** Where the events with this id are. */
  readonly placesOf: (topic: Topic, id: string) => readonly Place[];
  /** The deliveries in progress. */
  readonly open: Iterable<Delivery>;
  readonly warn: (message: string) => void;
}

/** The previous run of a schedule. */
interface Run {
  /** "Schedule crm of topic sync". */
  readonly title: string;
  readonly topic: Topic;
  readonly place: Place;
}

interface Warning {
  readonly about: Group | Topic;
  readonly kind: "skips" | "continues";
  readonly text: string;
}

export class OverlapCheck {
  readonly #options: OverlapCheckOptions;
  /** Workers could not connect before this time. */
  readonly #openedAt: number;
  readonly #warnedAt = {
    skips: new WeakMap<Group | Topic, number>(),
    continues: new WeakMap<Group | Topic, number>(),
  };

  constructor(options: OverlapCheckOptions) {
    this.#options = options;
    this.#openedAt = options.clock.now();
  }

  /** `key` is the schedule's, `id` that of the event of its previous run. */
  mustWait(tx: Transaction, key: Key, id: string): boolean {
    const topic = this.#options.topicOf(scheduleKeyTopic(key));
    if (topic === undefined) return false;
    const title = `Schedule ${scheduleKeyName(key)} of topic ${topic.name}`;
    const places = this.#options.placesOf(topic, id);
    return places.some((place) => this.#mustWaitFor(tx, { title, topic, place }));
  }

  #mustWaitFor(tx: Transaction, run: Run): boolean {
    const state = stateAt(tx, this.#options.open, run.place);
    if (!isUnfinished(state)) return false;
    if (state === "pending") return true;
    const { behind, finished } = this.#progressOf(tx, run);
    const isDoneElsewhere = finished > 0;
    const isAbandoned = (group: Group): boolean => {
      return !group.isPaused && this.#absentMs(group) >= ABANDONED_MS;
    };
    if (isDoneElsewhere && behind.every(isAbandoned)) {
      for (const group of behind) this.#warn(tx, continuesWithout(run, group));
      return false;
    }
    if (behind.length === 0 && this.#msSince(this.#openedAt) >= ABSENT_MS) {
      this.#warn(tx, skipsWithoutGroup(run));
    }
    // A process may be too short-lived for either time to pass, but its other group does work.
    const absentMsMin = isDoneElsewhere ? 0 : ABSENT_MS;
    for (const group of behind) {
      const isStopped = group.isPaused || this.#absentMs(group) >= absentMsMin;
      if (isStopped) this.#warn(tx, skipsFor(run, group));
    }
    return true;
  }

  /** The groups that have not finished the run, and how many have. */
  #progressOf(tx: Transaction, { topic, place }: Run): { behind: Group[]; finished: number } {
    const states = new FiredStates(tx, this.#options.open);
    const event = states.find(place);
    const behind: Group[] = [];
    let finished = 0;
    for (const group of this.#options.groupsOf(topic)) {
      const at = group.partitions.get(place.partition.number);
      if (at === undefined || group.ephemeral) continue;
      if (isUnfinished(states.in(at, event))) behind.push(group);
      else finished++;
    }
    return { behind, finished };
  }

  /** How long the group has had no worker; negative if it has one. */
  #absentMs(group: Group): number {
    if (group.members.size > 0) return -1;
    // A client of EVENT.TAKE is not a member while it works.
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
  const why = `which has had no worker for ${ABANDONED_MS / 60_000} minutes or more`;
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
