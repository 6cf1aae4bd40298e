/** The nodes of a cluster as one of them sees them: itself, and what the others told lately. */
import type { NodeView } from "./cluster-view.ts";
import type { Members } from "./members.ts";

/** Ordered by name. `leader` holds the lease, as far as is known. */
export function nodeViews(
  own: NodeView,
  members: Pick<Members, "all" | "newestIndex">,
  leader: string | undefined,
): readonly NodeView[] {
  const newest = Math.max(own.role === "diverged" ? 0 : own.index, members.newestIndex);
  const others = members.all.map((other): NodeView => {
    const { node: name, isLive, leads, role = "following", isFull = false } = other;
    // What is gone falls behind by the time.
    const lagMs = (other.lagMs ?? 0) + (isLive ? 0 : other.silentMs);
    const { addresses = {} } = other;
    // What the leader told is older than what others have of it.
    const index = leads === true && isLive && name === leader ? newest : other.index;
    // The last news of a leader may be from before another one took over.
    const shown = role === "leading" && name !== leader ? "paused" : role;
    const recordsBehind = Math.max(0, newest - index);
    const about = { index, recordsBehind, lagMs, addresses, isFull };
    return { name, role: isLive ? shown : "gone", ...about };
  });
  return [own, ...others].sort((a, b) => (a.name < b.name ? -1 : 1));
}
