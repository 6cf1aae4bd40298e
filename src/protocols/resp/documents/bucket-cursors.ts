/**
 * The cursors of a connection, which BUCKET.ADVANCE continues. Their ids count from 1 on each
 * shard. The higher bits name the shard, and are 0 for the first one that the connection has used.
 *
 *   open ── nothing is left ──> exhausted     answers empty batches, and holds nothing
 *   any ── BUCKET.CLOSE, RESET, 10 minutes without use, 100 newer ones ──> gone
 */
import { must } from "../../../base/assert.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import { CursorRegistry } from "../../cursors/cursor-registry.ts";
import { checkAccess } from "../access.ts";
import type { RespClient } from "../command.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { ReplyError } from "../reply-error.ts";

const CURSORS_MAX = 100;
/** As in MongoDB. */
const IDLE_MS_MAX = 10 * 60 * 1000;

/** Ids stay below 2^31. */
const IDS_PER_SHARD = 2 ** 24;

export function shardOfCursor({ cursorHome = 0 }: RespClient, id: number): number {
  return Math.floor(id / IDS_PER_SHARD) ^ cursorHome;
}

export const cursorKinds = ["QUERY", "UPDATE", "DELETE"] as const;
export type CursorKind = (typeof cursorKinds)[number];

/** What a command and BUCKET.ADVANCE answer with. */
export interface Batch {
  /** Nothing is left, as far as that is known. */
  readonly isExhausted: boolean;
  /** The cursor is not needed any more: the reply says so in place of its number. */
  readonly isOver: boolean;
  /** What the batch has, in a map. */
  readonly name: "entries" | "object_ids";
  write(reply: ReplyWriter): void;
}

export interface BucketCursor {
  readonly bucket: string;
  /** Its filter, as JSON; made when it is asked for. */
  readonly query: { readonly text: string };
  next(): MaybePromise<Batch>;
  close(): void;
}

/** In the place of a cursor that has nothing left: connections keep many, and this one is small. */
export function endedCursor({ bucket, query }: BucketCursor, { name }: Batch): BucketCursor {
  const batch: Batch = { isExhausted: true, isOver: false, name, write: (reply) => reply.array(0) };
  return { bucket, query, next: () => batch, close: () => {} };
}

interface Known {
  readonly kind: CursorKind;
  readonly namespace: string;
  /** It reads this transaction. */
  readonly transaction: object | undefined;
  readonly cursor: BucketCursor;
}

const known = new WeakMap<RespClient, BucketCursors>();

export class BucketCursors {
  readonly #client: RespClient;
  readonly #cursors: CursorRegistry<number, Known>;
  #last = 0;

  private constructor(client: RespClient) {
    this.#client = client;
    this.#cursors = new CursorRegistry(client.server.clock, {
      countMax: CURSORS_MAX,
      idleMs: IDLE_MS_MAX,
      close: ({ cursor }) => cursor.close(),
    });
    client.onReset(() => {
      known.delete(client);
      this.#cursors.endAll();
    });
  }

  static of(client: RespClient): BucketCursors {
    return getOrCreate(known, client, () => new BucketCursors(client));
  }

  /** Adds a cursor; returns its number. */
  add(kind: CursorKind, cursor: BucketCursor): number {
    const id = this.#nextId();
    if (known.get(this.#client) !== this) {
      // The client has gone while the command waited.
      cursor.close();
      return id;
    }
    const { session } = this.#client;
    const { namespaceName: namespace } = session;
    // What EXEC reads is over when it ends.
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

  /** The cursor with this number. Throws if the connection has none. */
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

  /** The connection may have another namespace, transaction or user by now. */
  #check({ kind, namespace, transaction, cursor }: Known): void {
    const { server, session } = this.#client;
    if (transaction !== session.transaction) {
      const state = transaction === undefined ? "was opened before the" : "ended with its";
      throw new ReplyError(`ERR The cursor ${state} transaction: run the command again`);
    }
    if (namespace !== session.namespaceName) {
      throw new ReplyError(`ERR The cursor belongs to the namespace '${namespace}': use it first`);
    }
    const spec = server.allCommands.find(Buffer.from(`BUCKET.${kind}`));
    checkAccess(this.#client, must(spec), [Buffer.from(cursor.bucket)]);
  }

  /** False: there is none. */
  close(kind: CursorKind, id: number): boolean {
    return this.#cursors.get(id)?.kind === kind && this.#cursors.end(id);
  }

  /** Numbers and filters, from the oldest on. */
  list(kind: CursorKind): readonly (readonly [id: number, query: string])[] {
    return this.#cursors
      .list()
      .filter(([, cursor]) => cursor.kind === kind)
      .map(([id, { cursor }]) => [id, cursor.query.text] as const)
      .sort(([a], [b]) => a - b);
  }
}

/** Writes the answer of a command that has a cursor. */
export function writeBatch(reply: ReplyWriter, id: number, batch: Batch): void {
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
