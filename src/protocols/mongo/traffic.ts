/** What clients have asked of the listener since it began, for serverStatus and so mongostat. */
import type { BsonDocument } from "../../bson/types.ts";

export class Traffic {
  /** Of writes each statement counts, as in MongoDB. */
  readonly operations = { insert: 0, query: 0, update: 0, delete: 0, getmore: 0, command: 0 };
  readonly network = { bytesIn: 0, bytesOut: 0, numRequests: 0 };

  /** Writes count their statements themselves, when they have read them. */
  countCommand(name: string): void {
    const { operations } = this;
    this.network.numRequests++;
    if (name === "find") operations.query++;
    else if (name === "getMore") operations.getmore++;
    else if (name !== "insert" && name !== "update" && name !== "delete") operations.command++;
  }
}

/** What serverStatus adds up over the processes of a server. */
export type ProcessStatus = Pick<Traffic, "operations" | "network"> & {
  readonly open: Readonly<Record<"connections" | "available" | "cursors" | "memoryBytes", number>>;
};

export function countsDocument(counts: Readonly<Record<string, number>>): BsonDocument {
  return new Map(Object.entries(counts).map(([name, count]) => [name, BigInt(count)]));
}
