/**
 * Makes one shard of several, as `serve --processes 1` does, but with all of them in this process.
 *
 *   open all ──> link them ──> move everything to shard 0 ──> remove the others ──> close
 *
 * The move is the stored plan (balancer.ts), so whoever opens the directory after a kill goes on. A
 * server would wait for a shard that cannot go on; here nobody could help, so that is an error.
 */
import { must } from "../base/assert.ts";
import { CronosError, toCronosError } from "../base/errors.ts";
import { META } from "../cluster/slot-map.ts";
import { LocalNetwork } from "../ports/local-network.ts";
import { RealClock } from "../ports/real-clock.ts";
import { RealDisk } from "../ports/real-disk.ts";
import type { Engine } from "../engine/engine.ts";
import { open, reporting } from "../engine/open/open.ts";
import type { OpenOptions, ShardOpenOptions } from "../engine/open/open.ts";
import { furtherShards, shardDirectory } from "../engine/layout/directories.ts";
import {
  checkMetaThere,
  checkShardsThere,
  hasDrained,
  removeDrained,
} from "../engine/open/own-directories.ts";
import { within } from "../ports/sleep.ts";
import { duplicateIdsError, findSettledDuplicates } from "./documents/settled-duplicates.ts";
import { spreadOver, withoutCluster } from "./placement/plan.ts";
import { checkWhole, preparedKind, rowsOf, storedShards } from "../engine/layout/rows.ts";
import { Shards } from "./shards.ts";

/** Looks are counted instead of time: a process that was suspended has not waited in vain. */
const LOOK_MS = 50;
/** Two seconds: a flush may make room on a disk that was full. */
const UNWRITABLE_LOOKS_MAX = 40;
/** A minute in which no shard writes a record. */
const IDLE_LOOKS_MAX = 1_200;
const FAILURES_MAX = 20;

type OpenShard = (path: string, options: ShardOpenOptions) => Promise<Engine>;

/**
 * Rejects with LOCKED, DISK_FULL or UNAVAILABLE, with CORRUPTION if the shards do not belong
 * together, and with ALREADY_EXISTS if a divided bucket has duplicate ids.
 */
export async function gatherShards(
  dataDir: string,
  options: OpenOptions,
  openShard: OpenShard = open,
): Promise<void> {
  const disk = new RealDisk();
  if ((await furtherShards(disk, dataDir)).length > 0) await checkMetaThere(disk, dataDir);
  else if (!(await hasDrained(disk, dataDir))) return;
  // Whatever the caller risks for its own writes: these replace the only other copy.
  const settings = { ...options.settings, fsyncMode: "batch" } as const;
  // What keeps it from its end is thrown, and the open() behind it tells the rest.
  const { warn } = reporting(options);
  const quiet = { info: () => {}, warn: () => {} };
  const ofShard = { settings, clock: "real", isShard: true, ignoresQuotas: true } as const;
  const own = { ...options, ...quiet, ...ofShard };
  const engines = new Map<number, Engine>();
  const alive = new RealClock().keepAlive();
  try {
    const meta = await openShard(dataDir, own);
    engines.set(META, meta);
    const { shard: metaShard } = meta.shardParts;
    await checkShardsThere(disk, dataDir, storedShards(metaShard.tip));
    // Only now, under the lock, nobody adds or removes one.
    const further = await furtherShards(disk, dataDir);
    for (const shard of further) {
      engines.set(shard, await openShard(shardDirectory(dataDir, shard), own));
    }
    if (further.length > 0) await new Gathering(dataDir, engines).run(warn);
    await metaShard.tipDurable();
    checkWhole(metaShard.tip, dataDir);
    for (const shard of further) await must(engines.get(shard)).close();
    await removeDrained(disk, dataDir, further).catch((error: unknown) => {
      warn(`Drained shards of ${dataDir} could not be removed: ${toCronosError(error).message}`);
    });
    await meta.close();
  } finally {
    await Promise.allSettled(Array.from(engines.values(), (engine) => engine.close()));
    alive.cancel();
  }
}

