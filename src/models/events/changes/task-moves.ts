/**
 * A bulk task that cancels events scans its topic, and a reschedule can move an event behind that
 * scan. So the task's shard notes where the task's events move, and each step examines these first.
 *
 * The notes are only in memory. After a restart, a rollback or a move of the topic, they begin again
 * with a new number, and so does the scan.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import { endOffsetOfBlocksOlderThan } from "../dedup/find-event.ts";
import { readOrigin } from "../messages/schedule-time.ts";
import type { Partition } from "../topics/partition.ts";
import type { Topic } from "../topics/topic.ts";
import { LocationSet } from "./location-set.ts";
import type { EditContext, EditedEvent, MoveObserver, MoveTracker } from "./move-tracker.ts";
import type { EventMatcher } from "./select.ts";

/** A shard may miss the message that a task has ended. This is twice the limit of open tasks. */
const TASKS_MAX = 64;

export interface TaskSelection {
  readonly topic: Topic;
  /** The task selects the events that were created up to this time. */
  readonly cutoff: number;
  readonly matches: EventMatcher | undefined;
  /** The number of the notes that the task's last step has used, if any. */
  readonly lastNumber: number | undefined;
}

export class TaskMoves implements MoveObserver {
  readonly topic: Topic;
  readonly number: number;
  /** The present locations of the moved events that the task has yet to examine. */
  readonly unexamined = new LocationSet();
  readonly #matches: EventMatcher | undefined;
  /** The offset of each partition's first event after the cutoff. */
  readonly #ends: ReadonlyMap<Partition, number>;
  readonly #cutoff: number;

  constructor(tip: ReadView, { topic, cutoff, matches, lastNumber = 0 }: TaskSelection) {
    this.topic = topic;
    this.number = lastNumber + 1;
    this.#cutoff = cutoff;
    this.#matches = matches;
    this.#ends = new Map(
      topic.partitions.map((it) => [it, endOffsetOfBlocksOlderThan(tip, it, cutoff + 1)]),
    );
  }

  ignores({ kind }: EditContext): boolean {
    return kind !== "reschedule";
  }

  onEdited(event: EditedEvent, { kind }: EditContext): boolean {
    const { partition, offset, copyOffset, bytes, start, end } = event;
    if (kind !== "reschedule") return false;
    const isOld =
      offset < (this.#ends.get(partition) ?? 0) ||
      (readOrigin(bytes, start, end) ?? Infinity) <= this.#cutoff;
    if (!isOld || this.#matches?.(bytes, start, end) === false) return false;
    // Each event has one note, however often it moves while the task is paused.
    if (copyOffset !== undefined) this.unexamined.delete(event);
    this.unexamined.add({ partition, offset: copyOffset ?? offset });
    return false;
  }
}

export class TaskMovesRegistry {
  readonly #tracker: MoveTracker;
  /** By task id, with the least recently used first. */
  readonly #byTask = new Map<number, TaskMoves>();

  constructor(tracker: MoveTracker) {
    this.#tracker = tracker;
  }

  /** Returns the moves of the task's events since the first call for this task. */
  track(taskId: number, tip: ReadView, selection: TaskSelection): TaskMoves {
    const known = this.#byTask.get(taskId);
    const moves = known?.topic === selection.topic ? known : new TaskMoves(tip, selection);
    this.end(taskId);
    const [oldest] = this.#byTask.keys();
    if (oldest !== undefined && this.#byTask.size === TASKS_MAX) this.end(oldest);
    this.#byTask.set(taskId, moves);
    this.#tracker.add(moves);
    return moves;
  }

  /** Must be called after a rollback, because other events may get the noted offsets. */
  endAll(): void {
    for (const taskId of this.#byTask.keys()) this.end(taskId);
  }

  end(taskId: number): void {
    const moves = this.#byTask.get(taskId);
    if (moves !== undefined) this.#tracker.delete(moves);
    this.#byTask.delete(taskId);
  }
}
