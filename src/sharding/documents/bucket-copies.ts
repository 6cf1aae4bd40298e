/**
 * The sources and targets of a bucket's move. Each target pulls its documents from each source
 * (moves/row-mover.ts), and writes them under the ids of the copy, with new index entries. Receipts
 * come along, so that a write which is retried after the move is still done once.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { Service } from "../../cluster/links.ts";
import { META } from "../../cluster/slot-map.ts";
import { idOf } from "../../engine/documents/buckets.ts";
import { BucketWriter, documentAt } from "../../models/documents/bucket-writer.ts";
import { encodeBucket } from "../../models/documents/bucket.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { movedBucket } from "../../models/documents/placement-rules.ts";
import { placementOf, shardOfDocument } from "../../models/documents/placement.ts";
import type { MovePhase } from "../../models/documents/placement.ts";
import { documentsHead, HEAD_BYTES, rangeOf, receiptKind } from "../../models/documents/rows.ts";
import { showValue } from "../../mql/show-value.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { RowMover } from "../moves/row-mover.ts";
import type { Copy } from "../moves/row-mover.ts";
import type { CopyProgress, MovingRows, Piece } from "../moves/row-sender.ts";
import type { ChangeOutbox } from "./change-outbox.ts";
import type { PartsHost } from "./part-server.ts";

/** A target indexes a piece in one operation, while its other clients wait. */
const PIECE_ROWS = 1_000;

export interface MoveName extends Pick<Bucket, "namespaceId" | "name"> {
  /** Of the copy. */
  readonly id: number;
}

export interface CopyCalls {
  /** Ends when this shard has stored the phase, and the writes that began before it are done. */
  reach(move: MoveName, phase: MovePhase): void;
  begin(move: MoveName, source: number): void;
  pull(source: number, isFinal: boolean): CopyProgress;
  /** Syncs the copy, and returns its definition with the arrays that its indexes have met. */
  finish(move: MoveName): Buffer;
  end(): void;
}

export class BucketCopies {
  readonly service: Service<CopyCalls>;
  readonly #host: PartsHost;
  /** The definition of the copy on this target. */
  #copy: Bucket | undefined;

  constructor(host: PartsHost, outbox: ChangeOutbox) {
    this.#host = host;
    const rows = new RowMover<MoveName, undefined>(host, {
      name: "bucket rows",
      interrupted: moveInterrupted,
      rowsOf: (move, target) => rowsFor(this.#find(move), target),
      stateOf: () => undefined,
      lastWrite: () => host.shard.tipDurable().then(() => outbox.send()),
      apply: (tx, piece, copy) => this.#apply(tx, piece, copy),
    });
    this.service = host.links.offer<CopyCalls>("bucket moves", {
      reach: (_from, move, phase) => this.#reach(move, phase),
      begin: async (_from, move, source) => {
        this.#copy = withoutRules(must(movedBucket(this.#find(move))));
        // Each attempt has new ids, so there is nothing to clear.
        await rows.begin(source, move, async () => {});
      },
      pull: (_from, source, isFinal) => {
        const copy = rows.copyFrom(source);
        if (copy === undefined) throw moveInterrupted();
        return rows.pull(copy, { isFinal });
      },
      finish: async (_from, move) => {
        await host.log.sync();
        if (this.#copy?.id !== move.id) throw moveInterrupted();
        return encodeBucket(this.#copy);
      },
      end: () => rows.end(),
    });
    host.links.onDown((other) => void (other === META && rows.end()));
  }

  async #reach(move: MoveName, phase: MovePhase): Promise<void> {
    const { catalog, shard, traffic } = this.#host;
    await catalog.whenCurrent();
    if (this.#find(move).placement?.move?.phase !== phase) throw moveInterrupted();
    await (phase === "held" ? traffic.writesDone(move.name) : shard.tipDurable());
  }

  /** Throws if the move was cancelled. */
  #find({ namespaceId, name, id }: MoveName): Bucket {
    const bucket = this.#host.parts.buckets.catalog.find(this.#host.shard.tip, namespaceId, name);
    if (bucket === undefined || movedBucket(bucket)?.id !== id) throw moveInterrupted();
    return bucket;
  }

  #apply(tx: Transaction, { rows }: Piece, { what, source }: Copy<MoveName>): void {
    const [layout, bucket] = [placementOf(this.#find(what)), must(this.#copy)];
    const save = (_: Transaction, shaped: Bucket): void => void (this.#copy = shaped);
    const options = { tx, bucket, fullName: what.name, skipsValidator: true };
    const writer = new BucketWriter({ ...options, catalog: { save, saveShape: save } });
    for (const [key, value] of rows) {
      const row = value && asBuffer(value);
      if (key.startsWith(receiptKind)) {
        if (row !== undefined) this.#host.parts.receipts.adopt(tx, key, row);
        continue;
      }
      const old = documentAt(tx, bucket.id, key.slice(HEAD_BYTES));
      if (old === undefined) {
        if (row !== undefined) writer.insert(row, { hasNewId: true });
      } else if (shardOfDocument(layout, old) !== source) {
        if (row !== undefined) throw sameId(what.name, row);
      } else if (row === undefined) writer.delete(old);
      else writer.replace(old, row);
    }
    writer.finish();
  }
}

function rowsFor(bucket: Bucket, target: number): MovingRows {
  const [head, layout] = [documentsHead(bucket.id), must(bucket.placement?.move)];
  return {
    ranges: [head, receiptKind].map((start) => [start, rangeOf(start).end]),
    pieceRows: PIECE_ROWS,
    has: (key) => key.startsWith(head) || key.startsWith(receiptKind),
    accepts: (key, row) => {
      return !key.startsWith(head) || shardOfDocument(layout, asBuffer(row)) === target;
    },
    // Only dropping the bucket deletes a range, and that cancels the move.
    partsOf: () => [],
  };
}

/** Documents arrive in any order, so two can have the same unique key for a moment. */
function withoutRules(bucket: Bucket): Bucket {
  const relaxed = { isUnique: false, preparesUnique: false };
  return { ...bucket, indexes: bucket.indexes.map((index) => ({ ...index, ...relaxed })) };
}

/** It can pass: the document may have been deleted on one shard and inserted on the other. */
function sameId(name: string, document: Buffer): CronosError {
  const text = `Two shards have a document of '${name}' with _id ${showValue(idOf(document))}`;
  return new CronosError("UNAVAILABLE", `${text}: delete one of them`);
}

export function moveInterrupted(): CronosError {
  const text = "The move was interrupted by a restart, or by a change of the bucket's definition";
  return new CronosError("UNAVAILABLE", text);
}
