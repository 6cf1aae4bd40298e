/** Finds another node that has the shard's data, and copies that data to a joining node. */
import { CronosError } from "../base/errors.ts";
import type { ClusterMembers } from "./members.ts";
import type { ReplicaDataManager } from "./replica-data-manager.ts";

/**
 * The number of heartbeat intervals for which a joining node waits for a node to copy from before
 * it fails.
 */
const SOURCE_WAIT_TICKS = 25;

export interface JoiningNode {
  readonly members: ClusterMembers;
  /** Resolves after one heartbeat interval, or when this node is closed. */
  tick(): Promise<void>;
  isClosed(): boolean;
}

/**
 * Copies the shard's data from other nodes. Throws UNAVAILABLE if none of them has usable data, and
 * CLOSED if this node closes during the copy.
 */
export async function copyRowsFromPeers(
  rows: ReplicaDataManager,
  node: JoiningNode,
): Promise<void> {
  const { members } = node;
  const source = (): string | undefined => members.live.find(({ isJoining }) => !isJoining)?.node;
  for (let waits = 0; source() === undefined && waits < SOURCE_WAIT_TICKS; waits++) {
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
