/**
 * Writes a *crash marker* to the file `in-work` for each event that a handler in the database's own
 * process starts or finishes, so that the next process can store the outcomes of these events after
 * a crash (crash-recovery.ts). Remote consumers need no markers, because their process survives and
 * still has the event (leases.ts).
 *
 *   a handler gets the event ─▶ in progress ─┬─▶ acknowledged
 *                                            ├─▶ postponed
 *                                            └─▶ rejected, timed out, …: stays in progress
 *
 * A marker is written before any further handler code runs, and is kept until the event's outcome
 * is durable. After a crash, the events marked as in progress are therefore exactly the failed
 * attempts: events that handlers were running, and events whose rejection was not stored yet. An
 * event marked as acknowledged is finished, even if the acknowledgement had not reached the log.
 *
 * An acknowledgement must not outlive the handler's earlier writes: a write that the handler did
 * not await may be lost in the crash, and the event must then be redelivered. So if anything was
 * written since the handler started, the marker stores the index of the latest log record. If that
 * record is missing after the restart, the acknowledgement is ignored.
 *
 * Markers are never synced, because they only protect against the death of the process. After a
 * power loss they may be stale. A stale marker is ignored if its event got an outcome or had
 * another attempt since.
 *
 * A write takes a few µs, which is significant for a fast handler. So when a handler goes from one
 * event to the next, the next event's marker also records the previous acknowledgement, which makes
 * one write per event. A consumer loop acknowledges explicitly and keeps running afterwards, so it
 * needs a second write. If the loop takes many events in one tick of the event loop, however, each
 * acknowledgement is deferred to the next marker or to the end of the tick. This is the only case
 * in which an acknowledged event can count as failed: the loop's last event, if the loop ends the
 * process in the same tick.
 */
import type { Clock } from "../../../ports/clock.ts";
import type { FileWriter } from "../../../ports/disk.ts";
import type { Shard } from "../../../shard/shard.ts";
import { NO_SEQUENCE } from "../groups/delivery-id.ts";
import type { Delivery } from "../groups/group.ts";
import {
  BYTES_PER_CRASH_MARKER,
  decodeCrashMarker,
  encodeCrashMarker,
  crashMarkerState,
} from "../groups/crash-marker.ts";
import type { TrackedCrashMarker, CrashMarker } from "../groups/crash-marker.ts";

const HEAD_BYTES = 64;
/** The file header: the kind of file and its version, padded with zeros. */
const head = Buffer.alloc(HEAD_BYTES);
head.write("cronosdb events in work, version 1\n");
/**
 * The maximum number of events that the file tracks at once. Further events get no crash marker, so
 * a crash does not use up one of their attempts.
 */
const MARKS_MAX = 65_536;
/**
 * While handlers start at most this many events in a tick, each acknowledgement is written to the
 * file immediately. Beyond that, it is combined with the next write.
 */
const IMMEDIATE_ACKS_MAX = 16;
const noMark = Buffer.alloc(BYTES_PER_CRASH_MARKER);

/**
 * The crash markers that the previous process left: records of the events that its handlers had
 * started or finished.
 */
export interface LeftoverCrashMarkers {
  readonly failed: readonly CrashMarker[];
  readonly acknowledged: readonly CrashMarker[];
  /**
   * Erases the crash markers. Call it only after the outcomes of their events are stored, as this
   * process may crash too.
   */
  readonly forget: () => void;
}

export class CrashMarkerFile {
  readonly #shard: Pick<Shard, "tipDurable" | "lastIndex" | "written">;
  readonly #clock: Pick<Clock, "afterPromises">;
  /** The file of crash markers, or undefined if the database is in memory or closed. */
  #file: FileWriter | undefined;
  /**
   * The number of fixed-size records in the file. `#free` lists the indexes of those that can be
   * reused.
   */
  #slotCount = 0;
  readonly #free: number[] = [];
  #serial = 0;
  /** The number of events that handlers started in this tick of the event loop. */
  #startedNow = 0;
  /** The crash marker of an event whose acknowledgement is not written to the file yet. */
  #unwrittenAck: TrackedCrashMarker | undefined;
  /**
   * The crash markers of deliveries that have ended. Their space in the file can be reused when
   * `#durable` resolves.
   */
  #closedMarkers: TrackedCrashMarker[] = [];
  #durable: Promise<void> | undefined;

