/**
 * `cronosdb serve` with several shards: starts a process for each, and again when one ends. It
 * holds no data. The RESP port is its own, so that it stays open meanwhile; each client is handed
 * to the next process.
 *
 *   start   the meta shard, which knows how many there are; then all others
 *   stop    all drain their clients; then all close their shards
 */
import { once } from "node:events";
import { createServer } from "node:net";
import type { AddressInfo, Server as NetServer, Socket } from "node:net";
import { CronosError } from "../../base/errors.ts";
import { META } from "../../cluster/slot-map.ts";
import { furtherShards, shardDirectory } from "../../engine/shards/directories.ts";
import type { Timer } from "../../ports/clock.ts";
import { RealDisk } from "../../ports/real-disk.ts";
import { privateDirectory, removeDirectory } from "../../ports/real-directories.ts";
import type { ListenAddress } from "../config/listen-address.ts";
import type { ServerConfig } from "../config/server-config.ts";
import { listenError } from "../listen-error.ts";
import type { ReadyLine, ServerParts } from "../server.ts";
import { Child } from "./child.ts";
import type { Ready, ShardCounts, ShardMessage } from "./messages.ts";
import { refuseUnfinishedCopy } from "../../engine/backup/unfinished-copy.ts";
import { findLogDirectory } from "../../log/segments/log-directory.ts";
import type { Certificate } from "../certificate.ts";
import type { SettingValues } from "../config/declaration.ts";
import { serverConfig } from "../config/server-config.ts";

/** Between starts of a process that fail; doubled each time. */
const RESTART_MS_MIN = 100;
const RESTART_MS_MAX = 30_000;
/** Clients that wait while no process is ready. */
const WAITING_MAX = 511;

/** Pings without an answer after which a process gets no clients, is reported, and is ended. */
const PING_MS = 1_000;
const [SLOW_PINGS, REPORTED_PINGS, FATAL_PINGS] = [2, 5, 30];

export interface SupervisorParts extends Pick<ServerParts, "clock" | "log"> {
  readonly values: SettingValues;
  readonly certificate: Certificate | undefined;
}

export class Supervisor {
  readonly #config: ServerConfig;
  readonly #parts: SupervisorParts;
  readonly #linksDir = privateDirectory();
  /** By shard. */
  readonly #children = new Map<number, Child>();
  readonly #addresses = new Map<number, Ready>();
  readonly #restarts = new Map<number, Timer>();
  readonly #waiting: Socket[] = [];
  #listener: NetServer | undefined;
  #resp: ListenAddress | undefined;
  #counts: ShardCounts | undefined;
  /** Those in force. */
  #values: SettingValues;
  #highest = META;
  #turn = 0;
  #state: "starting" | "ready" | "stopping" = "starting";
  #retired: Promise<void> | undefined;

