/** Builds the status of all nodes from this node's state and the other nodes' heartbeats. */
import type { NodeView } from "./cluster-view.ts";
import type { ClusterMembers } from "./members.ts";

/** Returns the nodes sorted by name. `leader` is the known holder of the lease. */
export function buildNodeViews(
  own: NodeView,
  members: Pick<ClusterMembers, "all" | "newestIndex">,
  leader: string | undefined,
): readonly NodeView[] {
  const newest = Math.max(own.role === "diverged" ? 0 : own.index, members.newestIndex);
  const others = members.all.map((other): NodeView => {
    const { node: name, isLive, leads, role = "following", isFull = false } = other;
    // The lag of a node that is down grows with the time since its last heartbeat.
    const lagMs = (other.lagMs ?? 0) + (isLive ? 0 : other.silentMs);
    const { addresses = {} } = other;
    // Show the leader at the newest index. It has all records, even if its last heartbeat is older
    // than a follower's.
    const index = leads === true && isLive && name === leader ? newest : other.index;
    // Show a node as paused if its heartbeat says that it leads but it does not hold the lease.
    // That heartbeat may predate another node's takeover.
    const shown = role === "leading" && name !== leader ? "paused" : role;
    const recordsBehind = Math.max(0, newest - index);
    const about = { index, recordsBehind, lagMs, addresses, isFull };
    return { name, role: isLive ? shown : "gone", ...about };
  });
  return [own, ...others].sort((a, b) => (a.name < b.name ? -1 : 1));
}
