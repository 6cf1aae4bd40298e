/**
 * Runs on the meta shard, decides which shards store each bucket, and moves one bucket at a time. A
 * divided bucket is on all shards that own hash slots, and is redistributed when shards are added
 * or drained.
 */
import { must } from "../../base/assert.ts";
import { CronosError, isCronosError, toCronosError } from "../../base/errors.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { checkBucketShardLayout } from "../../models/documents/placement-rules.ts";
import { placementOf } from "../../models/documents/placement.ts";
import type { BucketShardLayout } from "../../models/documents/placement.ts";
import { sleep } from "../../ports/sleep.ts";
import type { LoadBalancer } from "../placement/load-balancer.ts";
import { cancelBucketMoves, moveBucket } from "./move-bucket.ts";
import type { BucketMoveDependencies } from "./move-bucket.ts";

const TRIES_MAX = 5;
const PAUSE_MS = 500;
const WAITING_MAX = 1_000;

export interface BucketPlacerDependencies {
  /**
   * Returns the shards that own hash slots now and will still own some after the planned
   * resharding.
   */
  readonly owners: () => readonly number[];
  readonly loadBalancer: LoadBalancer;
}

type BucketName = Pick<Bucket, "namespaceId" | "name">;
/**
 * Chooses the target layout when a queued move starts. Returns undefined if the bucket need not
 * move.
 */
type ChooseLayout = (now: BucketShardLayout) => BucketShardLayout | undefined;

export class BucketPlacer {
  /** The reason why the last move failed, if it did. */
  problem: string | undefined;
  readonly #host: BucketMoveDependencies & BucketPlacerDependencies;
  #last: Promise<unknown>;
  #waiting = 0;

  constructor(host: BucketMoveDependencies & BucketPlacerDependencies) {
    this.#host = host;
    const interrupted = this.buckets.filter(({ placement }) => placement?.move !== undefined);
    this.#last = cancelBucketMoves(host);
    for (const bucket of interrupted) this.#restart(bucket);
    host.routes.onChange(() => this.#redistribute());
    host.links.onUp(() => this.#redistribute());
  }

  get isMoving(): boolean {
    return this.#waiting > 0;
  }

  get buckets(): readonly Bucket[] {
    return [...this.#host.parts.buckets.catalog.list(this.#host.shard.tip)];
  }

  /** Moves the whole bucket to one shard. Throws synchronously if the request is invalid. */
  place(name: BucketName, shard: number): Promise<void> {
    return this.#request(name, () => {
      const shards = [...new Set([META_SHARD, ...this.#owners])];
      if (shards.includes(shard)) return { shards: [shard] };
      const text = `Shard must be one of ${shards.join(", ")}: got ${shard}`;
      throw new CronosError("INVALID_ARGUMENT", text);
    });
  }

  /**
   * Divides the bucket over all shards by the shard key. Throws synchronously if the request is
   * invalid.
   */
  divide(name: BucketName, key: BsonDocument): Promise<void> {
    return this.#request(name, () => ({ key, shards: this.#owners }));
  }

  /** Moves all buckets off the shards that are being drained. */
  async evacuateDrained(): Promise<void> {
    const choose: ChooseLayout = ({ key, shards }) => {
      const owners = this.#owners;
      if (shards.every((shard) => shard === META_SHARD || owners.includes(shard))) return undefined;
      return { key, shards: key ? owners : [this.#host.loadBalancer.leastLoadedOf(owners)] };
    };
    // Wait for the queued moves first. One that began before the drain was requested may still put
    // a bucket on a shard that is being drained.
    await this.#last;
    for (;;) {
      const bucket = this.buckets.find((each) => choose(placementOf(each)) !== undefined);
      if (bucket === undefined) return;
      await this.#move(bucket, choose);
    }
  }

  get #owners(): readonly number[] {
    const owners = this.#host.owners();
    return owners.length === 0 ? [META_SHARD] : owners;
  }

  #request(name: BucketName, choose: () => BucketShardLayout): Promise<void> {
    const bucket = this.#find(name);
    const layout = choose();
    if (bucket === undefined) throw new CronosError("NOT_FOUND", `No bucket '${name.name}'`);
    this.problem = undefined;
    if (!this.isMoving && isSameLayout(placementOf(bucket), layout)) return Promise.resolve();
    this.#host.links.requireSupport(
      "bucketPlacement",
      `${layout.key ? "divide" : "move"} bucket '${name.name}'`,
    );
    checkBucketShardLayout(bucket, layout);
    return this.#move(name, choose);
  }

  /**
   * Restarts an interrupted move. Its progress was lost with the process, but the bucket's
   * definition has the target layout.
   */
  #restart(bucket: Bucket): void {
    const { key, shards } = must(bucket.placement?.move);
    const choose: ChooseLayout = () => {
      const owners = this.#owners;
      if (key !== undefined) return { key, shards: owners };
      const isKept = shards.every((shard) => shard === META_SHARD || owners.includes(shard));
      return isKept ? { shards } : undefined;
    };
    this.#move(bucket, choose).catch(() => {});
  }

  #redistribute(): void {
    const choose: ChooseLayout = ({ key }) => key && { key, shards: this.#owners };
    for (const bucket of this.buckets) {
      const now = placementOf(bucket);
      if (!isSameLayout(now, choose(now) ?? now)) this.#move(bucket, choose).catch(() => {});
    }
  }

  async #move(name: BucketName, choose: ChooseLayout): Promise<void> {
    if (this.#waiting >= WAITING_MAX) {
      throw new CronosError("OVERLOADED", `${WAITING_MAX} buckets are already waiting to move`);
    }
    this.#waiting++;
    const moved = this.#last.then(() => this.#moveNow(name, choose));
    this.#last = moved.catch((error: unknown) => {
      this.problem = `Bucket '${name.name}' was not moved: ${toCronosError(error).message}`;
      if (!this.#host.links.isClosed) this.#host.warn(this.problem);
    });
    return moved.finally(() => this.#waiting--);
  }

  async #moveNow(name: BucketName, choose: ChooseLayout): Promise<void> {
    for (let tries = 1; ; tries++) {
      const bucket = this.#find(name);
      const layout = bucket && choose(placementOf(bucket));
      if (!bucket || !layout || isSameLayout(placementOf(bucket), layout)) return;
      try {
        await moveBucket(this.#host, bucket, layout);
        this.problem = undefined;
        return;
      } catch (error) {
        const isOver = tries === TRIES_MAX || this.#host.links.isClosed;
        if (isOver || !isCronosError(error, "UNAVAILABLE")) throw error;
        await sleep(this.#host.clock, PAUSE_MS);
      }
    }
  }

  #find({ namespaceId, name }: BucketName): Bucket | undefined {
    return this.#host.parts.buckets.catalog.find(this.#host.shard.tip, namespaceId, name);
  }
}

function isSameLayout(a: BucketShardLayout, b: BucketShardLayout): boolean {
  const textOf = ({ shards, key }: BucketShardLayout) =>
    JSON.stringify([shards, [...(key?.keys() ?? [])]]);
  return textOf(a) === textOf(b);
}
