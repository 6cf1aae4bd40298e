/** A node that joins: finds another node that has the rows, and copies them. */
import { CronosError } from "../base/errors.ts";
import type { Members } from "./members.ts";
import type { NodeRows } from "./node-rows.ts";

/** How long a node that joins waits for others before that is an error. */
const HEAR_TICKS = 25;

export interface JoiningNode {
  readonly members: Members;
  /** Resolves after the time in which each node sends its news, or when this one is closed. */
  tick(): Promise<void>;
  isClosed(): boolean;
}

/** Throws UNAVAILABLE, CLOSED. */
export async function copyFromOthers(rows: NodeRows, node: JoiningNode): Promise<void> {
  const { members } = node;
  const source = (): string | undefined => members.live.find(({ isJoining }) => !isJoining)?.node;
  for (let waits = 0; source() === undefined && waits < HEAR_TICKS; waits++) {
    await node.tick();
    if (node.isClosed()) return;
  }
  await rows.copy({
    newestIndex: () => members.newestIndex,
    next: () => {
      if (node.isClosed()) throw new CronosError("CLOSED", "Node is closing");
      const other = source();
      if (other === undefined) throw new CronosError("UNAVAILABLE", "No other node has the rows");
      return other;
    },
  });
}
