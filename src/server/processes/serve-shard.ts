/** Links an open database to the other shards, and opens its port for Redis Cluster clients. */
import { CommandRelayChannel } from "../../protocols/mongo/command-relay-channel.ts";
import { ShardingRuntime } from "../../sharding/sharding-runtime.ts";
import type { ShardEngine, ShardingRuntimeOptions } from "../../sharding/sharding-runtime.ts";
import type { StaleReadHandler } from "../../protocols/resp/command.ts";
import { commandTable } from "../../protocols/resp/commands.ts";
import { listenResp } from "../../protocols/resp/listen.ts";
import type { RespListenOptions } from "../../protocols/resp/listen.ts";
import { RespShardRoutingService } from "../../protocols/resp/routing/routing.ts";
import type { ListenAddress } from "../config/listen-address.ts";
import { listenError } from "../listen-error.ts";
import { GatewayMetricsReporter } from "./gateway-metrics-reporter.ts";

export interface ServeShardOptions {
  readonly links: ShardingRuntimeOptions;
  /** The options that all RESP listeners of this shard share. */
  readonly resp: Omit<RespListenOptions, "table" | "host" | "port">;
  /** The address of the shard's Redis Cluster port, or undefined if it has none. */
  readonly address: ListenAddress | undefined;
  /** The host that a cluster node advertises for the shard's port. */
  readonly host?: string | undefined;
}

export interface RunningShardServices {
  readonly shards: ShardingRuntime;
  readonly routing: RespShardRoutingService;
  /** The service for stale reads. It is set only on a cluster node. */
  readonly staleReads?: StaleReadHandler | undefined;
  readonly reports: GatewayMetricsReporter;
  readonly relayLink: CommandRelayChannel;
  readonly port: number | undefined;
  /** Returns the reason if any shard cannot accept writes. */
  notReady(): string | undefined;
  /** Finishes the requests on the shard's port, and disconnects its clients. */
  drain(): Promise<void>;
}

export async function serveShard(
  engine: ShardEngine,
  serving: ServeShardOptions,
): Promise<RunningShardServices> {
  const { address, host } = serving;
  const shards = new ShardingRuntime(engine, serving.links);
  const resp = { ...serving.resp, table: commandTable };
  const routing = new RespShardRoutingService(shards, resp);
  const reports = new GatewayMetricsReporter(shards.links, resp.clock);
  reports.memory = resp.memoryBudget;
  const relayLink = new CommandRelayChannel(shards);
  shards.onLeaving = (shard) => relayLink.finish(shard);
  await shards.start();
  const listener =
    address &&
    (await listenResp({ ...resp, ...address, routing, redirects: true }).catch((error: unknown) => {
      throw listenError("shard", address, error);
    }));
  if (listener !== undefined) await routing.shared.listensAt({ host, port: listener.port });
  return {
    shards,
    routing,
    reports,
    relayLink,
    port: listener?.port,
    notReady: () => shards.health.problem,
    drain: async () => {
      routing.close();
      await listener?.close();
    },
  };
}
