/**
 * Open cursors of all clients. A cursor is not bound to a connection: drivers may continue it on
 * another one. It ends when it is read to its end, killed, or not used for ten minutes.
 */
import { mqlError } from "../../../mql/mql-error.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Random } from "../../../ports/random.ts";
import type { AccessRequest } from "../../../engine/auth/access-request.ts";
import type { Account } from "../../../engine/auth/user-store.ts";
import { CursorRegistry } from "../../cursors/cursor-registry.ts";
import type { CursorBatchSource } from "./batch-source.ts";
import type { CollectionIdentity } from "./collection-identity.ts";

const CURSORS_MAX = 10_000;
export const CURSOR_IDLE_TIMEOUT_MS = 600_000;

export interface CursorOptions {
  readonly ns: string;
  readonly source: CursorBatchSource;
  readonly account: Account;
  /** The permissions of the command that opened the cursor, which the account must keep. */
  readonly needs: readonly AccessRequest[];
  /** The id of the client's logical session, if it has one. */
  readonly lsid: string | undefined;
  /** How long getMore waits for documents by default. If omitted, it does not wait. */
  readonly waitMs?: number | undefined;
  /** The collection being read. The cursor fails if the collection is dropped or renamed. */
  readonly collection?: CollectionIdentity | undefined;
  /** Whether the cursor was opened with the read concern "snapshot" outside a transaction. */
  readonly isSnapshot?: boolean;
}

export interface OpenCursor extends CursorOptions {
  readonly id: bigint;
  /** Whether a command is currently reading the cursor. */
  isInUse: boolean;
  /** Whether the cursor was closed by a command, and not by a shutdown. */
  isKilled: boolean;
}

export class MongoCursorRegistry {
  readonly #random: Random;
  /** The low byte of every cursor id, which identifies this process. See cursorOwnerProcess(). */
  readonly #lowByte: number;
  readonly #cursors: CursorRegistry<bigint, OpenCursor>;

  constructor(clock: Clock, random: Random, process = 0) {
    this.#lowByte = 2 * process + 1;
    this.#random = random;
    this.#cursors = new CursorRegistry(clock, {
      countMax: CURSORS_MAX,
      idleMs: CURSOR_IDLE_TIMEOUT_MS,
      close: ({ source }) => source.close(),
      isInUse: ({ isInUse }) => isInUse,
    });
  }

  get size(): number {
    return this.#cursors.size;
  }

  /** Registers a cursor. At the limit it throws rather than evict another client's cursor. */
  add(options: CursorOptions): OpenCursor {
    if (this.#cursors.size >= CURSORS_MAX) {
      options.source.close();
      const text = `Cannot open a cursor: the maximum of ${CURSORS_MAX} are open`;
      throw mqlError("ExceededMemoryLimit", text, { kind: "OVERLOADED" });
    }
    const cursor = { ...options, id: this.#newId(), isInUse: false, isKilled: false };
    this.#cursors.add(cursor.id, cursor);
    return cursor;
  }

  /**
   * Returns a cursor and marks it as in use until release(). Throws if the cursor is unknown, busy,
   * or belongs to another user.
   */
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
    this.#cursors.touch(cursor.id);
  }

  /** Closes a cursor. Returns false if it does not exist or belongs to a different account. */
  end(id: bigint, account?: Account): boolean {
    const cursor = this.#cursors.get(id);
    if (cursor === undefined || (account !== undefined && cursor.account !== account)) return false;
    cursor.isKilled = true;
    return this.#cursors.end(id);
  }

  /** Ends the cursors of a session. */
  endForSession(lsid: string): void {
    this.#cursors.endWhere((cursor) => {
      if (cursor.lsid === lsid) cursor.isKilled = true;
      return cursor.isKilled;
    });
  }

  close(): void {
    this.#cursors.endAll();
  }

  /** Returns a random id. It is never 0, which means an exhausted cursor. */
  #newId(): bigint {
    const bytes = Buffer.from(this.#random.bytes(8));
    bytes[0] = this.#lowByte;
    return bytes.readBigUInt64LE() & 0x7fffffffffffffffn;
  }
}

export function cursorOwnerProcess(id: bigint): number {
  return Number(id & 0xffn) >> 1;
}
