/**
 * On a node that follows: how a listener reaches the node that leads, which answers what this one
 * may not. Without it the server answers everything.
 */
import type { Duplex } from "node:stream";
import type { RefreshedPart } from "../engine/engine.ts";
import type { RelayedConnection } from "./open-port.ts";

/** The ends of a client's connection. */
export type ConnectionEnds = Pick<
  RelayedConnection,
  "remoteAddress" | "remotePort" | "localAddress" | "localPort" | "clientState"
>;

/** In a process of a shard other than the meta shard: the way to the one that answers the rest. */
export interface MetaRoute {
  /** As that of LeaderRoute. */
  connect(ends: ConnectionEnds): Promise<Duplex>;
}

export interface LeaderRoute {
  /**
   * Continues a client's connection at the same port of the node that leads. Waits some seconds
   * for one; rejects with UNAVAILABLE.
   */
  connect(ends: ConnectionEnds): Promise<RelayedConnection>;
  /** "host:port" at which clients reach that port themselves, as far as it is known. */
  readonly address: string | undefined;
  /** Whether this node has something that can be read. */
  readonly hasRows: boolean;
  /** Whether that is only a part of the data, which has several shards. */
  readonly isPartial: boolean;
  /** As refresh(), for all shards and before an old read. False: the leader must answer it. */
  showAll(): Promise<boolean>;
  /**
   * Resolves when this node has what the leader has now, or after a short time without. False: the
   * leader is there, and has more.
   */
  catchUp(): Promise<boolean>;
  /** Shows the newest state that this node has; called before it is read: see Engine.refresh(). */
  refresh(what?: RefreshedPart): void;
}
