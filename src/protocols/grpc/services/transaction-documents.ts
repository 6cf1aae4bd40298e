/**
 * Implements document cursors inside a Transact call. Each request returns one batch:
 *
 *   operation          arguments                   result
 *   bucket.find        bucket, arguments in BSON   { documents, cursor }
 *   bucket.aggregate   bucket, arguments in BSON   { documents, cursor }
 *   bucket.next        bucket, cursor              { documents, cursor }
 *   bucket.close       bucket, cursor              nothing
 *
 * The last batch has no cursor. The other bucket operations are in data-operations.ts.
 */
import { CronosError } from "../../../base/errors.ts";
import type { Account } from "../../../engine/auth/user-store.ts";
import type { DocumentBatch } from "../../../engine/documents/library/bucket-call-executor.ts";
import type { LibrarySession } from "../../../engine/library/library-session.ts";
import type { DataCallArgumentReader } from "../messages/data-call-argument-reader.ts";
import type { DataValue } from "../messages/data-values.ts";
import { validateBsonArguments, authorizeBucketQuery } from "./bucket-operations.ts";

/** The maximum number of open cursors per transaction. */
const CURSORS_MAX = 100;

interface Cursor {
  readonly namespace: string;
  readonly bucket: string;
  readonly batches: AsyncIterator<DocumentBatch, undefined>;
}

export interface TransactionRequest {
  readonly account: Account | undefined;
  readonly namespace: string;
  readonly operation: string;
  readonly args: DataCallArgumentReader;
}

export class TransactionCursorRegistry {
  readonly #session: LibrarySession;
  readonly #open = new Map<number, Cursor>();
  #last = 0;

  constructor(conversation: LibrarySession) {
    this.#session = conversation;
  }

  /** Returns whether run() handles the operation. */
  static has(operation: string): boolean {
    return /^bucket\.(?:find|aggregate|next|close)$/.test(operation);
  }

  async run(request: TransactionRequest): Promise<DataValue> {
    const { operation, args } = request;
    if (operation === "bucket.find") return this.#read(request, "find");
    if (operation === "bucket.aggregate") return this.#read(request, "aggregate");
    const id = args.number(1);
    const cursor = this.#open.get(id);
    const isOwn = cursor?.namespace === request.namespace && cursor.bucket === args.text(0);
    if (operation === "bucket.close") {
      if (isOwn) this.#close(id);
      return undefined;
    }
    if (cursor !== undefined && isOwn) return this.#next(id, cursor);
    throw new CronosError("NOT_FOUND", `Transaction has no cursor ${id} for this bucket`);
  }

  /** Closes all cursors. Called when the transaction ends. */
  close(): void {
    for (const id of this.#open.keys()) this.#close(id);
  }

  async #read(
    { account, namespace, args }: TransactionRequest,
    operation: "find" | "aggregate",
  ): Promise<DataValue> {
    const call = { operation, bucket: args.text(0), args: validateBsonArguments(args.bytes(1)) };
    authorizeBucketQuery({ account, namespace }, call);
    if (this.#open.size >= CURSORS_MAX) {
      const text = `Transaction has ${CURSORS_MAX} cursors open: exhaust or close one first`;
      throw new CronosError("OVERLOADED", text);
    }
    const batches = this.#session.documentsIn(namespace).read(call);
    const cursor = { namespace, bucket: call.bucket, batches };
    const id = ++this.#last;
    this.#open.set(id, cursor);
    return this.#next(id, cursor);
  }

  async #next(id: number, { namespace, batches }: Cursor): Promise<DataValue> {
    // Switch the session back to the cursor's namespace, in which pipelines look up other buckets.
    this.#session.documentsIn(namespace);
    let isLast = true;
    try {
      const { done, value } = await batches.next();
      isLast = done === true || value.isLast;
      const documents = done === true ? [] : value.documents;
      return isLast ? { documents } : { documents, cursor: id };
    } finally {
      if (isLast) this.#close(id);
    }
  }

  #close(id: number): void {
    const cursor = this.#open.get(id);
    this.#open.delete(id);
    void cursor?.batches.return?.();
  }
}
