/**
 * Lets the other processes of a cluster node read this process's replica, as leader or follower.
 */
import { NodeStaleReadRouter } from "../../sharding/copies/node-stale-read-router.ts";
import type { Engine } from "../../engine/engine.ts";
import { RealNetwork } from "../../ports/real-network.ts";
import { ClientRegistry } from "../../protocols/clients.ts";
import type { StaleReadHandler } from "../../protocols/resp/command.ts";
import { commandTable } from "../../protocols/resp/commands.ts";
import { ReplicaReadHandler } from "../../protocols/resp/routing/stale-reads.ts";
import type { ServerConfig } from "../config/server-config.ts";
import { respServerOptions } from "../listeners.ts";
import type { ServerDependencies } from "../server.ts";
import type { ShardProcessInfo } from "./messages.ts";

export interface StaleReadServer {
  readonly staleReads: StaleReadHandler;
  /** Prepares the node's replicas for a stale read. See NodeStaleReadRouter.refreshAll(). */
  show(): Promise<boolean>;
  /** Stops serving the replica. Call this before closing its database. */
  close(): void;
}

export type StaleReadServerFactory = (engine: Engine, clients?: ClientRegistry) => StaleReadServer;

export function createStaleReadServerFactory(
  { shard: own, linksDir }: ShardProcessInfo,
  config: ServerConfig,
  { clock, log }: ServerDependencies,
): StaleReadServerFactory {
  const onFault = (err: unknown): void => log.error({ err }, "A link failed");
  const addressOf = (shard: number): string => `${linksDir}/copy-${shard}`;
  let last: NodeStaleReadRouter | undefined;
  let started = Promise.resolve();
  return (engine, clients = new ClientRegistry(clock, engine.users)) => {
    const copies = new NodeStaleReadRouter(engine, {
      own,
      network: new RealNetwork(),
      addressOf,
      onFault,
    });
    const resp = respServerOptions({
      engine,
      clock,
      log,
      clients,
      config,
      configNow: () => config,
    });
    const refresh = (): void => void engine.refresh("keys");
    const staleReads = new ReplicaReadHandler(copies, { ...resp, table: commandTable }, refresh);
    // Close the previous listener before starting the next, because closing removes the socket
    // file.
    last?.close();
    last = copies;
    started = started.then(() => copies.start()).catch(onFault);
    const show = () => copies.refreshAll(config.cluster?.deadlines.timeoutMs);
    return { staleReads: staleReads, show, close: () => copies.close() };
  };
}
