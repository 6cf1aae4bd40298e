/**
 * Runs `cronosdb serve` with several shards. The supervisor starts one process per shard and
 * restarts processes that exit. It holds no data, but owns the client ports and hands each
 * connection to the next process.
 *
 *   start   starts the meta shard, which knows the number of shards, and then the other shards
 *   change  starts the shards that the plan needs, and stops drained or surplus shards
 *   stop    hands over leadership (in a cluster), closes the ports, drains all clients, closes
 *           all shards, and brings the shards to the same point in time (in a cluster)
 */
import { toCronosError } from "../../base/errors.ts";
import { HANDOVER_GRACE_MS } from "../../cluster/deadlines.ts";
import { shardNumbers, META_SHARD } from "../../cluster/slot-map.ts";
import { listNonMetaShards } from "../../engine/layout/directories.ts";
import {
  checkMetaShardExists,
  checkShardsExist,
  throwIfDetachInterrupted,
  removeDrainedShards,
  removeReplicas,
} from "../../engine/open/shard-directories.ts";
import { backoffMs } from "../../ports/backoff.ts";
import type { Timer } from "../../ports/clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { createPrivateTempDirectory, removeDirectory } from "../../ports/real-directories.ts";
import { sleep } from "../../ports/sleep.ts";
import type { ServerConfig } from "../config/server-config.ts";
import type { ServerReadyAnnouncement, ServerDependencies } from "../server.ts";
import { ShardChildProcess, UNRESPONSIVE_AFTER_PINGS } from "./child.ts";
import type {
  ProcessPlanMessage,
  ShardReadyMessage,
  ShardToSupervisorMessage,
  SharedPortName,
} from "./messages.ts";
import type { CertificateReloader } from "../certificate-reloader.ts";
import type { SettingValues } from "../config/declaration.ts";
import { buildServerConfig } from "../config/server-config.ts";
import { ClientConnectionDistributor } from "./client-connection-distributor.ts";
import { sharesMongoPort } from "./messages.ts";
import { startShardProcessWatchdog } from "./watch-children.ts";
import { processCountOf } from "../config/shard-settings.ts";
import { memoryBudgetWarning } from "../../engine/common/memory-budget.ts";

/** The delay before restarting a process, which doubles after each failed start. */
const RESTART_BACKOFF = { firstMs: 100, maxMs: 30_000 };
/**
 * How long to wait for the new plan after a replica's removal. The replica can learn of its removal
 * before the meta shard's process reports the plan.
 */
const PLAN_DELAY_MS = 2_000;

export interface SupervisorDependencies extends Pick<
  ServerDependencies,
  "clock" | "log" | "probes"
> {
  readonly values: SettingValues;
  readonly certificate: CertificateReloader | undefined;
}

export class Supervisor {
  readonly #config: ServerConfig;
  readonly #deps: SupervisorDependencies;
  readonly #linksDir = createPrivateTempDirectory();
  /** The shard processes, keyed by shard number. */
  readonly #children = new Map<number, ShardChildProcess>();
  readonly #addresses = new Map<number, ShardReadyMessage>();
  readonly #restarts = new Map<number, Timer>();
  readonly #ports = new ClientConnectionDistributor((port) => this.#acceptingProcesses(port));
  #plan: ProcessPlanMessage | undefined;
  /** The number of shard processes that share the memory budget. */
  #processCount = 1;
  /** The settings that are currently in effect. */
  #values: SettingValues;
  #state: "starting" | "ready" | "handing over" | "stopping" = "starting";
  /** The promise chain that applies plans one at a time. */
  #planQueue = Promise.resolve();
  #isStarted: () => void = () => {};

