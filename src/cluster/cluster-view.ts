/** The status of a cluster as one node sees it, for operators and clients. */

/** The role of a node. A "diverged" node has records that the log has lost, and serves no data. */
export type NodeRole = "joining" | "diverged" | "following" | "taking over" | "leading" | "stopped";

/** Whether a node in this role has no usable copy of the data. */
export function roleHasNoServableData(role: NodeView["role"]): boolean {
  return role === "joining" || role === "diverged";
}

/** The "host:port" addresses at which clients reach a node, by protocol. */
export type ClientAddresses = Readonly<Partial<Record<"grpc" | "http" | "resp" | "mongo", string>>>;

export interface NodeView {
  readonly name: string;
  /**
   * The node's role. It is "gone" if no heartbeat has arrived for several seconds, and "paused" for
   * a leader that serves no requests because its lease has expired.
   */
  readonly role: NodeRole | "gone" | "paused";
  /** The index of the newest record that the node has. */
  readonly index: number;
  readonly recordsBehind: number;
  /** The time for which the node has been missing records, or 0 if it is up to date. */
  readonly lagMs: number;
  readonly addresses: ClientAddresses;
  /** Whether the node's disk is full. Such a node leads only if the disks of all nodes are full. */
  readonly isFull: boolean;
}

export interface ClusterView {
  /** The name of the node that reports this view. */
  readonly node: string;
  /** The name of the leader, or undefined if none is known. */
  readonly leader: string | undefined;
  /** The current epoch, which increases with each new leader. */
  readonly epoch: number;
  readonly leaseAgeMs: number;
  /**
   * The nodes whose rows differ from those of the other nodes. Older software versions omit this
   * field.
   */
  readonly differing?: readonly string[];
  /** All known nodes, sorted by name. */
  readonly nodes: readonly NodeView[];
}

export function leaderOf({ leader, nodes }: ClusterView): NodeView | undefined {
  return nodes.find(({ name }) => name === leader);
}
