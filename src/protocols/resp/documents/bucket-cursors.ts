/**
 * Tracks the cursors of a connection for BUCKET.ADVANCE. Cursor ids start at 1 on each shard. Their
 * high bits identify the shard, and are 0 for the first shard that the connection used.
 *
 *   open ── no documents left ──> exhausted     returns empty batches, and holds no resources
 *   any ── BUCKET.CLOSE, RESET, 10 idle minutes, 100 newer cursors ──> removed
 */
import { must } from "../../../base/assert.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import { CursorRegistry } from "../../cursors/cursor-registry.ts";
import { checkCommandAccess } from "../access.ts";
import type { RespClient } from "../command.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { ReplyError } from "../reply-error.ts";

const CURSORS_MAX = 100;
/** The idle timeout of a cursor, which is the same as in MongoDB. */
const IDLE_MS_MAX = 10 * 60 * 1000;

/** The number of cursor ids per shard, chosen so that ids stay below 2^31. */
const IDS_PER_SHARD = 2 ** 24;

export function shardOfCursor({ cursorHome = 0 }: RespClient, id: number): number {
  return Math.floor(id / IDS_PER_SHARD) ^ cursorHome;
}

export const cursorKinds = ["QUERY", "UPDATE", "DELETE"] as const;
export type CursorKind = (typeof cursorKinds)[number];

/** One batch of results, returned by a cursor's first command or by BUCKET.ADVANCE. */
export interface CursorBatch {
  /** Whether the cursor is known to have no more results. */
  readonly isExhausted: boolean;
  /**
   * Whether the cursor is closed after this batch, in which case the reply has the cursor id -1.
   */
  readonly isOver: boolean;
  /** The name of the result field in a RESP3 reply. */
  readonly name: "entries" | "object_ids";
  write(reply: ReplyWriter): void;
}

export interface BucketCursor {
  readonly bucket: string;
  /** The cursor's filter as JSON, which is formatted lazily. */
  readonly query: { readonly text: string };
  next(): MaybePromise<CursorBatch>;
  close(): void;
}

/** Returns a small replacement for an exhausted cursor, since connections keep many of them. */
export function createExhaustedCursorStub(
  { bucket, query }: BucketCursor,
  { name }: CursorBatch,
): BucketCursor {
  const batch: CursorBatch = {
    isExhausted: true,
    isOver: false,
    name,
    write: (reply) => reply.array(0),
  };
  return { bucket, query, next: () => batch, close: () => {} };
}

interface CursorEntry {
  readonly kind: CursorKind;
  readonly namespace: string;
  /** The transaction in which the cursor was opened, if any. */
  readonly transaction: object | undefined;
  readonly cursor: BucketCursor;
}

const cursorsByClient = new WeakMap<RespClient, BucketCursorRegistry>();

export class BucketCursorRegistry {
  readonly #client: RespClient;
  readonly #cursors: CursorRegistry<number, CursorEntry>;
  #last = 0;

  private constructor(client: RespClient) {
    this.#client = client;
    this.#cursors = new CursorRegistry(client.server.clock, {
      countMax: CURSORS_MAX,
      idleMs: IDLE_MS_MAX,
      close: ({ cursor }) => cursor.close(),
    });
    client.onReset(() => {
      cursorsByClient.delete(client);
      this.#cursors.endAll();
    });
  }

  static of(client: RespClient): BucketCursorRegistry {
    return getOrCreate(cursorsByClient, client, () => new BucketCursorRegistry(client));
  }

  /** Registers a cursor and returns its id. */
  add(kind: CursorKind, cursor: BucketCursor): number {
    const id = this.#nextId();
    if (cursorsByClient.get(this.#client) !== this) {
      // Close the cursor, because the client disconnected while the command was waiting.
      cursor.close();
      return id;
    }
    const { session } = this.#client;
    const { namespaceName: namespace } = session;
    // A cursor opened in EXEC ends with it, so use a marker that matches no later transaction.
    const transaction = session.isAtomic ? {} : session.transaction;
    this.#cursors.add(id, { kind, cursor, namespace, transaction });
    return id;
  }

  #nextId(): number {
    const { server, cursorHome = 0 } = this.#client;
    const first = (server.engine.documents.shardNumber ^ cursorHome) * IDS_PER_SHARD;
    do this.#last = (this.#last % (IDS_PER_SHARD - 1)) + 1;
    while (this.#cursors.get(first + this.#last) !== undefined);
    return first + this.#last;
  }

  /** Returns the cursor with this id. Throws if the connection has no such cursor. */
  use(kind: CursorKind, id: number): BucketCursor {
    const found = this.#cursors.get(id);
    if (found?.kind !== kind) {
      throw new ReplyError(
        `ERR No previous query context found for '${kind.toLowerCase()}' operation with the ` +
          "given cursor id",
      );
    }
    this.#check(found);
    this.#cursors.touch(id);
    return found.cursor;
  }

  /**
   * Throws if the namespace or transaction has changed, or if the user no longer has permission.
   */
  #check({ kind, namespace, transaction, cursor }: CursorEntry): void {
    const { server, session } = this.#client;
    if (transaction !== session.transaction) {
      const state = transaction === undefined ? "was opened before the" : "ended with its";
      throw new ReplyError(`ERR The cursor ${state} transaction: run the command again`);
    }
    if (namespace !== session.namespaceName) {
      throw new ReplyError(`ERR The cursor belongs to the namespace '${namespace}': use it first`);
    }
    const spec = server.allCommands.find(Buffer.from(`BUCKET.${kind}`));
    checkCommandAccess(this.#client, must(spec), [Buffer.from(cursor.bucket)]);
  }

  /** Closes a cursor. Returns false if it does not exist. */
  close(kind: CursorKind, id: number): boolean {
    return this.#cursors.get(id)?.kind === kind && this.#cursors.end(id);
  }

  /** Returns the ids and filters of the cursors, oldest first. */
  list(kind: CursorKind): readonly (readonly [id: number, query: string])[] {
    return this.#cursors
      .list()
      .filter(([, cursor]) => cursor.kind === kind)
      .map(([id, { cursor }]) => [id, cursor.query.text] as const)
      .sort(([a], [b]) => a - b);
  }
}

/** Writes a batch together with its cursor id. */
export function writeCursorBatch(reply: ReplyWriter, id: number, batch: CursorBatch): void {
  if (reply.version === 2) {
    reply.array(2);
    reply.integer(batch.isOver ? -1 : id);
    batch.write(reply);
    return;
  }
  reply.map(3);
  reply.text("cursor_id");
  reply.integer(batch.isOver ? -1 : id);
  reply.text(batch.name);
  batch.write(reply);
  reply.text("exhausted");
  reply.boolean(batch.isExhausted);
}
