/**
 * Tracks the open cursors of a protocol by id. A cursor holds a snapshot of the database, and many
 * clients never close their cursors, so the registry closes idle cursors and limits their number.
 * Each protocol handles ids, ownership and error messages itself.
 */
import type { Clock, Timer } from "../../ports/clock.ts";

export interface CursorRegistryOptions<Cursor> {
  /** The maximum number of cursors. Adding another closes the least recently used cursor. */
  readonly countMax: number;
  readonly idleMs: number;
  readonly close: (cursor: Cursor) => void;
  /** A cursor that is being read does not time out. Call touch() when the read ends. */
  readonly isInUse?: (cursor: Cursor) => boolean;
}

interface Entry<Cursor> {
  readonly cursor: Cursor;
  /** The idle deadline, in milliseconds of the monotonic clock. */
  readonly expiresAt: number;
}

export class CursorRegistry<Id, Cursor> {
  readonly #clock: Clock;
  readonly #rules: CursorRegistryOptions<Cursor>;
  /** The cursors, ordered from least to most recently used. */
  readonly #entries = new Map<Id, Entry<Cursor>>();
  #timer: Timer | undefined;

  constructor(clock: Clock, rules: CursorRegistryOptions<Cursor>) {
    this.#clock = clock;
    this.#rules = rules;
  }

  get size(): number {
    return this.#entries.size;
  }

  get(id: Id): Cursor | undefined {
    return this.#entries.get(id)?.cursor;
  }

  list(): (readonly [Id, Cursor])[] {
    return Array.from(this.#entries, ([id, { cursor }]) => [id, cursor]);
  }

  add(id: Id, cursor: Cursor): void {
    const { countMax, idleMs } = this.#rules;
    const [oldest] = this.#entries.size >= countMax ? this.#entries.keys() : [];
    if (oldest !== undefined) this.end(oldest);
    this.#entries.set(id, { cursor, expiresAt: this.#clock.monotonic() + idleMs });
    this.#timer ??= this.#clock.after(idleMs, () => this.#endIdle());
  }

  /** Restarts the idle time of a cursor, if it is still open. */
  touch(id: Id): void {
    const cursor = this.take(id);
    if (cursor !== undefined) this.add(id, cursor);
  }

  /** Removes a cursor without closing it. */
  take(id: Id): Cursor | undefined {
    const cursor = this.get(id);
    this.#entries.delete(id);
    return cursor;
  }

  /** Removes and closes a cursor. Returns false if it does not exist. */
  end(id: Id): boolean {
    const cursor = this.take(id);
    if (cursor !== undefined) this.#rules.close(cursor);
    return cursor !== undefined;
  }

  endWhere(matches: (cursor: Cursor) => boolean): void {
    for (const [id, { cursor }] of this.#entries) if (matches(cursor)) this.end(id);
  }

  endAll(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.endWhere(() => true);
  }

  #endIdle(): void {
    const now = this.#clock.monotonic();
    let waitMs = this.#rules.idleMs;
    for (const [id, { cursor, expiresAt }] of this.#entries) {
      if (expiresAt > now) {
        waitMs = expiresAt - now;
        break;
      }
      if (this.#rules.isInUse?.(cursor) !== true) this.end(id);
    }
    this.#timer = this.size > 0 ? this.#clock.after(waitMs, () => this.#endIdle()) : undefined;
  }
}
