/**
 * Implements tailable cursors, which return a query's result followed by matching documents as they
 * are inserted.
 */
import type { ChangeFeed, DocumentChange } from "../../../engine/documents/documents-api.ts";
import type { CursorBatch, CursorBatchSource, CursorWaitOptions } from "./batch-source.ts";

export interface TailableBatchSourceOptions {
  readonly found: CursorBatchSource;
  /** The collection's changes after the snapshot that the initial query (`found`) reads. */
  readonly feed: ChangeFeed;
  /** Returns the projected document, or undefined if it does not match the filter. */
  readonly choose: (document: Buffer) => Buffer | undefined;
}

/** The maximum number of changes read from the feed at a time. */
const CHANGES_MAX = 1000;

export class TailableBatchSource implements CursorBatchSource {
  readonly #options: TailableBatchSourceOptions;
  #hasMore = true;

  constructor(options: TailableBatchSourceOptions) {
    this.#options = options;
  }

  async next(count: number, wait?: CursorWaitOptions): Promise<CursorBatch> {
    const { found, feed } = this.#options;
    if (this.#hasMore) {
      const { documents, isLast } = await found.next(count);
      this.#hasMore = !isLast;
      if (documents.length > 0) return { documents, isLast: false };
    }
    const changes = feed.next(Math.min(count, CHANGES_MAX), wait?.ms ?? 0);
    const nothing: readonly DocumentChange[] = [];
    const cancelled = wait?.cancelled.then(() => nothing);
    const newChanges = await (cancelled === undefined
      ? changes
      : Promise.race([changes, cancelled]));
    const documents = newChanges.flatMap(({ kind, document }) => {
      const isNew = kind === "insert" && document !== undefined;
      return (isNew ? this.#options.choose(document) : undefined) ?? [];
    });
    return { documents, isLast: feed.isEnded };
  }

  close(): void {
    this.#options.found.close();
    this.#options.feed.close();
  }
}
