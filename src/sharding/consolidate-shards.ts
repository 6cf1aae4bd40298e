/**
 * Consolidates several shards into one, as `serve --processes 1` does, but with all shards open in
 * this process.
 *
 *   open all ──> link them ──> move everything to shard 0 ──> remove the others ──> close
 *
 * The move follows the stored plan (shard-plan-executor.ts), so after a kill the next open resumes
 * it. A server would wait for a shard that is stuck. Here no operator can intervene, so a stuck
 * shard is an error.
 */
import { must } from "../base/assert.ts";
import { CronosError, toCronosError } from "../base/errors.ts";
import { META_SHARD } from "../cluster/slot-map.ts";
import { InProcessNetwork } from "../ports/in-process-network.ts";
import { RealClock } from "../ports/real-clock.ts";
import { RealDisk } from "../ports/real-disk.ts";
import type { Engine } from "../engine/engine.ts";
import { open, resolveMetricsAndWarn } from "../engine/open/open.ts";
import type { OpenOptions, ShardOpenOptions } from "../engine/open/open.ts";
import { listNonMetaShards, shardDirectory } from "../engine/layout/directories.ts";
import {
  checkMetaShardExists,
  checkShardsExist,
  hasDrainedShards,
  removeDrainedShards,
} from "../engine/open/shard-directories.ts";
import { awaitWithTimeout } from "../ports/sleep.ts";
import { isRemoteBucket } from "./documents/catalog-replicator.ts";
import { duplicateIdsError, findConfirmedDuplicateIds } from "./documents/confirmed-duplicates.ts";
import { withShardCount, withoutClusterSettings } from "./placement/plan.ts";
import {
  checkUnsharded,
  preparedTransactionPrefix,
  rowsWithPrefix,
  storedShardCount,
} from "../engine/layout/rows.ts";
import { ShardingRuntime } from "./sharding-runtime.ts";

/**
 * The polling interval. Timeouts count polls instead of elapsed time, so that suspending the
 * process does not trigger them.
 */
const POLL_MS = 50;
/**
 * The number of polls (two seconds) for which shard 0 may be unwritable before the consolidation
 * fails. This gives a flush time to free space on a full disk.
 */
const UNWRITABLE_POLLS_MAX = 40;
/**
 * The number of polls (one minute) without a write on any shard after which the move counts as
 * stalled.
 */
const IDLE_POLLS_MAX = 1_200;
const FAILURES_MAX = 20;

type OpenShard = (path: string, options: ShardOpenOptions) => Promise<Engine>;

/**
 * Moves the data of all shards in `dataDir` to shard 0, and removes the other shards. Rejects with
 * LOCKED, DISK_FULL or UNAVAILABLE, with CORRUPTION if the shards do not belong together, and with
 * ALREADY_EXISTS if a bucket that is divided among shards has duplicate ids.
 */
export async function consolidateShards(
  dataDir: string,
  options: OpenOptions,
  openShard: OpenShard = open,
): Promise<void> {
  const disk = new RealDisk();
  if ((await listNonMetaShards(disk, dataDir)).length > 0)
    await checkMetaShardExists(disk, dataDir);
  else if (!(await hasDrainedShards(disk, dataDir))) return;
  // Always sync, whatever fsync mode the caller chose, because the only other copy of the moved
  // data is deleted.
  const settings = { ...options.settings, fsyncMode: "batch" } as const;
  // The shards log nothing: fatal problems are thrown, and the open() that follows reports the
  // rest.
  const { warn } = resolveMetricsAndWarn(options);
  const quiet = { info: () => {}, warn: () => {} };
  const shardOptions = { settings, clock: "real", isShard: true, ignoresQuotas: true } as const;
  const own = { ...options, ...quiet, ...shardOptions };
  const engines = new Map<number, Engine>();
  const alive = new RealClock().keepAlive();
  try {
    const meta = await openShard(dataDir, own);
    engines.set(META_SHARD, meta);
    const { shard: metaShard } = meta.shardParts;
    await checkShardsExist(disk, dataDir, storedShardCount(metaShard.tip));
    // List the shards again now that the directory is locked. Until then, another process could add
    // or remove a shard.
    const further = await listNonMetaShards(disk, dataDir);
    for (const shard of further) {
      engines.set(shard, await openShard(shardDirectory(dataDir, shard), own));
    }
    if (further.length > 0) await new Consolidation(dataDir, engines).run(warn);
    await metaShard.tipDurable();
    checkUnsharded(metaShard.tip, dataDir);
    for (const shard of further) await must(engines.get(shard)).close();
    await removeDrainedShards(disk, dataDir, further).catch((error: unknown) => {
      warn(`Drained shards of ${dataDir} could not be removed: ${toCronosError(error).message}`);
    });
    await meta.close();
  } finally {
    await Promise.allSettled(Array.from(engines.values(), (engine) => engine.close()));
    alive.cancel();
  }
}

