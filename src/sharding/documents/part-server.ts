/**
 * Runs calls on the parts of buckets that this shard has, for any process. A call names the id of
 * the bucket, which each move changes, so one that was routed by an old definition is refused.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { memoize } from "../../base/maps.ts";
import { byProcess } from "../../cluster/links.ts";
import type { Service } from "../../cluster/links.ts";
import type { DocumentCalls } from "../../engine/documents/document-calls.ts";
import type { AggregateRequest, DeleteRequest } from "../../engine/documents/documents-api.ts";
import type { DocumentCursor, MaybePromise } from "../../engine/documents/documents-api.ts";
import { atOnce } from "../../engine/documents/soon.ts";
import type { Session } from "../../engine/sessions/session.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { bucketAway } from "../../models/documents/placement.ts";
import { findReceipt } from "../../models/documents/receipts.ts";
import { documentsHead, rangeOf } from "../../models/documents/rows.ts";
import { mqlError } from "../../mql/mql-error.ts";
import type { BranchAddress } from "../transactions/branches.ts";
import { RowFootprint } from "../transactions/row-footprint.ts";
import type { BucketTraffic } from "./bucket-traffic.ts";
import type { CatalogCopy } from "./catalog-copy.ts";
import { callOn, isWriteCall, sessionIn } from "./documents-host.ts";
import type { CallName, DocumentsHost, RequestOf, ResultOf } from "./documents-host.ts";
import { PartCursor } from "./part-cursor.ts";
import type { PartBatch } from "./part-cursor.ts";
import { fromWire, readAnswer, toWire, wireAnswer } from "./wire.ts";

/** One more than MongoDB's first batch, so that a result of that size is known to have ended. */
const FIRST_DOCUMENTS = 102;
const BATCH_DOCUMENTS = 5_000;
const BATCH_BYTES = 1024 * 1024;
const READERS_MAX = 1_000;

export interface PartCall<Name extends CallName = CallName> {
  readonly name: Name;
  readonly request: RequestOf<Name>;
  /**
   * "trial": the write is undone. "receipt": the result is only whether the write was done before.
   * "merge": a pipeline that writes to `bucket` and reads nothing.
   */
  readonly mode?: "trial" | "receipt" | "merge" | undefined;
}

export interface AddressedCall<Name extends CallName = CallName> extends PartCall<Name> {
  readonly namespace: string;
  /** Absent: the meta shard is to route it. */
  readonly bucketId?: number | undefined;
  readonly transaction?: (BranchAddress & { readonly isIsolated: boolean }) | undefined;
}

interface Calls {
  run(call: unknown): unknown;
  more(cursor: number): unknown;
  close(cursor: number): void;
}

export interface PartsHost extends DocumentsHost {
  readonly catalog: CatalogCopy;
  readonly traffic: BucketTraffic;
}

const undo = new CronosError("CONFLICT", "It was only a trial");

export class PartServer {
  readonly #host: PartsHost;
  readonly #service: Service<Calls>;
  /** By process. It limits and expires them, as it does its own cursors. */
  readonly #cursors = byProcess(() => new Map<number, DocumentCursor>());
  /** By namespace: a new session would wait for all writes in flight when it looks that up. */
  readonly #readerIn: (namespace: string) => Session;
  #lastCursor = 0;

