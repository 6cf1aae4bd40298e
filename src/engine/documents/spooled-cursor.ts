/**
 * Lets a cursor outside of a transaction continue from a temporary file when its snapshot becomes
 * costly. See common/read-spooler.ts.
 *
 *   block   for each document: length u32, bytes
 */
import { Fifo } from "../../base/fifo.ts";
import { Spool } from "../common/read-spooler.ts";
import type { ReadSpooler } from "../common/read-spooler.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { DocumentCursor, MaybePromise } from "./documents-api.ts";

const BLOCK_DOCUMENTS = 2_048;
const BLOCK_BYTES = 512 * 1024;
const LENGTH_BYTES = 4;

/** A cursor that can be read in the background, after its first batch. */
export interface SpoolableCursor extends DocumentCursor {
  /** Like next(), but returns after one time slice, possibly without a document. */
  readAhead(count: number, bytesMax: number): readonly Buffer[];
  /** Releases the snapshot and returns true, if the cursor may continue on a newer state. */
  dropSnapshot(): boolean;
}

/** Returns the cursor for a client. The cursors of a transaction share its snapshot. */
export function spoolWhenIdle(
  { spooler }: { readonly spooler?: ReadSpooler | undefined },
  context: SessionCallContext,
  cursor: SpoolableCursor,
): DocumentCursor {
  if (spooler === undefined || !context.isAutocommit) return cursor;
  return new SpooledCursor(spooler, context, cursor);
}

class SpooledCursor implements DocumentCursor {
  readonly #spooler: ReadSpooler;
  readonly #context: SessionCallContext;
  readonly #cursor: SpoolableCursor;
  /** Created when a batch leaves documents unread. */
  #spool: Spool | undefined;
  /** The unread documents of the last block that was taken from the spool. */
  #taken: Fifo<Buffer> | undefined;
  #isClosed = false;

  constructor(spooler: ReadSpooler, context: SessionCallContext, cursor: SpoolableCursor) {
    this.#spooler = spooler;
    this.#context = context;
    this.#cursor = cursor;
  }

  get isExhausted(): boolean {
    if (this.#taken?.peek() !== undefined) return false;
    const spool = this.#spool;
    return spool === undefined || spool.isDirect ? this.#cursor.isExhausted : spool.isExhausted;
  }

  next(count: number, bytesMax: number): MaybePromise<readonly Buffer[]> {
    if (count <= 0) return this.#cursor.next(count, bytesMax);
    const spool = this.#spool;
    if (spool !== undefined && (!spool.isDirect || this.#taken?.peek() !== undefined))
      return this.#nextSpooled(spool, count, bytesMax);
    spool?.beginDirectRead();
    // A cursor that fails stays marked as being read, and so is never spooled.
    const batch = this.#cursor.next(count, bytesMax);
    return batch instanceof Promise ? batch.then((all) => this.#read(all)) : this.#read(batch);
  }

  #read(batch: readonly Buffer[]): readonly Buffer[] {
    if (this.#cursor.isExhausted || this.#isClosed) this.#spool?.close();
    else (this.#spool ??= this.#openSpool()).endDirectRead();
    return batch;
  }

  #nextSpooled(spool: Spool, count: number, bytesMax: number): readonly Buffer[] {
    spool.touch();
    const taken = (this.#taken ??= new Fifo());
    const batch: Buffer[] = [];
    let bytes = 0;
    while (batch.length < count) {
      // An error is thrown only by a batch of its own, after all documents before it.
      if (taken.peek() === undefined && (batch.length === 0 || spool.hasBlocks))
        decodeBlock(spool.take(), taken);
      const document = taken.peek();
      if (document === undefined) break;
      bytes += document.length;
      if (batch.length > 0 && bytes > bytesMax) break;
      batch.push(document);
      taken.shift();
    }
    return batch;
  }

  #openSpool(): Spool {
    const cursor = this.#cursor;
    return new Spool(this.#spooler, {
      readAhead: () =>
        cursor.isExhausted
          ? undefined
          : encodeBlock(cursor.readAhead(BLOCK_DOCUMENTS, BLOCK_BYTES)),
      dropSnapshot: () => cursor.dropSnapshot(),
      close: () => {
        cursor.close();
        this.#context.releaseSnapshot();
      },
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#taken = undefined;
    this.#spool?.close();
    this.#cursor.close();
  }
}

function encodeBlock(documents: readonly Buffer[]): Buffer {
  const bytes = documents.reduce((sum, { length }) => sum + LENGTH_BYTES + length, 0);
  const block = Buffer.allocUnsafeSlow(bytes);
  let at = 0;
  for (const document of documents) {
    at = block.writeUInt32LE(document.length, at);
    at += document.copy(block, at);
  }
  return block;
}

function decodeBlock(block: Buffer | undefined, documents: Fifo<Buffer>): void {
  if (block === undefined) return;
  for (let at = 0; at < block.length;) {
    const start = at + LENGTH_BYTES;
    at = start + block.readUInt32LE(at);
    documents.push(block.subarray(start, at));
  }
}