class Consolidation {
  readonly #dataDir: string;
  readonly #engines: ReadonlyMap<number, Engine>;
  readonly #meta: Engine;
  readonly #all: readonly ShardingRuntime[];
  #fault: CronosError | undefined;
  #records = 0;
  #idlePolls = 0;
  #unwritablePolls = 0;

  constructor(dataDir: string, engines: ReadonlyMap<number, Engine>) {
    this.#dataDir = dataDir;
    this.#engines = engines;
    this.#meta = must(engines.get(META_SHARD));
    const network = new InProcessNetwork(this.#meta.shardParts.clock);
    const onFault = (error: unknown): void => void (this.#fault ??= toCronosError(error));
    this.#all = Array.from(engines, ([own, engine]) => {
      return new ShardingRuntime(engine, { own, network, addressOf: String, onFault });
    });
  }

  async run(warn: (message: string) => void): Promise<void> {
    const { length } = this.#all;
    // Link all shards before anything moves, because any shard may detect that another is an
    // outdated copy.
    const isLinked = () => this.#all.every(({ links }) => links.others.length === length - 1);
    await this.#watch(Promise.all(this.#all.map((shards) => shards.start())));
    while (!isLinked()) await this.#poll(new Promise(() => {}));
    while (this.#hasPrepared()) await this.#poll(new Promise(() => {}));
    // A bucket cannot move during an index build, and an upgrade starts some.
    while (this.#isBuildingRemoteIndex()) await this.#poll(new Promise(() => {}));
    this.#refuseDuplicateIds();
    warn(
      `Database in ${this.#dataDir} has ${length} shards, but open() needs one: their data moves ` +
        `to shard 0 now. \`cronosdb serve --processes ${length}\` spreads it again`,
    );
    const { balancer } = must(this.#all[META_SHARD]);
    await this.#watch(balancer.change((plan) => withShardCount(withoutClusterSettings(plan), 1)));
    await this.#watch(balancer.whenReached());
  }

  #isBuildingRemoteIndex(): boolean {
    const { buckets, shard } = this.#meta.documents.shardParts.parts;
    return [...buckets.catalog.list(shard.tip)].some((bucket) => {
      return isRemoteBucket(bucket) && bucket.indexes.some(({ state }) => state === "building");
    });
  }

  #hasPrepared(): boolean {
    return [...this.#engines.values()].some(({ shardParts }) => {
      return [...rowsWithPrefix(shardParts.shard.tip, preparedTransactionPrefix)].length > 0;
    });
  }

  /**
   * Checks for duplicate _ids in advance. A move would report the duplicates of only one bucket,
   * and only after other data has moved.
   */
  #refuseDuplicateIds(): void {
    const viewOf = (shard: number) => must(this.#engines.get(shard)).shardParts.shard.tip;
    const duplicates = findConfirmedDuplicateIds(viewOf);
    if (duplicates.length === 0) return;
    const advice = `\`cronosdb repair ${this.#dataDir}\` sets the extra documents aside`;
    throw this.#cannotMerge(duplicateIdsError(duplicates, advice));
  }

  async #watch(work: Promise<unknown>): Promise<void> {
    const done = work.then(() => true);
    while (!(await this.#poll(done)));
  }

  /**
   * Waits up to one polling interval, and returns whether the work is done. Throws if it cannot
   * finish.
   */
  async #poll(done: Promise<boolean>): Promise<boolean> {
    if (await awaitWithTimeout(this.#meta.shardParts.clock, POLL_MS, done)) return true;
    const problem = this.#problem();
    if (problem === undefined) return false;
    throw this.#cannotMerge(problem);
  }

  #cannotMerge(problem: CronosError): CronosError {
    const text = `Cannot merge the shards in ${this.#dataDir} into one: ${problem.message}`;
    return new CronosError(problem.code, text, { cause: problem, details: problem.details });
  }

  #problem(): CronosError | undefined {
    const shards = Array.from(this.#engines.values(), ({ shardParts }) => shardParts.shard);
    const { balancer } = must(this.#all[META_SHARD]);
    // Only shard 0 must be writable. The other shards only delete rows, which works on a full disk.
    const { cause } = this.#meta.shardParts.shard;
    this.#unwritablePolls = cause === undefined ? 0 : this.#unwritablePolls + 1;
    if (this.#unwritablePolls > UNWRITABLE_POLLS_MAX) return cause;
    const records = shards.reduce((sum, { durableIndex }) => sum + durableIndex, 0);
    this.#idlePolls = records === this.#records ? this.#idlePolls + 1 : 0;
    this.#records = records;
    if (balancer.failures > FAILURES_MAX || this.#idlePolls > IDLE_POLLS_MAX) {
      const stuck = new CronosError("UNAVAILABLE", balancer.problem ?? "The move has stalled");
      return shards.find((shard) => shard.cause !== undefined)?.cause ?? stuck;
    }
    return (
      this.#fault ??
      this.#all.find(({ outdatedError: behind }) => behind !== undefined)?.outdatedError
    );
  }
}
