/**
 * Builds indexes beside all other work: first the index is defined, and writers keep its entries;
 * then those of the documents that were there before are added, a few milliseconds at a time. At
 * last the entries of a unique index are searched for duplicates, of which writers add none. How
 * far it is is stored, so that a build goes on after a restart or with another leader.
 *
 *   building ──┬── ready
 *              ├── failed      beginIndexes(): the index stays, with its error
 *              └── (dropped)   createIndexes(), which throws the error
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { withIndex } from "../../models/documents/bucket.ts";
import type { Bucket, Index } from "../../models/documents/bucket.ts";
import { dropEntries, bufferOf } from "../../models/documents/catalog.ts";
import { buildKey, CHECKING, documentsHead } from "../../models/documents/rows.ts";
import { HEAD_BYTES, rangeOf } from "../../models/documents/rows.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { SessionNamespace } from "../keys/session-namespace.ts";
import { isOfDocument } from "./insert-documents.ts";
import type { WriteParts } from "./insert-documents.ts";
import { SLICE_MS } from "./step-reader.ts";
import { WritePace } from "./write-pace.ts";

/** When something else than a document was in the way, such as a full disk. */
const RETRY_MS = 1_000;

export interface IndexBuilderParts extends WriteParts {
  readonly namespaceName: (id: number) => string | undefined;
  readonly warn: (message: string) => void;
}

interface Build {
  readonly indexId: number;
  readonly done: Promise<void>;
  /** Somebody waits for it, and gets the error. */
  isAwaited: boolean;
}

/** A bucket of today with the index that is being built. */
interface Place {
  readonly bucket: Bucket;
  readonly index: Index;
}

export class IndexBuilder {
  readonly #parts: IndexBuilderParts;
  readonly #builds = new Map<number, Build>();
  /** Each ends a pause between two tries. */
  readonly #pauses = new Set<() => void>();
  #warned: string | undefined;
  #isClosed = false;

  constructor(parts: IndexBuilderParts) {
    this.#parts = parts;
  }

  /** Indexes that are being built. */
  get count(): number {
    return this.#builds.size;
  }

  /** Goes on with what was not finished. */
  resume(): void {
    const { buckets, shard } = this.#parts;
    for (const { indexes } of buckets.catalog.list(shard.tip)) {
      for (const { id, state } of indexes) if (state === "building") this.build(id, false);
    }
  }

