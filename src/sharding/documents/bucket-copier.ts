/**
 * Implements the source and target sides of a bucket move. Each target pulls its documents from
 * each source (moves/row-mover.ts), and writes them under the ids of the bucket's new copy, with
 * new index entries. The records of retryable writes are copied too, so that a write that is
 * retried after the move is still applied only once.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { assert, must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { runInTimeSlices } from "../../engine/documents/slow-values.ts";
import { encodeBucket } from "../../models/documents/bucket.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { bucketAfterMove } from "../../models/documents/placement-rules.ts";
import { shardOfDocument } from "../../models/documents/placement.ts";
import type { BucketMovePhase } from "../../models/documents/placement.ts";
import {
  documentRowPrefix,
  ROW_PREFIX_BYTES,
  rowRangeOfPrefix,
  receiptRowPrefix,
} from "../../models/documents/rows.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import { RowMover } from "../moves/row-mover.ts";
import type { CopyWrite, IncomingRowTransfer } from "../moves/row-mover.ts";
import type { CopyProgress, MovingRowSelection, CopiedRowBatch } from "../moves/row-sender.ts";
import type { HistoryOutboxes } from "./history-outboxes.ts";
import { BucketCopyWriter } from "./copy-writer.ts";
import type { CopiedDocument } from "./copy-writer.ts";
import type { BucketShardDependencies } from "./bucket-shard-server.ts";

/** The number of rows that a target shard fetches from a source at a time. */
const PIECE_ROWS = 1_000;

export interface BucketMoveId extends Pick<Bucket, "namespaceId" | "name"> {
  /** The id under which the target shards store the moved bucket. */
  readonly id: number;
}

export interface BucketCopyCalls {
  /** Waits until this shard has stored the move's phase and all earlier writes have finished. */
  reach(move: BucketMoveId, phase: BucketMovePhase): void;
  begin(move: BucketMoveId, source: number): void;
  pull(source: number, isFinal: boolean): CopyProgress;
  /**
   * Syncs the bucket's new copy to disk and returns its definition, which records the indexed
   * fields that contain arrays.
   */
  finish(move: BucketMoveId): Buffer;
  end(): void;
}

export class BucketCopier {
  readonly service: ShardRpcClient<BucketCopyCalls>;
  readonly #host: BucketShardDependencies;
  /** The writer of the new copy, while this shard is the target of a move. */
  #writer: BucketCopyWriter | undefined;

  constructor(host: BucketShardDependencies, outbox: HistoryOutboxes) {
    this.#host = host;
    const rows = new RowMover<BucketMoveId, undefined>(host, {
      name: "bucket rows",
      interrupted: moveInterruptedError,
      rowsOf: (move, target) => rowsFor(this.#find(move), target),
      stateOf: () => undefined,
      lastWrite: async (move) => {
        const phase = this.#find(move).placement?.move?.phase;
        assert(phase === "fenced", "A source must be fenced before it sends its last rows");
        await host.shard.tipDurable();
        await outbox.flush(host.namespaces.pathOf(move.namespaceId));
      },
      apply: (piece, copy, write) => this.#apply(piece, copy, write),
    });
    const end = (): void => {
      rows.end();
      this.#writer = undefined;
    };
    this.service = host.links.offer<BucketCopyCalls>("bucket moves", {
      reach: (_from, move, phase) => this.#reach(move, phase),
      begin: async (_from, move, source) => {
        const namespace = host.namespaces.pathOf(move.namespaceId) ?? String(move.namespaceId);
        this.#writer = new BucketCopyWriter(namespace, this.#find(move));
        // Pass an empty cleanup function: each attempt at a move uses new ids, so there are no
        // leftover rows.
        await rows.begin(source, move, async () => {});
      },
      pull: (_from, source, isFinal) => {
        const copy = rows.copyFrom(source);
        if (copy === undefined) throw moveInterruptedError();
        return rows.pull(copy, { isFinal });
      },
      finish: async (_from, move) => {
        await host.log.sync();
        const writer = this.#writerOf(move);
        writer.checkComplete();
        return encodeBucket(writer.copy);
      },
      end,
    });
    host.links.onDown((other) => void (other === META_SHARD && end()));
  }

  async #reach(move: BucketMoveId, phase: BucketMovePhase): Promise<void> {
    const { catalog, shard, traffic } = this.#host;
    await catalog.whenCurrent();
    if (this.#find(move).placement?.move?.phase !== phase) throw moveInterruptedError();
    await (phase === "held" ? traffic.writesDone(move.name) : shard.tipDurable());
  }

  /** Returns the bucket that is being moved. Throws if the move was cancelled. */
  #find({ namespaceId, name, id }: BucketMoveId): Bucket {
    const bucket = this.#host.parts.buckets.catalog.find(this.#host.shard.tip, namespaceId, name);
    if (bucket === undefined || bucketAfterMove(bucket)?.id !== id) throw moveInterruptedError();
    return bucket;
  }

  /** A batch can have a hundred thousand index entries, so it is stored in slices. */
  async #apply(
    { rows }: CopiedRowBatch,
    { what, source }: IncomingRowTransfer<BucketMoveId>,
    write: CopyWrite,
  ): Promise<void> {
    const { parts } = this.#host;
    const documents: CopiedDocument[] = [];
    const receipts: [Key, Buffer][] = [];
    for (const [key, value] of rows) {
      const row = value && asBuffer(value);
      if (!key.startsWith(receiptRowPrefix)) documents.push([key.slice(ROW_PREFIX_BYTES), row]);
      else if (row !== undefined) receipts.push([key, row]);
    }
    const check = (): void => void this.#find(what);
    const preparation = this.#writerOf(what).prepare(documents);
    if (preparation) await runInTimeSlices(preparation, parts, { check, deadline: undefined });
    for (let left = documents; ; await nextSlice(parts.clock)) {
      const next = left;
      const count = await write((tx) => {
        check();
        const written = this.#writerOf(what).write(tx, source, next);
        if (written === next.length)
          for (const [key, row] of receipts) parts.receipts.adopt(tx, key, row);
        return written;
      });
      if (count === next.length) return;
      left = next.slice(count);
    }
  }

  #writerOf(move: BucketMoveId): BucketCopyWriter {
    if (this.#writer?.copy.id !== move.id) throw moveInterruptedError();
    return this.#writer;
  }
}

function rowsFor(bucket: Bucket, target: number): MovingRowSelection {
  const head = documentRowPrefix(bucket.id);
  const layout = must(bucket.placement?.move);
  return {
    ranges: [head, receiptRowPrefix].map((start) => [start, rowRangeOfPrefix(start).end]),
    pieceRows: PIECE_ROWS,
    has: (key) => key.startsWith(head) || key.startsWith(receiptRowPrefix),
    accepts: (key, row) => {
      return !key.startsWith(head) || shardOfDocument(layout, asBuffer(row)) === target;
    },
    // Forward no range deletions to the target shard. Only dropping the bucket deletes a range of
    // its rows, and that cancels the move.
    partsOf: () => [],
  };
}

export function moveInterruptedError(): CronosError {
  const text = "The move was interrupted by a restart, or by a change of the bucket's definition";
  return new CronosError("UNAVAILABLE", text);
}