  constructor(host: PartsHost) {
    this.#host = host;
    this.#readerIn = memoize(READERS_MAX, (namespace) => sessionIn(host, namespace));
    this.#service = host.links.offer<Calls>("documents", {
      run: (from, call) => wireAnswer(this.#serve(from, fromWire(call) as AddressedCall)),
      more: (from, cursor) => wireAnswer(this.#read(from, cursor, BATCH_DOCUMENTS)),
      close: (from, cursor) => this.#close(from, cursor),
    });
    host.links.onDown((other) => {
      for (const cursor of this.#cursors[other]?.keys() ?? []) this.#close(other, cursor);
    });
  }

  /** Outside of a transaction, it resolves when all that it has seen and written is durable. */
  async call<Name extends CallName>(
    shard: number,
    call: AddressedCall<Name>,
  ): Promise<ResultOf<Name>> {
    const [{ links }, service] = [this.#host, this.#service];
    const link = links.to(shard);
    const result = shard === links.own
      ? await this.#serve(shard, call)
      : readAnswer(await service.call(shard, "run", toWire(call)));
    if (!hasCursor(call)) return result as ResultOf<Name>;
    // After a restart, the number may be that of another cursor.
    const cursor: DocumentCursor = new PartCursor(result as PartBatch, {
      more: async (id) => {
        if (links.to(shard) !== link) throw cursorLost(shard);
        return readAnswer(await service.call(shard, "more", id));
      },
      close: (id) => void (links.to(shard) === link && service.tell(shard, "close", id)),
    });
    return cursor as ResultOf<Name>;
  }

  async #serve(from: number, call: AddressedCall): Promise<unknown> {
    const { links, traffic } = this.#host;
    const isWrite = isWriteCall(call.name) || call.mode === "merge";
    const [link, session] = [links.to(from), this.#sessionOf(call, isWrite)];
    const room = isWrite ? session.room() : undefined;
    if (room !== undefined) await room;
    try {
      const running = this.#run(session, call);
      if (isWrite && call.bucketId !== undefined) traffic.writing(call.request.bucket, running);
      const result = running instanceof Promise ? await running : running;
      if (!hasCursor(call)) return result;
      const id = ++this.#lastCursor;
      this.#cursors[from]?.set(id, result as DocumentCursor);
      if (links.to(from) !== link) this.#close(from, id);
      return await this.#read(from, id, FIRST_DOCUMENTS);
    } finally {
      if (call.transaction === undefined && session.pending) await session.settled();
    }
  }

  #sessionOf({ name, namespace, transaction }: AddressedCall, isWrite: boolean): Session {
    const isRead = !isWrite && name !== "aggregate";
    if (transaction === undefined && isRead) return this.#readerIn(namespace);
    // The branch's own session must stay in the namespace of the client's other commands.
    const session = sessionIn(this.#host, namespace);
    if (transaction === undefined) return session;
    session.transaction = this.#host.branches.transactionAt(transaction);
    if (transaction.isIsolated) this.#host.documents.useSnapshotIsolation(session);
    return session;
  }

  #run(session: Session, call: AddressedCall): MaybePromise<unknown> {
    const { catalog, held, documents } = this.#host;
    if (call.bucketId === undefined) {
      return documents[call.name as "find"](session, call.request);
    }
    const bucket = currentBucket(this.#host, session, call.request.bucket);
    const isFenced = bucket?.placement?.move?.phase === "fenced";
    if (!catalog.isCurrent || bucket?.id !== call.bucketId || isFenced) {
      throw bucketAway(call.request.bucket);
    }
    // An insert waits by itself, and only for the rows that it writes.
    if (!held.isEmpty && session.transaction === undefined && call.name !== "insert") {
      const [rows, { start, end }] = [new RowFootprint(), rangeOf(documentsHead(bucket.id))];
      rows.reads.deleteRange(start, end);
      if (!held.isFree(rows)) return held.whenFree(rows, () => this.#run(session, call));
    }
    this.#host.traffic.count(bucket.id);
    return runInMode(this.#host.calls, session, call);
  }

  async #read(from: number, id: number, count: number): Promise<PartBatch> {
    const cursor = this.#cursors[from]?.get(id);
    if (cursor === undefined) throw cursorLost(this.#host.links.own);
    let isOpen = false;
    try {
      const documents = await cursor.next(count, BATCH_BYTES);
      isOpen = !cursor.isExhausted;
      return { documents, cursor: isOpen ? id : undefined };
    } finally {
      if (!isOpen) this.#close(from, id);
    }
  }

  #close(from: number, id: number): void {
    this.#cursors[from]?.get(id)?.close();
    this.#cursors[from]?.delete(id);
  }
}

/** The newest definition, or that of the transaction. The session's reads agree with it. */
export function currentBucket(
  { parts: { buckets }, shard }: DocumentsHost,
  session: Session,
  name: string,
): Bucket | undefined {
  const namespace = buckets.namespaceOf(session);
  if (namespace === undefined) return undefined;
  const seen = buckets.catalog.find(session.view(), namespace.id, name);
  if (session.isAtomic || session.transaction !== undefined || !shard.pending) return seen;
  const newest = buckets.catalog.find(shard.tip, namespace.id, name);
  if (newest !== seen && (newest?.placement ?? seen?.placement)) session.seeNewest();
  return newest;
}

function runInMode(calls: DocumentCalls, session: Session, call: PartCall): MaybePromise<unknown> {
  const { mode, request } = call;
  if (mode === undefined) return callOn(calls, session, call);
  if (mode === "merge") {
    return calls.aggregate(session, { ...(request as AggregateRequest), bucket: "" });
  }
  if (mode === "receipt") {
    const once = must((request as DeleteRequest).once);
    return { isRepeated: session.write((tx) => findReceipt(tx, once)) !== undefined };
  }
  try {
    return session.atomically(() => {
      atOnce(callOn(calls, session, call));
      throw undo;
    });
  } catch (error) {
    if (error !== undo) throw error;
    return undefined;
  }
}

function hasCursor({ name }: PartCall): boolean {
  return name === "find" || name === "scan" || name === "aggregate";
}

function cursorLost(shard: number): CronosError {
  const text = `Cursor was lost with the connection to shard ${shard}: run the query again`;
  return mqlError("CursorKilled", text, { kind: "UNAVAILABLE" });
}
