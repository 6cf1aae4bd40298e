/** Counts the listener's operations and network traffic for serverStatus, which mongostat reads. */
import type { BsonDocument } from "../../bson/types.ts";

export class TrafficCounters {
  /** The operation counters. As in MongoDB, each statement of a write counts separately. */
  readonly operations = { insert: 0, query: 0, update: 0, delete: 0, getmore: 0, command: 0 };
  readonly network = { bytesIn: 0, bytesOut: 0, numRequests: 0 };

  /** Counts a command. Write commands count their statements themselves, after parsing them. */
  countCommand(name: string): void {
    const { operations } = this;
    this.network.numRequests++;
    if (name === "find") operations.query++;
    else if (name === "getMore") operations.getmore++;
    else if (name !== "insert" && name !== "update" && name !== "delete") operations.command++;
  }
}

/** The statistics of one process, which serverStatus sums over all processes. */
export type ProcessTrafficStatistics = Pick<TrafficCounters, "operations" | "network"> & {
  readonly open: Readonly<
    Record<"connections" | "available" | "cursors" | "transactions" | "memoryBytes", number>
  >;
};

export function countersToBsonDocument(counts: Readonly<Record<string, number>>): BsonDocument {
  return new Map(Object.entries(counts).map(([name, count]) => [name, BigInt(count)]));
}
