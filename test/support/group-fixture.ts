/**
 * Runs a GroupPartition on a small store, next to a reference model that tracks which events have
 * fired and which of them are settled or in flight.
 */
import assert from "node:assert/strict";
import { appendFiredLog, firedRowEndSequence } from "../../src/models/events/topics/fired-log.ts";
import { GroupPartition } from "../../src/models/events/groups/group-partition.ts";
import { GroupBlockCache } from "../../src/models/events/groups/group-block-cache.ts";
import { Partition } from "../../src/models/events/topics/partition.ts";
import {
  decodeGroupPosition,
  encodeGroupPosition,
} from "../../src/models/events/topics/position.ts";
import type { FiredSpan } from "../../src/models/events/topics/due-span.ts";
import type { GroupEventRange } from "../../src/models/events/groups/event-range-list.ts";
import { RowStore } from "./row-store.ts";

interface ModelEvent {
  readonly offset: number;
  readonly due: number;
  /** Whether the event is settled or lies before the group's start position. */
  isSettled: boolean;
  isOut: boolean;
}

export class GroupFixture {
  readonly store = new RowStore();
  readonly partition = new Partition(
    { id: 1, name: "t", ref: "t", settings: { dedupTtlMs: 1, retentionMs: 0 } },
    0,
  );
  readonly start: { readonly offsetMin: number; readonly dueMin: number };
  at: GroupPartition;
  /** The fired events, indexed by sequence number. */
  readonly events: ModelEvent[] = [];
  readonly out: GroupEventRange[] = [];
  /** The most recently stored position of the group. */
  stored: Buffer;
  #nextOffset = 0;

  constructor(start: { readonly offsetMin: number; readonly dueMin: number }) {
    this.start = start;
    this.stored = encodeGroupPosition({ sequence: 0, offset: 0, ...start, gaps: [] });
    this.at = this.#open();
  }

  /** Fires spans in one transaction. About half of the calls fire the newest offsets first. */
  fire(runs: readonly { readonly count: number; readonly due: number }[]): void {
    const placed = runs.map(({ count, due }) => {
      const offset = this.#nextOffset;
      this.#nextOffset += count;
      return { offset, count, due };
    });
    if (this.events.length % 2 === 1) placed.reverse();
    let fired: readonly FiredSpan[] = [];
    this.store.run((tx) => {
      fired = appendFiredLog(tx, this.partition, { spans: placed });
    });
    this.partition.durableSequence = this.partition.nextSequence;
    for (const span of fired) {
      for (let k = 0; k < span.count; k++) {
        const offset = span.offset + k;
        const isSettled = offset < this.start.offsetMin || span.due < this.start.dueMin;
        this.events.push({ offset, due: span.due, isSettled, isOut: false });
      }
    }
    this.at.offer(fired);
  }

  fill(): void {
    this.at.fill(this.store);
  }

  /** Takes a span of up to `count` events, keeps `keep` of them and requeues the rest. */
  take(count: number, keep: number): void {
    const span = this.at.take(count);
    if (span === undefined) return;
    assert.ok(span.count <= count);
    if (keep < span.count) this.at.shorten(span, keep);
    if (keep === 0) return;
    this.#mark(span, (event) => {
      assert.ok(!event.isOut && !event.isSettled, "Handed out twice");
      event.isOut = true;
    });
    this.out.push(span);
  }

  giveBack(nth: number): void {
    const [span] = this.out.splice(nth % Math.max(1, this.out.length), 1);
    if (span === undefined) return;
    this.#mark(span, (event) => {
      event.isOut = false;
    });
    this.at.giveBack(span);
  }

  /** Settles some in-flight spans in one transaction, which rolls back if `isUndone` is set. */
  settle(nths: readonly number[], isUndone: boolean): void {
    const settling: GroupEventRange[] = [];
    for (const nth of nths) {
      const span = this.out[nth % Math.max(1, this.out.length)];
      if (span !== undefined && !settling.includes(span)) settling.push(span);
    }
    if (settling.length === 0) return;
    const undone = new Error("Undone");
    try {
      this.stored = this.store.run((tx) => {
        for (const span of settling) this.at.markSettled(tx, span);
        const position = encodeGroupPosition(this.at.position());
        if (isUndone) throw undone;
        return position;
      });
    } catch (error) {
      assert.equal(error, undone);
      return;
    }
    for (const span of settling) {
      this.#mark(span, (event) => {
        event.isOut = false;
        event.isSettled = true;
      });
      this.out.splice(this.out.indexOf(span), 1);
    }
    this.at.advance();
  }

  /** Simulates retention by deleting the rows of settled events. */
  trim(): void {
    const { firedPrefix, firedEnd } = this.partition;
    this.store.run((tx) => {
      for (const row of this.store.range(firedPrefix, firedEnd)) {
        if (firedRowEndSequence(row) <= this.at.settledSequence) tx.delete(row[0]);
      }
    });
  }

  /** Reloads the stored position, as a restart does. In-flight events return to the queue. */
  reload(): void {
    this.at.moveTo(decodeGroupPosition(this.stored), this.store);
    this.out.length = 0;
    for (const event of this.events) event.isOut = false;
  }

  check(): void {
    const { at } = this;
    const settled = this.events.findIndex(({ isSettled }) => !isSettled);
    const head = settled < 0 ? this.events.length : settled;
    assert.ok(at.settledSequence <= head, "Nothing unsettled lies before the position");
    const waiting = this.queuedOffsets().length;
    assert.ok(at.waiting >= waiting);
    if (this.start.offsetMin + this.start.dueMin === 0) assert.equal(at.waiting, waiting);
  }

  /** Returns the unsettled offsets in the order in which they fired. */
  unsettled(): number[] {
    return this.events.filter(({ isSettled }) => !isSettled).map(({ offset }) => offset);
  }

  queuedOffsets(): number[] {
    const waiting = this.events.filter(({ isSettled, isOut }) => !isSettled && !isOut);
    return waiting.map(({ offset }) => offset);
  }

  /** Returns the offsets that a new GroupPartition delivers from the stored position. */
  drainFresh(): number[] {
    return drain(this.#open(), this.store);
  }

  /** Takes and settles all queued events, and returns their offsets. */
  drain(): number[] {
    return drain(this.at, this.store);
  }

  #open(): GroupPartition {
    const hooks = { onWork: () => {}, blocks: new GroupBlockCache() };
    const at = new GroupPartition({ id: 1, ephemeral: false }, this.partition, hooks);
    at.moveTo(decodeGroupPosition(this.stored), this.store);
    return at;
  }

  #mark(span: GroupEventRange, change: (event: ModelEvent) => void): void {
    for (let k = 0; k < span.count; k++) {
      const event = this.events[span.sequence + k];
      assert.equal(event?.offset, span.offset + k);
      change(event);
    }
  }
}

function drain(at: GroupPartition, store: RowStore): number[] {
  const offsets: number[] = [];
  for (;;) {
    at.fill(store);
    const span = at.take(1000);
    if (span === undefined) {
      if (at.isBehind) continue;
      return offsets;
    }
    for (let k = 0; k < span.count; k++) offsets.push(span.offset + k);
    store.run((tx) => at.markSettled(tx, span));
    at.position();
    at.advance();
  }
}
