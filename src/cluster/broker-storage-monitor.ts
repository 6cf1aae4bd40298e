/**
 * Determines how much space the NATS servers have left for a shard's log, for log-space-guard.ts.
 * Three limits can be read:
 *
 *   max_bytes of the stream          always
 *   storage of the account           if the NATS user may request it
 *   max_file_store of each server    from the ports of --cluster-monitor, or by probe-storage.ts
 *
 * The last two limits are shared with other shards and unrelated streams, and the servers report
 * the combined usage. A limit that cannot be read is noticed only when some shard's write is
 * rejected. That shard notifies the others on `cronosdb.nodes.full`.
 */
import { jetstreamManager } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/transport-node";
import { isNatsPermissionError } from "../log/jetstream/ensure-stream.ts";
import { NATS_REQUEST_TIMEOUT_MS } from "../log/jetstream/shard-stream.ts";
import { streamNameOf, logSubjectOf } from "../log/jetstream/stream-config.ts";
import type { Clock } from "../ports/clock.ts";
import { RealClock } from "../ports/real-clock.ts";
import { LOG_RETAINED_BYTES_MAX } from "../shard/flusher.ts";
import { fetchNatsFreeStorageBytes } from "./broker-monitor.ts";
import { shardLogNames } from "./broker-report.ts";
import type { BrokerConnectionOptions } from "./broker-report.ts";
import { NatsPeerMessaging } from "./nats-peer-messaging.ts";
import { probeBrokerFreeBytes } from "./probe-storage.ts";

/**
 * The interval between probes for free space (probe-storage.ts). It is long because a server that
 * is low on space logs a warning for each probe.
 */
const PROBE_MS = 600_000;

const unknownLimit =
  "The max_file_store of the NATS servers cannot be read. If they reach it, the database stops " +
  "until it is raised. Name the monitoring port of each server in --cluster-monitor";

interface ProbeResult {
  /** The maximum combined size of the logs of all shards. */
  readonly limitBytes: number;
  /** The probe is repeated at the monotonic time `untilMs`, or when the logs reach `untilBytes`. */
  readonly untilMs: number;
  readonly untilBytes: number;
}

export interface BrokerStorageMonitor {
  /** How much the log can grow until the nearest known limit; Infinity if none is known. */
  freeBytes(): Promise<number>;
  /** The size of the logs of all other shards. */
  otherLogsBytes(): Promise<number>;
  /**
   * Notifies all shards that NATS rejected a message for lack of storage when their logs had a
   * combined size of `logsBytes`.
   */
  reportFull(logsBytes: number): void;
  onFull(listener: (logsBytes: number) => void): void;
}

export class NatsStorageMonitor implements BrokerStorageMonitor {
  readonly #connection: NatsConnection;
  readonly #options: BrokerConnectionOptions;
  readonly #timeoutMs: number;
  readonly #allShardPeers: NatsPeerMessaging;
  /**
   * Whether access to the account's limits was denied. The request is not repeated, because the
   * servers log each denial.
   */
  #isAccountDenied = false;
  readonly #clock: Clock = new RealClock();
  readonly #warn: ((message: string) => void) | undefined;
  #probed: ProbeResult = { limitBytes: Infinity, untilMs: -Infinity, untilBytes: 0 };

  constructor(
    connection: NatsConnection,
    brokerOptions: BrokerConnectionOptions & { readonly node: string },
    warn?: (message: string) => void,
  ) {
    this.#warn = warn;
    this.#connection = connection;
    this.#options = brokerOptions;
    this.#timeoutMs = brokerOptions.timeoutMs ?? NATS_REQUEST_TIMEOUT_MS;
    this.#allShardPeers = new NatsPeerMessaging(connection, { ...brokerOptions, shard: "full" });
  }