  constructor(options: {
    readonly shard: Pick<Shard, "tipDurable" | "lastIndex" | "written">;
    readonly clock: Pick<Clock, "afterPromises">;
    readonly marks?: FileWriter | undefined;
  }) {
    this.#shard = options.shard;
    this.#clock = options.clock;
    this.#file = options.marks;
  }

  /**
   * Reads the crash markers of the previous process. Call this before anything is written to the
   * shard.
   */
  load(): LeftoverCrashMarkers {
    const marks = this.#read();
    /**
     * A crash marker may also record that the handler's previous event was acknowledged. Map the
     * serial number of that event's marker to the index of the log record that must have survived
     * the crash for the acknowledgement to count.
     */
    const needsOfPrevious = new Map(marks.map((mark) => [mark?.before, mark?.beforeNeeds]));
    const left: { failed: CrashMarker[]; acknowledged: CrashMarker[] } = {
      failed: [],
      acknowledged: [],
    };
    const used: number[] = [];
    for (const mark of marks) {
      const slot = this.#slotCount++;
      if (mark === undefined) {
        this.#free.push(slot);
        continue;
      }
      used.push(slot);
      this.#serial = Math.max(this.#serial, mark.serial);
      if (mark.fate === crashMarkerState.postponed) continue;
      const needs =
        mark.fate === crashMarkerState.acknowledged ? mark.needs : needsOfPrevious.get(mark.serial);
      if (needs === undefined) left.failed.push(mark);
      else if (needs <= this.#shard.lastIndex) left.acknowledged.push(mark);
    }
    return { ...left, forget: () => used.forEach((slot) => this.#remove(slot)) };
  }

  /**
   * Marks the delivery as in progress. `before` is the delivery that the same handler has just
   * finished; the caller must pass it to answered() next.
   */
  started(delivery: Delivery, before?: Delivery): void {
    // An ephemeral group needs no crash markers, because it ends with the process.
    if (this.#file === undefined || delivery.group.ephemeral) return;
    const done = before?.mark ?? this.#unwrittenAck;
    const mark = this.#markOf(delivery, done);
    if (mark === undefined) return;
    if (done !== undefined) done.isReported = true;
    if (done === this.#unwrittenAck) this.#unwrittenAck = undefined;
    delivery.mark = mark;
    this.#write(mark);
    if (this.#startedNow++ === 0) this.#clock.afterPromises(() => this.#endTick());
  }

  /** Marks the delivery as acknowledged or postponed. */
  answered(delivery: Delivery, fate: "acknowledged" | "postponed"): void {
    const { mark } = delivery;
    if (mark === undefined) return;
    mark.needs = this.#needs(mark);
    mark.fate = crashMarkerState[fate];
    if (mark.isReported) return;
    const isFew = this.#startedNow <= IMMEDIATE_ACKS_MAX || this.#unwrittenAck !== undefined;
    if (isFew || mark.fate === crashMarkerState.postponed) this.#write(mark);
    else this.#unwrittenAck = mark;
  }

  /**
   * Frees the crash marker of a delivery that has ended, as soon as the delivery's outcome is
   * durable.
   */
  dropped(delivery: Delivery): void {
    const { mark } = delivery;
    if (mark === undefined) return;
    delivery.mark = undefined;
    const durable = this.#shard.tipDurable();
    if (durable !== this.#durable) this.#await(durable);
    this.#closedMarkers.push(mark);
  }

  /** Erases all crash markers, because a clean shutdown must not fail the events in progress. */
  close(): void {
    this.#writeBytes(Buffer.alloc(this.#slotCount * BYTES_PER_CRASH_MARKER), 0);
    this.#file = undefined;
  }

  #endTick(): void {
    this.#startedNow = 0;
    if (this.#unwrittenAck !== undefined) this.#write(this.#unwrittenAck);
    this.#unwrittenAck = undefined;
  }

  /**
   * Starts a new list of crash markers whose space in the file is freed when `durable` resolves or
   * rejects.
   */
  #await(durable: Promise<void>): void {
    const settled: TrackedCrashMarker[] = [];
    const free = (isLost: boolean): void => {
      if (this.#durable === durable) this.#durable = undefined;
      for (const { place, fate } of settled) {
        // Reuse the space of a durably acknowledged event without erasing it, because recovery
        // ignores the markers of finished events.
        if (fate === crashMarkerState.acknowledged && !isLost) this.#free.push(place);
        else this.#remove(place);
      }
    };
    this.#durable = durable;
    this.#closedMarkers = settled;
    durable.then(
      () => free(false),
      () => free(true),
    );
  }

  #markOf(
    delivery: Delivery,
    before: TrackedCrashMarker | undefined,
  ): TrackedCrashMarker | undefined {
    const { spans, retries, events, group, attempt } = delivery;
    const [event] = events;
    const at = spans[0]?.at ?? retries[0]?.at;
    const slot = this.#free.pop() ?? this.#slotCount;
    if (event === undefined || at === undefined || slot >= MARKS_MAX) return undefined;
    if (slot === this.#slotCount) this.#slotCount++;
    return {
      topicId: at.topicId,
      groupId: at.groupId,
      moves: group.moves & 0xffff,
      partition: at.partition.number,
      sequence: spans[0]?.span.sequence ?? NO_SEQUENCE,
      offset: event.offset,
      attempt,
      serial: ++this.#serial,
      fate: crashMarkerState.inWork,
      needs: 0,
      before: before?.serial ?? 0,
      beforeNeeds: before === undefined ? 0 : this.#needs(before),
      place: slot,
      written: this.#shard.written,
      isReported: false,
    };
  }

  /**
   * Returns the index of the log record that must survive a crash for the acknowledgement to count,
   * as it may hold the handler's writes. Returns 0 if nothing was written since the handler
   * started.
   */
  #needs({ fate, needs, written }: TrackedCrashMarker): number {
    if (fate !== crashMarkerState.inWork) return needs;
    return written === this.#shard.written ? 0 : this.#shard.lastIndex;
  }

  #remove(slot: number): void {
    this.#free.push(slot);
    this.#writeBytes(noMark, slot);
  }

  #write(mark: TrackedCrashMarker): void {
    this.#writeBytes(encodeCrashMarker(mark), mark.place);
  }

  #writeBytes(bytes: Buffer, slot: number): void {
    try {
      this.#file?.write(bytes, HEAD_BYTES + slot * BYTES_PER_CRASH_MARKER);
    } catch {
      // Ignore a full or broken disk. Without the marker, the event is merely redelivered after a
      // crash with the same attempt number.
    }
  }

  /**
   * Returns the crash marker, if any, at each position of the file. Resets the file if its header
   * is not of this version.
   */
  #read(): readonly (CrashMarker | undefined)[] {
    const file = this.#file;
    if (file === undefined) return [];
    const bytes = Buffer.alloc(HEAD_BYTES + MARKS_MAX * BYTES_PER_CRASH_MARKER);
    try {
      const length = file.read(bytes, 0);
      if (!bytes.subarray(0, HEAD_BYTES).equals(head)) {
        file.write(Buffer.concat([head, Buffer.alloc(length)]), 0);
        return [];
      }
      const slotCount = Math.ceil((length - HEAD_BYTES) / BYTES_PER_CRASH_MARKER);
      return Array.from({ length: slotCount }, (_, slot) => {
        return decodeCrashMarker(bytes.subarray(HEAD_BYTES + slot * BYTES_PER_CRASH_MARKER));
      });
    } catch {
      // Stop using the file, so that new markers are not mixed with old markers that could not be
      // read.
      this.#file = undefined;
      return [];
    }
  }
}
