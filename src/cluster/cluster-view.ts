/** What a node knows of its cluster, for people and for clients. */

/** "diverged": the node has records that the log has lost, so it serves nothing. */
export type Role = "joining" | "diverged" | "following" | "taking over" | "leading" | "stopped";

/** Whether a node in this role has no rows that it could serve. */
export function lacksRows(role: NodeView["role"]): boolean {
  return role === "joining" || role === "diverged";
}

/** "host:port" at which clients reach a node. */
export type ClientAddresses = Readonly<Partial<Record<"grpc" | "http" | "resp" | "mongo", string>>>;

export interface NodeView {
  readonly name: string;
  /**
   * "gone": nothing was heard of it for some seconds. "paused": it led, but its lease is over, so
   * it answers nothing now.
   */
  readonly role: Role | "gone" | "paused";
  /** The newest record that it has, and how many others have more. */
  readonly index: number;
  readonly recordsBehind: number;
  /** How long it has not had all records; 0: it has. */
  readonly lagMs: number;
  readonly addresses: ClientAddresses;
  /** Its disk is: it leads only if all are. */
  readonly isFull: boolean;
}

export interface ClusterView {
  /** The node that tells this. */
  readonly node: string;
  /** undefined: none is known. */
  readonly leader: string | undefined;
  /** Counts the leaders so far, and when the lease was last seen renewed. */
  readonly epoch: number;
  readonly leaseAgeMs: number;
  /** Nodes whose rows are not those of the others. Earlier releases do not say it. */
  readonly differing?: readonly string[];
  /** By name. */
  readonly nodes: readonly NodeView[];
}

export function leaderOf({ leader, nodes }: ClusterView): NodeView | undefined {
  return nodes.find(({ name }) => name === leader);
}