  async freeBytes(): Promise<number> {
    const { shard, monitors = [] } = this.#options;
    const { config, state } = await this.#streamOf(shard);
    const [inAccount, ...monitored] = await Promise.all([
      this.#freeInAccount(config.num_replicas),
      ...monitors.map((url) => fetchNatsFreeStorageBytes(url, this.#timeoutMs)),
    ]);
    const known = Math.min(inAccount, ...monitored);
    // Skip probing for free space if the stream has max_bytes, because the NATS servers reserve
    // that space. Also skip it with a single NATS server, which unlike a cluster recovers from
    // running out of storage.
    if (config.max_bytes > 0) return Math.min(known, config.max_bytes - state.bytes);
    if (config.num_replicas === 1 || monitored.some(Number.isFinite)) return known;
    return Math.min(known, await this.#freeOnServers(inAccount < Infinity));
  }

  otherLogsBytes(): Promise<number> {
    return this.#logsBytes(
      shardLogNames(this.#options).filter((shard) => shard !== this.#options.shard),
    );
  }

  reportFull(logsBytes: number): void {
    this.#allShardPeers.broadcast(Buffer.from(String(logsBytes)));
  }

  onFull(listener: (logsBytes: number) => void): void {
    this.#allShardPeers.onBroadcast((payload) => {
      const logsBytes = Number(payload.toString());
      if (Number.isSafeInteger(logsBytes)) listener(logsBytes);
    });
  }

  async #logsBytes(shards: readonly string[]): Promise<number> {
    const names = shards.flatMap((shard) => [shard, `${shard}-parts`]);
    // Count a stream that cannot be read as empty. Otherwise an outage of another shard's stream
    // would fail this measurement, and so prevent trimming this shard's log.
    const streams = await Promise.allSettled(names.map((name) => this.#streamOf(name)));
    return streams.reduce((sum, each) => {
      return sum + (each.status === "fulfilled" ? each.value.state.bytes : 0);
    }, 0);
  }

  /**
   * Estimates the free bytes on the NATS servers as the limit that the last probe found, minus the
   * current size of the logs. A probe alone would be outdated, because the servers exchange their
   * usage only every 10 s.
   */
  async #freeOnServers(hasAccountLimit: boolean): Promise<number> {
    const logsBytes = await this.#logsBytes(shardLogNames(this.#options));
    const { untilMs, untilBytes } = this.#probed;
    if (this.#clock.monotonic() >= untilMs || logsBytes >= untilBytes) {
      // If the probe fails, for example during an election, keep the old result and retry on the
      // next call.
      this.#probed = await this.#probe(logsBytes, hasAccountLimit).catch(() => this.#probed);
    }
    return this.#probed.limitBytes - logsBytes;
  }

  async #probe(logsBytes: number, hasAccountLimit: boolean): Promise<ProbeResult> {
    const brokerOptions = this.#options;
    const { streams } = await this.#manager();
    const probeLogName = `${brokerOptions.shard}-room`;
    const probe = {
      streams,
      name: streamNameOf(probeLogName, brokerOptions),
      subject: logSubjectOf(probeLogName, brokerOptions),
    };
    const enoughBytes =
      2 * Math.max(LOG_RETAINED_BYTES_MAX * shardLogNames(brokerOptions).length, logsBytes);
    const freeBytes = await probeBrokerFreeBytes(probe, enoughBytes);
    if (freeBytes === undefined) {
      if (!hasAccountLimit) this.#warn?.(unknownLimit);
      return { limitBytes: Infinity, untilMs: Infinity, untilBytes: Infinity };
    }
    const untilMs = this.#clock.monotonic() + PROBE_MS;
    return { limitBytes: logsBytes + freeBytes, untilMs, untilBytes: logsBytes + enoughBytes / 2 };
  }

  async #freeInAccount(replicas: number): Promise<number> {
    if (this.#isAccountDenied) return Infinity;
    try {
      const account = await (await this.#manager()).getAccountInfo();
      const tier = replicas === 1 ? account.tiers?.R1 : account.tiers?.R3;
      const { limits, storage } = tier ?? account;
      // Divide by the number of replicas, because the account's limit counts each copy of a
      // message.
      return limits.max_storage > 0 ? (limits.max_storage - storage) / replicas : Infinity;
    } catch (error) {
      this.#isAccountDenied = isNatsPermissionError(error);
      return Infinity;
    }
  }

  async #streamOf(shard: string) {
    return (await this.#manager()).streams.info(streamNameOf(shard, this.#options));
  }

  #manager() {
    return jetstreamManager(this.#connection, { timeout: this.#timeoutMs, checkAPI: false });
  }
}