  constructor(config: ServerConfig, deps: SupervisorDependencies) {
    this.#config = config;
    this.#deps = deps;
    this.#values = deps.values;
    process.once("exit", () => {
      for (const child of this.#children.values()) child.kill();
      removeDirectory(this.#linksDir);
    });
  }

  /** Starts all shard processes. If one fails, stops them all and rejects with its error. */
  async start(): Promise<ServerReadyAnnouncement> {
    try {
      const found = await this.#findShards();
      const { mongo: _, ...withoutMongo } = this.#config;
      const shared = sharesMongoPort(this.#config) ? this.#config : withoutMongo;
      await this.#ports.listen(shared, this.#deps.probes);
      this.#planQueue = new Promise((resolve) => (this.#isStarted = resolve));
      const wanted = processCountOf(this.#config.processes);
      this.#shareMemory(
        Math.max(wanted === "last" ? 1 : wanted, new Set([META_SHARD, ...found]).size),
      );
      const meta = this.#fork(META_SHARD);
      const { held, stored, isEmpty } = await meta.waitForMessage("planned");
      const isNode = this.#config.cluster !== undefined;
      // Require all shard directories, except on a cluster node, which copies missing ones from its
      // peers.
      if (!isNode) await checkShardsExist(new RealDisk(), this.#config.dataDir, stored);
      this.#forkMissing([...held, ...found]);
      const children = [...this.#children.values()];
      const failed = Promise.race(children.map(({ ended }) => ended));
      const ready = Promise.all(children.map((child) => child.waitForMessage("ready")));
      // For a new standalone database, also wait until its hash slots are distributed over the
      // shards.
      const shardsReady =
        isEmpty && !isNode && meta.waitForMessage("planned", ({ isReached }) => isReached);
      const all = Promise.all([ready, shardsReady]).then(() => undefined);
      const failure = await Promise.race([all, failed]);
      if (failure !== undefined) throw failure;
      this.#state = "ready";
      for (const child of children) child.order("opened");
      this.#isStarted();
      this.#ports.assignWaiting();
      startShardProcessWatchdog(this.#children, this.#deps);
      return meta.lastMessage("ready")?.line as ServerReadyAnnouncement;
    } catch (error) {
      await this.#stopAll([...this.#children.values()], "now");
      throw error;
    }
  }

  reload(): void {
    this.#children.get(META_SHARD)?.order("reload");
  }

  /** Stops all shard processes. Rejects if a process did not close its shard cleanly. */
  async stop(): Promise<void> {
    const children = [...this.#children.values()];
    const running = children.filter(({ isReady }) => isReady);
    if (this.#config.cluster !== undefined) await this.#handOver(children);
    await this.#stopAll(children, "in order");
    await this.#planQueue;
    const failed = running.find(({ hasClosed }) => !hasClosed);
    if (failed !== undefined) throw await failed.ended;
    // Bring the shards to the same point in time only if this node has them all. Otherwise it
    // cannot be detached or backed up by itself anyway.
    const hasAll = this.#children.size >= Math.max(2, this.#plan?.count ?? 0);
    if (this.#config.cluster !== undefined && hasAll) await this.#align();
  }

  /**
   * Hands the leadership of all shards to other nodes. Clients treat this node as a shard's leader
   * until another node leads it, so the ports stay open meanwhile, and the meta shard's process
   * forwards new clients.
   */
  async #handOver(children: readonly ShardChildProcess[]): Promise<void> {
    this.#state = "handing over";
    for (const timer of this.#restarts.values()) timer.cancel();
    for (const child of children) {
      if (child.isReady) child.order("retire");
      else child.kill();
    }
    await Promise.allSettled(children.map((child) => child.waitForMessage("retired")));
    const hasHandedOver = children.some(
      (child) => child.lastMessage("retired")?.hasHandedOver === true,
    );
    if (hasHandedOver) await sleep(this.#deps.clock, HANDOVER_GRACE_MS);
  }

  /**
   * Aligns the shards in time, so that the directory can be detached or backed up without the
   * cluster.
   */
  async #align(): Promise<void> {
    try {
      const { alignShardsAtShutdown } = await import("../detach.ts");
      await alignShardsAtShutdown(this.#config, this.#deps);
    } catch (error) {
      const state =
        "The shards stopped at different points in time, so --detach will need --cluster";
      this.#deps.log.warn({}, `${state}: ${toCronosError(error).message}`);
    }
  }

  async #stopAll(children: readonly ShardChildProcess[], how: "now" | "in order"): Promise<void> {
    this.#state = "stopping";
    this.#ports.close();
    for (const timer of this.#restarts.values()) timer.cancel();
    if (how === "now") for (const child of children) child.kill();
    await stopGracefully(children);
  }

  /**
   * Returns the processes that accept clients. If none leads a shard, the meta shard forwards
   * clients.
   */
  #acceptingProcesses(port: SharedPortName): ShardChildProcess[] {
    const awake = [...this.#children].filter(([shard, { isReady, unanswered }]) => {
      return isReady && unanswered < UNRESPONSIVE_AFTER_PINGS && shard < (this.#plan?.wanted ?? 0);
    });
    const serving = awake.filter(([, child]) => child.lastMessage("serving")?.isOn === true);
    // During an upgrade only the meta shard serves MongoDB, as older nodes accept no relayed
    // commands.
    const isMetaOnly =
      port === "mongo" && this.#children.get(META_SHARD)?.lastMessage("upgrading")?.isOn;
    const meta = awake.filter(([shard]) => shard === META_SHARD);
    const ready = serving.length === 0 || isMetaOnly === true ? meta : serving;
    const isOpen = this.#state === "ready" || this.#state === "handing over";
    return isOpen ? ready.map(([, child]) => child) : [];
  }

  #shareMemory(processCount: number): void {
    if (processCount === this.#processCount) return;
    this.#processCount = processCount;
    const warning = memoryBudgetWarning({ memoryBytes: this.#values.memory }, processCount);
    if (warning !== undefined) this.#deps.log.warn({}, warning);
    for (const child of this.#children.values()) if (child.isReady) child.order({ processCount });
  }

  #forkMissing(shards: readonly number[]): void {
    this.#shareMemory(new Set([...this.#children.keys(), ...shards]).size);
    for (const shard of shards) if (!this.#children.has(shard)) this.#fork(shard);
  }

  #fork(shard: number, failedStarts = 0): ShardChildProcess {
    const known = { ports: this.#ports.addresses, before: this.#addresses.get(shard) };
    const processInfo = {
      shard,
      processCount: this.#processCount,
      linksDir: this.#linksDir,
      isServerStarting: this.#state === "starting",
      ...known,
    };
    const start = {
      place: processInfo,
      values: this.#values,
      tls: this.#deps.certificate?.checked,
    };
    const child: ShardChildProcess = new ShardChildProcess(start, (message, socket) => {
      if (message.kind === "offered") this.#ports.offered(child, message.isTaken);
      else if (message.kind === "suspended")
        this.#ports.takeBack(message, socket, this.#children.get(message.shard ?? -1));
      else this.#onMessage(shard, message);
    });
    this.#children.set(shard, child);
    void child.ended.then(({ message }) => {
      this.#ports.ended(child);
      if (this.#state !== "ready" || this.#children.get(shard) !== child) return;
      if (child.lastMessage("surplus") !== undefined) return;
      const failures = child.lastMessage("ready") === undefined ? failedStarts + 1 : 0;
      const afterMs = backoffMs(RESTART_BACKOFF, failures);
      this.#deps.log.error({ shard, afterMs }, `${message}. Restarting it`);
      const alive = this.#deps.clock.keepAlive();
      const timer = this.#deps.clock.after(afterMs, () => {
        alive.cancel();
        this.#fork(shard, failures);
      });
      this.#restarts.set(shard, timer);
    });
    return child;
  }

  #onMessage(shard: number, message: ShardToSupervisorMessage): void {
    if (message.kind === "ready") {
      this.#addresses.set(shard, message);
      this.#children.get(shard)?.order({ processCount: this.#processCount });
      const about = { shard, process: this.#children.get(shard)?.pid, port: message.shardPort };
      this.#deps.log.info(about, "A shard is ready");
      this.#ports.assignWaiting();
    } else if (message.kind === "planned") this.#enqueuePlan(message);
    else if (message.kind === "surplus") this.#enqueueRemoval(shard);
    else if (message.kind === "pong" || message.kind === "serving") this.#ports.assignWaiting();
    else if (message.kind === "reloaded" && shard === META_SHARD) this.#reloaded(message.values);
  }

  #reloaded(values: SettingValues): void {
    this.#values = values;
    for (const [shard, child] of this.#children) if (shard !== META_SHARD) child.order(values);
    try {
      const { tls } = buildServerConfig(values);
      if (tls !== undefined) this.#deps.certificate?.reload(tls);
    } catch (err) {
      this.#deps.log.warn({ err }, "Restarted processes will use the old certificate");
    }
  }

  #enqueuePlan(plan: ProcessPlanMessage): void {
    const meta = this.#children.get(META_SHARD);
    this.#plan = plan;
    this.#planQueue = this.#planQueue.then(async () => {
      // Only the newest plan may remove shards, because an outdated plan may list too few.
      const isFinal = plan.isReached && plan === this.#plan && this.#config.cluster === undefined;
      if (this.#state === "ready") this.#forkMissing(plan.held);
      if (plan.held.length < plan.count) await this.#removeReplicas([]);
      if (isFinal) {
        await this.#retire(plan.count).catch((err: unknown) => {
          this.#deps.log.error({ err }, "The directory of a drained shard could not be removed");
        });
      }
      meta?.order("followed");
    });
  }

  #enqueueRemoval(shard: number): void {
    const child = this.#children.get(shard);
    this.#planQueue = this.#planQueue.then(async () => {
      child?.order("retire");
      child?.order("drain");
      await child?.ended;
      this.#children.delete(shard);
      this.#addresses.delete(shard);
      this.#deps.log.info({ shard }, `Shard ${shard} has moved to other nodes: removing it here`);
      await this.#removeReplicas([shard]);
      // After a delay, start any missing shards, in case this one was assigned to this node again.
      this.#deps.clock.after(PLAN_DELAY_MS, () => {
        this.#planQueue = this.#planQueue.then(() => this.#forkHeld());
      });
    });
  }

  #forkHeld(): void {
    if (this.#state === "ready") this.#forkMissing(this.#plan?.held ?? []);
  }

  async #removeReplicas(shards: readonly number[]): Promise<void> {
    await removeReplicas(new RealDisk(), this.#config.dataDir, shards).catch((err: unknown) => {
      this.#deps.log.error({ err }, "The directory of a moved shard could not be removed");
    });
  }

