/** Builds an index on the other shards of its bucket, and follows their progress. */
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { indexBuildProgress } from "../../engine/documents/index-definitions.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { placementOf } from "../../models/documents/placement.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { BucketShardDependencies } from "./bucket-shard-server.ts";
import { decodeWireReply, encodeWireReply } from "./wire.ts";

const PROGRESS_MS = 250;

type BucketName = Pick<Bucket, "namespaceId" | "name">;

interface Calls {
  build(indexId: number): unknown;
  progress(bucket: BucketName, indexId: number): number;
}

export class RemoteIndexBuilder {
  /**
   * The summed build progress of the other shards, by index id. See
   * DocumentRouter.indexBuildProgress().
   */
  readonly progress = new Map<number, number>();
  readonly #host: BucketShardDependencies;
  readonly #service: ShardRpcClient<Calls>;

  constructor(host: BucketShardDependencies) {
    const { links, parts, catalog, shard } = (this.#host = host);
    this.#service = links.offer<Calls>("index builds", {
      build: (_from, id) =>
        encodeWireReply(catalog.whenCurrent().then(() => parts.builder.build(id))),
      progress: (_from, { namespaceId, name }, indexId) => {
        const bucket = parts.buckets.catalog.find(shard.tip, namespaceId, name);
        const index = bucket?.indexes.find(({ id }) => id === indexId);
        if (bucket === undefined || index === undefined) return 0;
        return index.state === "ready" ? 1 : indexBuildProgress(shard.tip, bucket, index);
      },
    });
  }

  /** Builds the index on the other shards. The meta shard's index builder calls this. */
  async build(bucket: Bucket, indexId: number): Promise<void> {
    const { shard, clock, parts } = this.#host;
    const service = this.#service;
    // Wait until the index definition is durable here, which implies that the other shards have
    // received it.
    await shard.tipDurable();
    const forget = (): void => void this.progress.delete(indexId);
    if (!this.progress.has(indexId)) parts.builder.build(indexId).then(forget, forget);
    this.progress.set(indexId, 0);
    const others = placementOf(bucket).shards.filter((each) => each !== META_SHARD);
    const builds = others.map((each) => service.call(each, "build", indexId).then(decodeWireReply));
    const name = { namespaceId: bucket.namespaceId, name: bucket.name };
    while ((await awaitWithTimeout(clock, PROGRESS_MS, Promise.all(builds))) === undefined) {
      const requests = others.map((each) => service.call(each, "progress", name, indexId));
      this.progress.set(
        indexId,
        (await Promise.all(requests)).reduce((sum, each) => sum + each),
      );
    }
    this.progress.set(indexId, others.length);
  }
}
