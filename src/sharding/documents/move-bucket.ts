/**
 * Moves a bucket to another layout, under the control of the meta shard. Moving, dividing and
 * consolidating a bucket use the same steps. The current phase is stored in the bucket's
 * definition, which all shards have:
 *
 *   copying ⇄ held ─▶ fenced ─▶ the copy replaces the bucket, and each shard drops its old rows
 *
 * While the bucket is held, new calls wait. Once it is fenced, all writes to it are rejected.
 *
 * Each change of the definition aborts the open transactions that have used the bucket. A move can
 * avoid that by pausing transactions, except while it copies a large bucket.
 */
import { assert, must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import { decodeBucket, mergeMultikeyAndLongKeyFlags } from "../../models/documents/bucket.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { dropRemovedBucketAndIndexRows } from "../../models/documents/catalog.ts";
import { bucketAfterMove } from "../../models/documents/placement-rules.ts";
import { placementOf } from "../../models/documents/placement.ts";
import type {
  BucketMove,
  BucketShardLayout,
  BucketMovePhase,
} from "../../models/documents/placement.ts";
import { sleep, awaitWithTimeout } from "../../ports/sleep.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { executeWithoutQuotas } from "../links/local-shard.ts";
import type { CopyProgress } from "../moves/row-sender.ts";
import { runDataMove } from "../moves/run-move.ts";
import type { DataMoveSteps } from "../moves/run-move.ts";
import type { MoveOptions } from "../placement/placed-model.ts";
import { moveInterruptedError } from "./bucket-copier.ts";
import type { BucketCopyCalls, BucketMoveId } from "./bucket-copier.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";
import type { BucketShardDependencies } from "./bucket-shard-server.ts";

/**
 * How long a move pauses new calls on the bucket while it waits for running writes to finish. If
 * they take longer, calls resume for `DRAIN_PAUSE_MS` before the next attempt.
 */
const DRAIN_MS_MAX = 500;
const DRAIN_PAUSE_MS = 2_000;
const DRAINS_MAX = 30;
/**
 * The longest single pause of client calls when writes to the bucket are faster than it can be
 * copied.
 */
const THROTTLE_MS_MAX = 100;

export interface BucketMoveDependencies extends BucketShardDependencies {
  readonly copies: ShardRpcClient<BucketCopyCalls>;
}

type BucketMoveOptions = MoveOptions & { readonly layout: BucketShardLayout };

export async function moveBucket(
  host: BucketMoveDependencies,
  bucket: Bucket,
  options: BucketMoveOptions,
): Promise<void> {
  assert(host.links.own === META_SHARD, "Only the meta shard may move a bucket");
  const steps = new BucketMoveSteps(host, bucket, options);
  await runDataMove(host, steps);
  if (!steps.isDone) throw moveInterruptedError();
}

/** Cancels all unfinished bucket moves, drops their copies, and lets paused calls continue. */
export function cancelBucketMoves(host: BucketShardDependencies): Promise<void> {
  const { shard, parts, catalog } = host;
  const moving = () => [...catalog.layouts.select(({ isMoving }) => isMoving)];
  return host.tasks.retryUntilDone("Cancelling moves of buckets", async () => {
    if (moving().length === 0) return;
    await executeWithoutQuotas(shard, (tx) => {
      for (const { namespaceId, name } of moving()) {
        const bucket = must(parts.buckets.catalog.find(tx, namespaceId, name));
        replace(host, tx, withMove(bucket, undefined));
      }
    });
  });
}

class BucketMoveSteps implements DataMoveSteps<readonly Bucket[]> {
  isDone = false;
  readonly #host: BucketMoveDependencies;
  readonly #bucket: Bucket;
  readonly #layout: BucketShardLayout;
  readonly #pairs: readonly (readonly [source: number, target: number])[];
  #name: BucketMoveId;
  #phase: BucketMovePhase = "copying";
  #enteredAt = 0;
  #drains = 0;
  readonly #isNeeded: boolean;
  #pausesTransactions: boolean;
  #endPause: (() => void) | undefined;

  constructor(host: BucketMoveDependencies, bucket: Bucket, options: BucketMoveOptions) {
    const { layout } = options;
    this.#isNeeded = options.isNeeded;
    this.#pausesTransactions = options.pausesTransactions;
    this.#host = host;
    this.#bucket = bucket;
    this.#layout = layout;
    this.#name = { namespaceId: bucket.namespaceId, name: bucket.name, id: 0 };
    this.#pairs = placementOf(bucket).shards.flatMap((source) => {
      return layout.shards.map((target) => [source, target] as const);
    });
  }

  async begin(): Promise<void> {
    const { shard, links, copies, parts } = this.#host;
    for (const each of this.#shards) await links.whenUp(each);
    checkNoIndexBuild(this.#bucket);
    if (!(await this.#pauseTransactions())) {
      throw new CronosError("UNAVAILABLE", "Transactions of its namespace stay open");
    }
    await executeWithoutQuotas(shard, (tx) => {
      const bucket = this.#find(tx);
      if (bucket?.id !== this.#bucket.id) throw moveInterruptedError();
      checkNoIndexBuild(bucket);
      const indexIds = bucket.indexes.map((index) => index.id);
      const id = parts.buckets.catalog.allocateId(tx, 1 + indexIds.length);
      this.#name = { ...this.#name, id };
      const move = { ...this.#layout, id, indexIds, phase: this.#phase };
      replace(this.#host, tx, withMove(bucket, move));
    });
    await this.#reached(this.#shards);
    await allSettledOrThrow(
      this.#pairs.map(([from, to]) => copies.call(to, "begin", this.#name, from)),
    );
  }

  async copy(): Promise<boolean> {
    const { clock } = this.#host;
    const all = await this.#pull(false);
    if (!all.every(({ isLast }) => isLast)) {
      const mayHold =
        this.#phase !== "held" || clock.monotonic() - this.#enteredAt < THROTTLE_MS_MAX;
      const throttles = mayHold && all.some(({ isOutrun }) => isOutrun);
      if (throttles && (await this.#pauseTransactions())) await this.#enter("held");
      else await this.#letCallsContinue();
      return false;
    }
    if (await this.#drain()) return true;
    if (++this.#drains === DRAINS_MAX) {
      throw new CronosError("TIMEOUT", `Long writes to '${this.#name.name}' did not end`);
    }
    await this.#letCallsContinue();
    await sleep(clock, DRAIN_PAUSE_MS);
    return false;
  }

  async hold(): Promise<readonly Bucket[]> {
    await this.#enter("fenced");
    await this.#reached(this.#shards);
    while (!(await this.#pull(true)).every(({ isLast }) => isLast));
    const rows = this.#layout.shards.map((to) => this.#host.copies.call(to, "finish", this.#name));
    return (await allSettledOrThrow(rows)).map((row) => decodeBucket(row, 0, ""));
  }

  async switchTo(copies: readonly Bucket[]): Promise<void> {
    assert(this.#phase === "fenced", "A bucket must be fenced before its copy replaces it");
    const finished = copies.filter(({ id }) => id === this.#name.id);
    assert(finished.length === this.#layout.shards.length, "All targets must have finished");
    await executeWithoutQuotas(this.#host.shard, (tx) => {
      const bucket = this.#find(tx);
      const moved = bucket && bucketAfterMove(bucket);
      if (moved?.id === this.#name.id)
        replace(this.#host, tx, copies.reduce(mergeMultikeyAndLongKeyFlags, moved));
      this.isDone = this.#find(tx)?.id === this.#name.id;
    });
  }

  settle(): Promise<void> {
    for (const shard of this.#shards) this.#host.copies.notify(shard, "end");
    return cancelBucketMoves(this.#host).finally(this.#endPause);
  }

  /** Holds new calls, and returns whether the running ones have ended in time. */
  async #drain(): Promise<boolean> {
    const { clock, links } = this.#host;
    if (!(await this.#pauseTransactions())) return false;
    await this.#enter("held");
    const drained = this.#reached([META_SHARD, ...links.others]);
    return (await awaitWithTimeout(clock, DRAIN_MS_MAX, drained)) !== undefined;
  }

  /** Returns whether the definition may change now. A required move stops asking after a failure. */
  async #pauseTransactions(): Promise<boolean> {
    const { transactionPauser, namespaces } = this.#host;
    const namespace = namespaces.pathOf(this.#bucket.namespaceId);
    if (!this.#pausesTransactions || namespace === undefined) return true;
    this.#endPause ??= await transactionPauser.pause([namespace]);
    if (this.#endPause !== undefined) return true;
    this.#pausesTransactions = !this.#isNeeded;
    return this.#isNeeded;
  }

  async #letCallsContinue(): Promise<void> {
    await this.#enter("copying");
    this.#endPause?.();
    this.#endPause = undefined;
    // The next attempt to hold the calls would fail too if a process has frozen meanwhile.
    await this.#host.feed.whenNoneSilent();
  }

  get #shards(): readonly number[] {
    return [...new Set(this.#pairs.flat())];
  }

  #pull(isFinal: boolean): Promise<CopyProgress[]> {
    const { copies } = this.#host;
    return allSettledOrThrow(
      this.#pairs.map(([from, to]) => copies.call(to, "pull", from, isFinal)),
    );
  }

  #reached(shards: readonly number[]): Promise<unknown[]> {
    const { copies } = this.#host;
    return allSettledOrThrow(
      shards.map((shard) => copies.call(shard, "reach", this.#name, this.#phase)),
    );
  }

  async #enter(phase: BucketMovePhase): Promise<void> {
    if (phase === this.#phase) return;
    assert(this.#phase !== "fenced", "A fenced bucket must not be written again before its switch");
    assert(phase !== "fenced" || this.#phase === "held", "Calls must be held before the fence");
    this.#enteredAt = this.#host.clock.monotonic();
    this.#phase = phase;
    await executeWithoutQuotas(this.#host.shard, (tx) => {
      const bucket = this.#find(tx);
      const move = bucket?.placement?.move;
      if (bucket === undefined || move?.id !== this.#name.id) throw moveInterruptedError();
      replace(this.#host, tx, withMove(bucket, { ...move, phase }));
    });
  }

  #find(view: ReadView): Bucket | undefined {
    return this.#host.parts.buckets.catalog.find(view, this.#name.namespaceId, this.#name.name);
  }
}

function checkNoIndexBuild({ name, indexes }: Bucket): void {
  if (indexes.some(({ state }) => state === "building")) {
    throw new CronosError("UNAVAILABLE", `An index of '${name}' is being built`);
  }
}

function withMove(bucket: Bucket, move: BucketMove | undefined): Bucket {
  return { ...bucket, placement: { ...placementOf(bucket), move } };
}

function replace(
  { parts, namespaces }: DocumentShardDependencies,
  tx: Transaction,
  bucket: Bucket,
): void {
  const { catalog } = parts.buckets;
  dropRemovedBucketAndIndexRows(
    tx,
    [must(catalog.find(tx, bucket.namespaceId, bucket.name))],
    [bucket],
  );
  catalog.save(tx, bucket);
  tx.useReserve();
  // When the move ends, have the namespaces' usage measured again, because the moved rows bypassed
  // quota accounting.
  if (bucket.placement?.move === undefined) tx.onApplied(() => namespaces.touch());
}
