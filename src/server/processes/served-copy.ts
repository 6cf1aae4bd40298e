/** On a node of a cluster: lets its other processes read the shard of this one, in each role. */
import { NodeCopies } from "../../sharding/copies/node-copies.ts";
import type { Engine } from "../../engine/engine.ts";
import { RealNetwork } from "../../ports/real-network.ts";
import { Clients } from "../../protocols/clients.ts";
import type { OldReads } from "../../protocols/resp/command.ts";
import { commandTable } from "../../protocols/resp/commands.ts";
import { CopyReads } from "../../protocols/resp/routing/old-reads.ts";
import type { ServerConfig } from "../config/server-config.ts";
import { commandParts } from "../listeners.ts";
import type { ServerParts } from "../server.ts";
import type { ShardPlace } from "./messages.ts";

export interface ServedCopy {
  readonly oldReads: OldReads;
  /** See NodeCopies.show(). */
  show(): Promise<boolean>;
  /** Before its database is closed. */
  close(): void;
}

export type ServeCopy = (engine: Engine, clients?: Clients) => ServedCopy;

export function copyServer(
  { shard: own, linksDir }: ShardPlace,
  config: ServerConfig,
  { clock, log }: ServerParts,
): ServeCopy {
  const onFault = (err: unknown): void => log.error({ err }, "A link failed");
  const addressOf = (shard: number): string => `${linksDir}/copy-${shard}`;
  let last: NodeCopies | undefined;
  let started = Promise.resolve();
  return (engine, clients = new Clients(clock, engine.users)) => {
    const copies = new NodeCopies(engine, { own, network: new RealNetwork(), addressOf, onFault });
    const resp = commandParts({ engine, clock, log, clients, config, configNow: () => config });
    const refresh = (): void => engine.refresh("keys");
    const oldReads = new CopyReads(copies, { ...resp, table: commandTable }, refresh);
    // Who stops listening removes the socket, so that must be over before the next one begins.
    last?.close();
    last = copies;
    started = started.then(() => copies.start()).catch(onFault);
    const show = () => copies.show(config.cluster?.deadlines.timeoutMs);
    return { oldReads, show, close: () => copies.close() };
  };
}