  /** Stops the drained shards, numbered `count` and above, and removes their directories. */
  async #retire(count: number): Promise<void> {
    const { dataDir } = this.#config;
    const drained = [...this.#children].filter(([shard]) => shard >= count);
    if (drained.length === 0) return;
    for (const [shard] of drained) {
      this.#children.delete(shard);
      this.#addresses.delete(shard);
      this.#restarts.get(shard)?.cancel();
    }
    await stopGracefully(drained.map(([, child]) => child));
    await removeDrainedShards(
      new RealDisk(),
      dataDir,
      drained.map(([shard]) => shard),
    );
  }

  /**
   * Returns the shards with a directory. All must start, as even a shard without hash slots may
   * have keys.
   */
  async #findShards(): Promise<number[]> {
    const { dataDir, cluster } = this.#config;
    const disk = new RealDisk();
    const found = await listNonMetaShards(disk, dataDir);
    if (found.length === 0) return [];
    await throwIfDetachInterrupted(disk, dataDir);
    if (cluster !== undefined) return found;
    await checkMetaShardExists(disk, dataDir);
    return shardNumbers(Math.max(...found) + 1);
  }
}

/**
 * Drains and then closes the processes. Processes that are not ready have no clients and are
 * killed.
 */
async function stopGracefully(children: readonly ShardChildProcess[]): Promise<void> {
  for (const child of children) {
    if (child.isReady) child.order("drain");
    else child.kill();
  }
  await Promise.allSettled(children.map((child) => child.waitForMessage("drained")));
  for (const child of children) if (child.isReady) child.order("close");
  await Promise.all(children.map(({ ended }) => ended));
}