class Gathering {
  readonly #dataDir: string;
  readonly #engines: ReadonlyMap<number, Engine>;
  readonly #meta: Engine;
  readonly #all: readonly Shards[];
  #fault: CronosError | undefined;
  #records = 0;
  #idleLooks = 0;
  #unwritableLooks = 0;

  constructor(dataDir: string, engines: ReadonlyMap<number, Engine>) {
    this.#dataDir = dataDir;
    this.#engines = engines;
    this.#meta = must(engines.get(META));
    const network = new LocalNetwork(this.#meta.shardParts.clock);
    const onFault = (error: unknown): void => void (this.#fault ??= toCronosError(error));
    this.#all = Array.from(engines, ([own, engine]) => {
      return new Shards(engine, { own, network, addressOf: String, onFault });
    });
  }

  async run(warn: (message: string) => void): Promise<void> {
    const { length } = this.#all;
    // An older copy may be noticed by any other shard, and must be before anything moves.
    const isLinked = () => this.#all.every(({ links }) => links.others.length === length - 1);
    await this.#watch(Promise.all(this.#all.map((shards) => shards.start())));
    while (!isLinked()) await this.#look(new Promise(() => {}));
    while (this.#hasPrepared()) await this.#look(new Promise(() => {}));
    this.#refuseDuplicateIds();
    warn(
      `Database in ${this.#dataDir} has ${length} shards, but open() needs one: their data moves ` +
        `to shard 0 now. \`cronosdb serve --processes ${length}\` spreads it again`,
    );
    const { balancer } = must(this.#all[META]);
    await this.#watch(balancer.change((plan) => spreadOver(withoutCluster(plan), 1)));
    await this.#watch(balancer.reached());
  }

  #hasPrepared(): boolean {
    return [...this.#engines.values()].some(({ shardParts }) => {
      return [...rowsOf(shardParts.shard.tip, preparedKind)].length > 0;
    });
  }

  /** A move would report the duplicates of only one bucket, and after other data has moved. */
  #refuseDuplicateIds(): void {
    const viewOf = (shard: number) => must(this.#engines.get(shard)).shardParts.shard.tip;
    const duplicates = findSettledDuplicates(viewOf);
    if (duplicates.length === 0) return;
    const advice = `\`cronosdb repair ${this.#dataDir}\` sets the extra documents aside`;
    throw this.#cannotMerge(duplicateIdsError(duplicates, advice));
  }

  async #watch(work: Promise<unknown>): Promise<void> {
    const done = work.then(() => true);
    while (!(await this.#look(done)));
  }

  /** Waits a moment for the work, and tells whether it is done. Throws if it cannot be. */
  async #look(done: Promise<boolean>): Promise<boolean> {
    if (await within(this.#meta.shardParts.clock, LOOK_MS, done)) return true;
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
    const { balancer } = must(this.#all[META]);
    // The others only lose rows, which they can on a full disk.
    const { cause } = this.#meta.shardParts.shard;
    this.#unwritableLooks = cause === undefined ? 0 : this.#unwritableLooks + 1;
    if (this.#unwritableLooks > UNWRITABLE_LOOKS_MAX) return cause;
    const records = shards.reduce((sum, { durableIndex }) => sum + durableIndex, 0);
    this.#idleLooks = records === this.#records ? this.#idleLooks + 1 : 0;
    this.#records = records;
    if (balancer.failures > FAILURES_MAX || this.#idleLooks > IDLE_LOOKS_MAX) {
      const stuck = new CronosError("UNAVAILABLE", balancer.problem ?? "The move has stalled");
      return shards.find((shard) => shard.cause !== undefined)?.cause ?? stuck;
    }
    return this.#fault ?? this.#all.find(({ behind }) => behind !== undefined)?.behind;
  }
}
