/**
 * Open cursors of all clients. A cursor is not bound to a connection: drivers may go on with it on
 * another one. It ends when it is read to its end, killed, or not used for ten minutes.
 */
import { mqlError } from "../../../mql/mql-error.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import type { Account } from "../../../engine/auth/users.ts";
import type { BatchSource } from "./batch-source.ts";
import type { ReadCollection } from "./read-collection.ts";

const CURSORS_MAX = 10_000;
export const CURSOR_IDLE_MS = 600_000;

export interface CursorOptions {
  readonly ns: string;
  readonly source: BatchSource;
  readonly account: Account;
  /** Of the client's session, if it has one. */
  readonly lsid: string | undefined;
  /** How long getMore waits for documents if it does not say; absent: it does not wait. */
  readonly waitMs?: number | undefined;
  /** It ends with this one. */
  readonly collection?: ReadCollection | undefined;
}

export interface OpenCursor extends CursorOptions {
  readonly id: bigint;
  /** Monotonic ms. */
  lastUse: number;
  /** A command reads it now. */
  isInUse: boolean;
}

export class Cursors {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #cursors = new Map<bigint, OpenCursor>();
  #timer: Timer | undefined;

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
  }

  get size(): number {
    return this.#cursors.size;
  }

  add(options: CursorOptions): OpenCursor {
    if (this.#cursors.size >= CURSORS_MAX) {
      options.source.close();
      const text = `Cannot open a cursor: ${CURSORS_MAX} are open, which is the most`;
      throw mqlError("ExceededMemoryLimit", text, { kind: "OVERLOADED" });
    }
    const lastUse = this.#clock.monotonic();
    const cursor = { ...options, id: this.#newId(), lastUse, isInUse: false };
    this.#cursors.set(cursor.id, cursor);
    this.#timer ??= this.#clock.after(CURSOR_IDLE_MS, () => this.#endIdle());
    return cursor;
  }

  /** The cursor, in use until release(). Throws CursorNotFound. */
  use(id: bigint, account: Account): OpenCursor {
    const cursor = this.#cursors.get(id);
    if (cursor === undefined) {
      throw mqlError("CursorNotFound", `cursor id ${id} not found`, { kind: "NOT_FOUND" });
    }
    if (cursor.account !== account) {
      const text = `cursor id ${id} was not created by the authenticated user`;
      throw mqlError("Unauthorized", text, { kind: "PERMISSION_DENIED" });
    }
    if (cursor.isInUse) throw mqlError(12051, `cursor id ${id} is already in use`);
    cursor.isInUse = true;
    return cursor;
  }

  release(cursor: OpenCursor): void {
    cursor.isInUse = false;
    cursor.lastUse = this.#clock.monotonic();
  }

  /** False: there is none of this account. */
  end(id: bigint, account?: Account): boolean {
    const cursor = this.#cursors.get(id);
    if (cursor === undefined) return false;
    if (account !== undefined && cursor.account !== account) return false;
    this.#cursors.delete(id);
    cursor.source.close();
    return true;
  }

  /** Ends those of a session. */
  endOf(lsid: string): void {
    for (const { id, lsid: own } of this.#cursors.values()) if (own === lsid) this.end(id);
  }

  close(): void {
    this.#timer?.cancel();
    for (const id of this.#cursors.keys()) this.end(id);
  }

  #endIdle(): void {
    const now = this.#clock.monotonic();
    let oldest = now;
    for (const { id, isInUse, lastUse } of this.#cursors.values()) {
      if (isInUse) continue;
      if (now - lastUse >= CURSOR_IDLE_MS) this.end(id);
      else oldest = Math.min(oldest, lastUse);
    }
    const waitMs = oldest + CURSOR_IDLE_MS - now;
    const hasMore = this.#cursors.size > 0;
    this.#timer = hasMore ? this.#clock.after(waitMs, () => this.#endIdle()) : undefined;
  }

  /** Never guessed, never 0: that stands for a cursor that has ended. */
  #newId(): bigint {
    const bytes = Buffer.from(this.#random.bytes(8));
    return (bytes.readBigUInt64LE() & 0x7fffffffffffffffn) | 1n;
  }
}
