/**
 * The documents of a direct plan, in batches: rows of one index, one after the other, with nothing
 * to check on them. The first batch is read from what the session sees then, others from a snapshot
 * of that. Where that cannot be, step-reader.ts knows how to go on: it finds them again if the
 * plan may be out of date, or more is left and some of what was seen is not durable yet.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { toCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import type { DirectPlan } from "../../models/documents/plan/direct-plan.ts";
import { documentsHead, idKeyAt } from "../../models/documents/rows.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView, Snapshot } from "../../store/base-tree.ts";
import type { CallContext } from "../sessions/call-context.ts";
import type { DocumentUse, UnreadCursor } from "./document-use.ts";
import type { DocumentCursor, MaybePromise } from "./documents-api.ts";

/** Rows that are read before others have a turn: about a millisecond. */
const TURN_ROWS = 256;

export interface DirectCursorParts {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly context: CallContext;
  readonly bucketId: number;
  readonly plan: DirectPlan;
  /** At most so many documents. */
  readonly limit: number | undefined;
  /** What a transaction reads shows its own writes, and needs no snapshot. */
  readonly isInside: boolean;
  readonly change?: ((document: Buffer) => Buffer) | undefined;
  /** The plan is one for the state of now. */
  readonly isOfNow: () => boolean;
  /** Finds the documents with another plan: the index may be gone. */
  readonly findAgain: () => DocumentCursor;
  readonly use?: DocumentUse | undefined;
}

/** What a batch may still take. */
interface Room {
  readonly batch: Buffer[];
  readonly count: number;
  readonly bytesMax: number;
  bytes: number;
}

export class DirectCursor implements DocumentCursor, UnreadCursor {
  readonly heldBytes = 0;
  readonly #parts: DirectCursorParts;
  readonly #documents: Key;
  #left: number;
  /** What reads in its place. */
  #other: DocumentCursor | undefined;
  /** The row that was read last. */
  #last: Key | undefined;
  #snapshot: Snapshot | undefined;
  #isDone = false;
  /** Its client may ask for more. */
  #isUnread = false;
  /** Why it has failed or was ended for others: what is missing must not look like its end. */
  #reason: Error | undefined;

  constructor(parts: DirectCursorParts) {
    const { bucketId, limit = Number.POSITIVE_INFINITY } = parts;
    this.#parts = parts;
    this.#documents = documentsHead(bucketId);
    this.#left = limit;
  }

  get isExhausted(): boolean {
    return this.#reason === undefined && (this.#other?.isExhausted ?? this.#isDone);
  }

  next(count: number, bytesMax: number): MaybePromise<readonly Buffer[]> {
    if (this.#reason !== undefined) throw this.#reason;
    if (this.isExhausted || count <= 0) return [];
    if (this.#other !== undefined) return this.#other.next(count, bytesMax);
    const { context, shard, isOfNow, isInside } = this.#parts;
    if (this.#last === undefined && !isOfNow()) return this.#findAgain(count, bytesMax);
    const room: Room = { batch: [], count: Math.min(count, this.#left), bytesMax, bytes: 0 };
    try {
      const isFull = this.#read(this.#snapshot ?? context.view(), room);
      if (room.batch.length === this.#left) return this.#end(room);
      if (!this.#isDone && !isInside && !context.hasSnapshot && this.#snapshot === undefined) {
        if (context.pending) return this.#findAgain(count, bytesMax);
        this.#snapshot = shard.snapshot();
      }
      if (context.isAtomic) while (!this.#isDone && !this.#read(context.view(), room));
      return isFull || context.isAtomic ? this.#end(room) : this.#readOn(room);
    } catch (error) {
      this.endWith(toCronosError(error));
      throw error;
    }
  }

  #findAgain(count: number, bytesMax: number): MaybePromise<readonly Buffer[]> {
    this.#other = this.#parts.findAgain();
    return this.#other.next(count, bytesMax);
  }

  async #readOn(room: Room): Promise<readonly Buffer[]> {
    const { clock, context } = this.#parts;
    try {
      do await new Promise<void>((resolve) => clock.soon(resolve));
      while (!this.#isDone && !this.#read(this.#snapshot ?? context.view(), room));
    } catch (error) {
      this.endWith(toCronosError(error));
      throw error;
    }
    return this.#end(room);
  }

  #end({ batch }: Room): readonly Buffer[] {
    this.#left -= batch.length;
    if (this.#left <= 0) this.close();
    const { change, use, plan } = this.#parts;
    if (use !== undefined) {
      use.examined.documents += batch.length;
      if (plan.index !== undefined) use.examined.keys += batch.length;
      this.#isUnread = !this.#isDone;
      use.returned(batch.length, this.#isUnread ? this : undefined);
    }
    return change === undefined ? batch : batch.map(change);
  }

  /** Reads for a while; false: there is room for more. */
  #read(view: ReadView, room: Room): boolean {
    const { batch, count, bytesMax } = room;
    const { index, start, end, isReversed, isOne } = this.#parts.plan;
    if (isOne === true) {
      const value = view.get(start);
      if (value !== undefined) batch.push(asBuffer(value));
      this.close();
      return true;
    }
    const last = this.#last;
    const from = last === undefined || isReversed ? start : `${last}\0`;
    const to = last === undefined || !isReversed ? end : last;
    const limit = Math.min(count - batch.length, TURN_ROWS);
    let rows = 0;
    for (const [row, value] of view.range(from, to, { reverse: isReversed, limit })) {
      const found =
        index === undefined ? value : view.get(this.#documents + row.slice(idKeyAt(row, value)));
      if (found !== undefined) {
        room.bytes += found.length;
        if (batch.length > 0 && room.bytes > bytesMax) return true;
        batch.push(asBuffer(found));
      }
      this.#last = row;
      rows++;
    }
    if (rows < limit) this.close();
    return this.#isDone || batch.length >= count;
  }

  endWith(reason: Error): void {
    this.close();
    this.#reason = reason;
  }

  close(): void {
    if (this.#isUnread) this.#parts.use?.noLongerUnread(this);
    this.#isDone = true;
    this.#other?.close();
    this.#snapshot?.release();
    this.#snapshot = undefined;
  }
}