  constructor(config: ServerConfig, parts: SupervisorParts) {
    this.#config = config;
    this.#parts = parts;
    this.#values = parts.values;
    process.once("exit", () => {
      for (const child of this.#children.values()) child.kill();
      removeDirectory(this.#linksDir);
    });
  }

  /** Rejects with the reason of the first process that fails; none runs then. */
  async start(): Promise<ReadyLine> {
    try {
      await this.#findShards();
      await this.#listen();
      const meta = this.#fork(META);
      const { count, wanted, stored, isEmpty } = await meta.says("opened");
      this.#counts = { count, wanted };
      for (let shard = META + 1; shard < stored; shard++) await this.#checkThere(shard);
      for (let shard = META + 1; shard < count; shard++) this.#fork(shard);
      const children = [...this.#children.values()];
      const failed = Promise.race(children.map(({ ended }) => ended));
      const ready = Promise.all(children.map((child) => child.says("ready")));
      // A new database has its slots spread before anybody looks.
      const all = ready
        .then(() => (isEmpty ? meta.says("spread") : undefined))
        .then(() => undefined);
      const failure = await Promise.race([all, failed]);
      if (failure !== undefined) throw failure;
      this.#state = "ready";
      if (meta.heard("spread") !== undefined) this.#retireSoon();
      this.#handOut();
      this.#watch();
      return meta.heard("ready")?.line as ReadyLine;
    } catch (error) {
      await this.#stopAll([...this.#children.values()], "now");
      throw error;
    }
  }

  reload(): void {
    this.#children.get(META)?.order("reload");
  }

  /** Rejects if a process has not closed its shard in order. */
  async stop(): Promise<void> {
    const children = [...this.#children.values()];
    const running = children.filter(({ isReady }) => isReady);
    await this.#stopAll(children, "in order");
    if (this.#children.get(META)?.heard("spread") !== undefined) this.#retireSoon();
    await this.#retired;
    const failed = running.find(({ hasClosed }) => !hasClosed);
    if (failed !== undefined) throw await failed.ended;
  }

  async #stopAll(children: readonly Child[], how: "now" | "in order"): Promise<void> {
    this.#state = "stopping";
    this.#listener?.close();
    for (const socket of this.#waiting.splice(0)) socket.destroy();
    for (const timer of this.#restarts.values()) timer.cancel();
    if (how === "now") for (const child of children) child.kill();
    await stopInOrder(children);
  }

  async #listen(): Promise<void> {
    const { resp } = this.#config;
    if (resp === undefined) return;
    const listener = createServer({ pauseOnConnect: true }, (socket) => {
      socket.on("error", () => {});
      if (this.#waiting.push(socket) > WAITING_MAX) this.#waiting.shift()?.destroy();
      this.#handOut();
    });
    this.#listener = listener.listen({ ...resp, backlog: 511 });
    await once(listener, "listening").catch((error: unknown) => {
      throw listenError("resp", resp, error);
    });
    const { address: host, port } = listener.address() as AddressInfo;
    this.#resp = { host, port };
  }

  /** Pings are counted, not time: the whole machine may have stood still. */
  #watch(): void {
    const { clock, log } = this.#parts;
    for (const [shard, child] of this.#children) {
      if (!child.isReady) continue;
      const silent = `The process of shard ${shard} has not answered for ${child.unanswered} s`;
      if (child.unanswered === REPORTED_PINGS) log.warn({ shard }, silent);
      if (child.unanswered === FATAL_PINGS) {
        log.error({ shard }, `${silent}, and is ended`);
        child.kill();
      }
      child.ping();
    }
    clock.after(PING_MS, () => this.#watch());
  }

  #handOut(): void {
    if (this.#state !== "ready") return;
    const ready = [...this.#children].filter(([shard, { isReady, unanswered }]) => {
      return isReady && unanswered < SLOW_PINGS && shard < (this.#counts?.wanted ?? 0);
    });
    if (ready.length === 0) return;
    for (const socket of this.#waiting.splice(0)) {
      ready[this.#turn++ % ready.length]?.[1].order("client", socket);
    }
  }

  #fork(shard: number, restartMs = RESTART_MS_MIN): Child {
    const known = { counts: this.#counts, resp: this.#resp, before: this.#addresses.get(shard) };
    const place = { shard, linksDir: this.#linksDir, highest: this.#highest, ...known };
    const start = { place, values: this.#values, tls: this.#parts.certificate?.checked };
    const child = new Child(start, (message) => this.#hear(shard, message));
    this.#children.set(shard, child);
    void child.ended.then(({ message }) => {
      if (this.#state !== "ready" || this.#children.get(shard) !== child) return;
      const hasRun = child.heard("ready") !== undefined;
      const afterMs = hasRun ? RESTART_MS_MIN : Math.min(2 * restartMs, RESTART_MS_MAX);
      this.#parts.log.error({ shard, afterMs }, `${message}. It is started again`);
      const alive = this.#parts.clock.keepAlive();
      const timer = this.#parts.clock.after(afterMs, () => {
        alive.cancel();
        this.#fork(shard, afterMs);
      });
      this.#restarts.set(shard, timer);
    });
    return child;
  }

  #hear(shard: number, message: ShardMessage): void {
    if (message.kind === "ready") {
      this.#addresses.set(shard, message);
      const about = { shard, process: this.#children.get(shard)?.pid, port: message.shardPort };
      this.#parts.log.info(about, "A shard is ready");
      this.#handOut();
    } else if (message.kind === "spread" && this.#state === "ready") this.#retireSoon();
    else if (message.kind === "pong" && this.#waiting.length > 0) this.#handOut();
    else if (message.kind === "reloaded" && shard === META) this.#reloaded(message.values);
  }

  #reloaded(values: SettingValues): void {
    this.#values = values;
    for (const [shard, child] of this.#children) if (shard !== META) child.order(values);
    try {
      const { tls } = serverConfig(values);
      if (tls !== undefined) this.#parts.certificate?.reload(tls);
    } catch (err) {
      this.#parts.log.warn({ err }, "Processes that start again get the old certificate");
    }
  }

  #retireSoon(): void {
    this.#retired ??= this.#retire().catch((err: unknown) => {
      this.#parts.log.error({ err }, "The directory of a drained shard could not be removed");
    });
  }

  /** Ends the shards that have been drained. */
  async #retire(): Promise<void> {
    const { dataDir } = this.#config;
    const { count, wanted } = this.#counts as ShardCounts;
    const drained = [...this.#children].filter(([shard]) => shard >= wanted);
    for (const [shard] of drained) {
      this.#children.delete(shard);
      this.#restarts.get(shard)?.cancel();
    }
    await stopInOrder(drained.map(([, child]) => child));
    for (const [shard] of drained.toReversed()) removeDirectory(shardDirectory(dataDir, shard));
    const isLast = wanted === 1 && count > 1;
    if (isLast && (await new RealDisk().list(`${dataDir}/shards`)).length === 0) {
      removeDirectory(`${dataDir}/shards`);
    }
  }

  /** All that have a directory are started: one that the map does not know may have keys. */
  async #findShards(): Promise<void> {
    const [{ dataDir }, disk] = [this.#config, new RealDisk()];
    this.#highest = (await furtherShards(disk, dataDir)).at(-1) ?? META;
    if (this.#highest === META || (await findLogDirectory(disk, dataDir)) !== undefined) return;
    await refuseUnfinishedCopy(disk, dataDir);
    const text = `Database in ${dataDir} has further shards, but the log of shard 0 is missing`;
    throw new CronosError("CORRUPTION", `${text}: bring it back, or restore a backup`);
  }

  async #checkThere(shard: number): Promise<void> {
    const path = shardDirectory(this.#config.dataDir, shard);
    if (await new RealDisk().exists(path)) return;
    const text = `Database has keys in ${path}, which is missing`;
    throw new CronosError("CORRUPTION", `${text}: bring it back, or restore a backup`);
  }
}

/** Those that are not ready have served nobody. */
async function stopInOrder(children: readonly Child[]): Promise<void> {
  for (const child of children) {
    if (child.isReady) child.order("drain");
    else child.kill();
  }
  await Promise.allSettled(children.map((child) => child.says("drained")));
  for (const child of children) if (child.isReady) child.order("close");
  await Promise.all(children.map(({ ended }) => ended));
}
