/**
 * How much room the NATS servers have for a shard's log, for log-room.ts. Three limits can be read:
 *
 *   max_bytes of the stream          always
 *   storage of the account           if the NATS user may ask for it
 *   max_file_store of each server    from the ports of --cluster-monitor
 *
 * The last two are shared with the other shards and with foreign streams, and the servers report
 * what all of them use. A limit that cannot be read shows only as a refusal, to whichever shard
 * writes next. That shard reports it to the others on `cronosdb.nodes.full`.
 */
import { jetstreamManager } from "@nats-io/jetstream";
import type { NatsConnection } from "@nats-io/transport-node";
import { REQUEST_MS } from "../log/jetstream/shard-stream.ts";
import { streamNameOf } from "../log/jetstream/stream-config.ts";
import { readFreeBytes } from "./broker-monitor.ts";
import { shardsOf } from "./broker-report.ts";
import type { BrokerPlace } from "./broker-report.ts";
import { isDenied } from "./check-permissions.ts";
import { NatsPeers } from "./nats-peers.ts";

export interface BrokerSpace {
  /** How much the log can grow until the nearest known limit; Infinity if none is known. */
  freeBytes(): Promise<number>;
  /** The size of the logs of all other shards. */
  otherLogsBytes(): Promise<number>;
  /** Tells the processes of all shards the size of all logs at which a message was refused. */
  reportFull(logsBytes: number): void;
  onFull(listener: (logsBytes: number) => void): void;
}

export class NatsBrokerSpace implements BrokerSpace {
  readonly #connection: NatsConnection;
  readonly #place: BrokerPlace;
  readonly #timeoutMs: number;
  readonly #everyShard: NatsPeers;
  /** The servers log each denied request, so there is only one. */
  #isAccountDenied = false;

  constructor(connection: NatsConnection, place: BrokerPlace & { readonly node: string }) {
    this.#connection = connection;
    this.#place = place;
    this.#timeoutMs = place.timeoutMs ?? REQUEST_MS;
    this.#everyShard = new NatsPeers(connection, { ...place, shard: "full" });
  }

  async freeBytes(): Promise<number> {
    const { shard, monitors = [] } = this.#place;
    const { config, state } = await this.#streamOf(shard);
    const shared = await Promise.all([
      this.#freeInAccount(config.num_replicas),
      ...monitors.map((url) => readFreeBytes(url, this.#timeoutMs)),
    ]);
    return Math.min(config.max_bytes > 0 ? config.max_bytes - state.bytes : Infinity, ...shared);
  }

  async otherLogsBytes(): Promise<number> {
    const others = shardsOf(this.#place).filter((shard) => shard !== this.#place.shard);
    // A stream without a leader must not keep this one from being trimmed.
    const streams = await Promise.allSettled(others.map((shard) => this.#streamOf(shard)));
    return streams.reduce((sum, each) => {
      return sum + (each.status === "fulfilled" ? each.value.state.bytes : 0);
    }, 0);
  }

  reportFull(logsBytes: number): void {
    this.#everyShard.tell(Buffer.from(String(logsBytes)));
  }

  onFull(listener: (logsBytes: number) => void): void {
    this.#everyShard.onNews((news) => {
      const logsBytes = Number(news.toString());
      if (Number.isSafeInteger(logsBytes)) listener(logsBytes);
    });
  }

  async #freeInAccount(replicas: number): Promise<number> {
    if (this.#isAccountDenied) return Infinity;
    try {
      const account = await (await this.#manager()).getAccountInfo();
      const tier = replicas === 1 ? account.tiers?.R1 : account.tiers?.R3;
      const { limits, storage } = tier ?? account;
      // Each copy of a message counts.
      return limits.max_storage > 0 ? (limits.max_storage - storage) / replicas : Infinity;
    } catch (error) {
      this.#isAccountDenied = isDenied(error);
      return Infinity;
    }
  }

  async #streamOf(shard: string) {
    return (await this.#manager()).streams.info(streamNameOf(shard, this.#place));
  }

  #manager() {
    return jetstreamManager(this.#connection, { timeout: this.#timeoutMs, checkAPI: false });
  }
}