  /** Builds an index that is defined; resolves when it is ready. */
  build(indexId: number, isAwaited: boolean): Promise<void> {
    const running = this.#builds.get(indexId);
    if (running !== undefined) {
      running.isAwaited ||= isAwaited;
      return running.done;
    }
    const done = this.#build(indexId).finally(() => this.#builds.delete(indexId));
    this.#builds.set(indexId, { indexId, done, isAwaited });
    if (!isAwaited) done.catch(() => {});
    return done;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const end of this.#pauses) end();
    await Promise.allSettled([...this.#builds.values()].map(({ done }) => done));
  }

  async #build(indexId: number): Promise<void> {
    const { shard } = this.#parts;
    const pace = new WritePace(this.#parts);
    let name: { readonly namespaceId: number; readonly name: string } | undefined;
    for (;;) {
      try {
        await pace.next();
        if (this.#isClosed) throw new CronosError("CLOSED", "Database is closed");
        const place = shard.run((tx) => {
          const found = this.#find(tx, indexId, name);
          if (found !== undefined) this.#slice(tx, found);
          return found;
        });
        if (place === undefined) throw dropped();
        const { state, error = "" } = place.index;
        if (state === "failed") throw mqlError("CannotCreateIndex", error);
        name = place.bucket;
        if (this.#isReady(indexId, place.bucket)) return await shard.tipDurable();
      } catch (error) {
        if (isOfDocument(error)) await this.#fail(indexId, error.message);
        if (!canPass(error)) throw error;
        await this.#pause(error);
      }
    }
  }

  /** Tells why nothing can be written now, and waits before the next try. */
  async #pause({ message }: CronosError): Promise<void> {
    const { clock, warn } = this.#parts;
    if (message !== this.#warned) warn(`Index cannot be built now: ${message}`);
    this.#warned = message;
    if (this.#isClosed) return;
    await new Promise<void>((resolve) => {
      const end = (): void => {
        timer.cancel();
        this.#pauses.delete(end);
        resolve();
      };
      const timer = clock.after(RETRY_MS, end);
      this.#pauses.add(end);
    });
  }

  #isReady(indexId: number, { namespaceId, name }: Bucket): boolean {
    const bucket = this.#parts.buckets.catalog.find(this.#parts.shard.tip, namespaceId, name);
    return bucket?.indexes.find(({ id }) => id === indexId)?.state === "ready";
  }

  /** Buckets can be renamed meanwhile. */
  #find(
    view: ReadView,
    indexId: number,
    known: { readonly namespaceId: number; readonly name: string } | undefined,
  ): Place | undefined {
    const { catalog } = this.#parts.buckets;
    const bucket = known && catalog.find(view, known.namespaceId, known.name);
    for (const each of bucket === undefined ? catalog.list(view) : [bucket]) {
      const index = each.indexes.find(({ id }) => id === indexId);
      if (index !== undefined) return { bucket: each, index };
    }
    return known === undefined ? undefined : this.#find(view, indexId, undefined);
  }

  /** Adds or checks entries for a few milliseconds; at the end the index is ready. */
  #slice(tx: Transaction, { bucket, index }: Place): void {
    if (index.state !== "building") return;
    const { clock, buckets, namespaceName } = this.#parts;
    const deadline = clock.monotonic() + SLICE_MS;
    const isOver = (): boolean => clock.monotonic() > deadline;
    const head = documentsHead(bucket.id);
    const stored = tx.get(buildKey(index.id));
    const reached = stored && bufferOf(stored).toString("latin1");
    const namespace = { id: bucket.namespaceId, name: namespaceName(bucket.namespaceId) ?? "" };
    const last = buckets.write(tx, { namespace, bucket }, (writer) => {
      if (reached?.startsWith(CHECKING) === true) {
        const key = writer.checkEntries(index.id, reached.slice(CHECKING.length), isOver);
        return key === undefined ? undefined : CHECKING + key;
      }
      const start = reached === undefined ? head : `${head}${reached}\0`;
      for (const [row, value] of tx.range(start, rangeOf(head).end)) {
        writer.addEntries(bufferOf(value), index.id);
        if (isOver()) return row.slice(HEAD_BYTES);
      }
      return index.isUnique ? CHECKING : undefined;
    });
    if (last === undefined) finishBuild(this.#parts, tx, { namespace, bucket, index });
    else tx.put(buildKey(index.id), Buffer.from(last, "latin1"));
  }

  async #fail(indexId: number, error: string): Promise<void> {
    const isAwaited = this.#builds.get(indexId)?.isAwaited === true;
    const isThere = await this.#parts.shard.execute((tx) => {
      const place = this.#find(tx, indexId, undefined);
      if (place === undefined) return false;
      const { bucket, index } = place;
      const { catalog } = this.#parts.buckets;
      dropEntries(tx, index.id);
      if (isAwaited) catalog.save(tx, withoutIndex(bucket, index.id));
      else catalog.save(tx, withIndex(bucket, { ...index, state: "failed", error }));
      return true;
    });
    if (isThere && !isAwaited) this.#parts.warn(`Index could not be built: ${error}`);
  }
}

/** Makes an index ready whose entries are all there. */
export function finishBuild(
  { buckets }: WriteParts,
  tx: Transaction,
  place: Place & { readonly namespace: SessionNamespace },
): void {
  const { catalog } = buckets;
  const { namespaceId, name } = place.bucket;
  const bucket = catalog.find(tx, namespaceId, name) as Bucket;
  const index = bucket.indexes.find(({ id }) => id === place.index.id) as Index;
  const ready = { ...index, state: "ready" } as const;
  catalog.save(tx, withIndex(bucket, ready));
  tx.delete(buildKey(index.id));
  const target = { namespace: place.namespace, bucket };
  buckets.noteDefinition(tx, target, { kind: "createIndexes", is: { index: ready } });
}

export function withoutIndex(bucket: Bucket, indexId: number): Bucket {
  return { ...bucket, indexes: bucket.indexes.filter(({ id }) => id !== indexId) };
}

/** Whether the same may go well later: the log or the disk was in the way. */
function canPass(error: unknown): error is CronosError {
  return isCronosError(error) && (error.kind === "retry" || error.code === "IO");
}

function dropped(): Error {
  return mqlError("IndexNotFound", "The index was dropped while it was built");
}

