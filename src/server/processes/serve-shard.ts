/** Links an open database to the other shards, and gives it its port for Redis Cluster. */
import { RelayLink } from "../../protocols/mongo/relay-link.ts";
import { Shards } from "../../sharding/shards.ts";
import type { ShardEngine, ShardsOptions } from "../../sharding/shards.ts";
import type { OldReads } from "../../protocols/resp/command.ts";
import { commandTable } from "../../protocols/resp/commands.ts";
import { listenResp } from "../../protocols/resp/listen.ts";
import type { RespListenOptions } from "../../protocols/resp/listen.ts";
import { Routing } from "../../protocols/resp/routing/routing.ts";
import type { ListenAddress } from "../config/listen-address.ts";
import { listenError } from "../listen-error.ts";
import { FrontReports } from "./front-reports.ts";

export interface ShardServing {
  readonly links: ShardsOptions;
  /** Of all its listeners for RESP. */
  readonly resp: Omit<RespListenOptions, "table" | "host" | "port">;
  /** Absent: it has no port of its own. */
  readonly address: ListenAddress | undefined;
  /** In a cluster: where clients on other machines reach that. */
  readonly host?: string | undefined;
}

export interface ServedShard {
  readonly shards: Shards;
  readonly routing: Routing;
  /** On a node of a cluster. */
  readonly oldReads?: OldReads | undefined;
  readonly reports: FrontReports;
  readonly relayLink: RelayLink;
  readonly port: number | undefined;
  /** Why not all shards take writes, if so. */
  notReady(): string | undefined;
  /** Answers the clients of its port, and ends them. */
  drain(): Promise<void>;
}

export async function serveShard(engine: ShardEngine, serving: ShardServing): Promise<ServedShard> {
  const { address, host } = serving;
  const shards = new Shards(engine, serving.links);
  const resp = { ...serving.resp, table: commandTable };
  const routing = new Routing(shards, resp);
  const reports = new FrontReports(shards.links, resp.clock);
  const relayLink = new RelayLink(shards.links);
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
