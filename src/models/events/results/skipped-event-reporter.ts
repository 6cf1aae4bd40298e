/**
 * Reports the end of events that a seek has skipped while they were pending. Until such an event
 * fires, a reschedule or another seek can still make it run. Then it ends without a delivery, so
 * nothing else would tell its run, its batch or the callers that wait for its result.
 */
import { toCronosError } from "../../../base/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import { partsOfList } from "../../../ports/map-in-slices.ts";
import { nextUpkeepSlice } from "../../../ports/scheduler.ts";
import { sleep } from "../../../ports/sleep.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { EventLocation } from "../dedup/find-event.ts";
import type { Group } from "../groups/group.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import type { FiredSpan } from "../topics/due-span.ts";
import type { Partition } from "../topics/partition.ts";

/** If more skipped events fire together, the whole topic is checked in pages, as after a seek. */
export const REPORTED_EVENTS_MAX = 256;
/** Each event may be a run with children, which are cancelled in the same operation. */
const EVENTS_PER_OPERATION = 8;
const RETRY_MS = 1_000;
const reporting = "ending events that a seek has skipped";

export interface SkippedEventReporterDependencies {
  readonly shard: Pick<Shard, "execute">;
  readonly clock: Clock;
  readonly catalog: TopicCatalog;
  /** Both must do nothing for an event that has not ended, because a later seek may have revived it. */
  reportEvent(tx: Transaction, group: Group, event: EventLocation): void;
  reportTopic(tx: Transaction, group: Group): void;
  warn(message: string): void;
}

export class SkippedEventReporter {
  readonly #deps: SkippedEventReporterDependencies;

  constructor(deps: SkippedEventReporterDependencies) {
    this.#deps = deps;
  }

  fired(group: Group, partition: Partition, spans: readonly FiredSpan[]): void {
    const position = group.partitions.get(partition.number);
    if (position === undefined) return;
    const skipped: EventLocation[] = [];
    for (const span of spans) {
      const count = position.countSkipped(span);
      if (skipped.length + count > REPORTED_EVENTS_MAX)
        return void this.#report(group, [(tx) => this.#deps.reportTopic(tx, group)]);
      for (let at = 0; at < count; at++) skipped.push({ partition, offset: span.offset + at });
    }
    if (skipped.length === 0) return;
    const operations = Array.from(partsOfList(skipped, EVENTS_PER_OPERATION), (events) => {
      return (tx: Transaction) => events.forEach((it) => this.#deps.reportEvent(tx, group, it));
    });
    void this.#report(group, operations);
  }

  /**
   * Reports are not stored with the firing, which must stay cheap. So a restart or a move may have
   * interrupted some, and the whole topic is checked.
   */
  repeatReports(group: Group): void {
    void this.#report(group, [(tx) => this.#deps.reportTopic(tx, group)]);
  }

  async #report(
    { topic }: Group,
    operations: readonly ((tx: Transaction) => void)[],
  ): Promise<void> {
    const { shard, clock, catalog, warn } = this.#deps;
    for (let done = 0; done < operations.length;) {
      await nextUpkeepSlice(clock, reporting);
      try {
        await shard.execute((tx) => {
          if (catalog.byId(topic.id) === topic && topic.away === undefined) operations[done]?.(tx);
        }, "due");
        done++;
      } catch (error) {
        const { kind, code, message } = toCronosError(error);
        if (kind === "closed") return;
        if (kind !== "retry" && code !== "IO" && code !== "DISK_FULL")
          return warn(`Cannot end the skipped events of topic ${topic.name}: ${message}`);
        await sleep(clock, RETRY_MS);
      }
    }
  }
}
