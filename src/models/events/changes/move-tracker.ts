/**
 * Decides which events a change in several operations may take as successors (successor-finder.ts).
 * It takes those that were published before its call. Later calls must keep their effect, because
 * their client may not have awaited the change. Only a reschedule cannot save an event from an
 * earlier cancel, so a cancel also takes the copies that reschedules publish while it runs.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import { OffsetSet } from "../topics/offset-set.ts";
import type { Partition } from "../topics/partition.ts";
import type { Topic } from "../topics/topic.ts";
import type { EventChange } from "./pending-event-editor.ts";

export interface TrackedMoves {
  mayFollow(location: EventLocation): boolean;
  end(): void;
}

interface RunningCancel {
  readonly topic: Topic;
  readonly copies: Map<Partition, OffsetSet>;
}

export class MoveTracker {
  readonly #cancels = new Set<RunningCancel>();

  begin(topic: Topic, { kind }: EventChange): TrackedMoves {
    const ends = new Map(topic.partitions.map((partition) => [partition, partition.nextOffset]));
    const running: RunningCancel = { topic, copies: new Map() };
    if (kind === "cancel") this.#cancels.add(running);
    return {
      mayFollow: ({ partition, offset }) =>
        offset < (ends.get(partition) ?? 0) ||
        running.copies.get(partition)?.next(offset) === offset,
      end: () => void this.#cancels.delete(running),
    };
  }

  /** Must be called when a reschedule has published fired events again. */
  onCopied(partition: Partition, offsets: readonly number[]): void {
    for (const { topic, copies } of this.#cancels) {
      if (topic !== partition.topic) continue;
      const known = getOrCreate(copies, partition, () => new OffsetSet());
      for (const offset of offsets) known.add(offset, 1);
    }
  }
}
