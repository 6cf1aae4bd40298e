/**
 * Finds cycles in an import graph. It reports the shortest cycle through each file that is not in a
 * reported cycle yet, because listing all cycles could take thousands of lines.
 */

/**
 * Returns the cycles, such as ["a", "b", "a"]. `edges` maps each file to the files that it imports.
 */
export function importCycles(edges: ReadonlyMap<string, readonly string[]>): string[][] {
  const cycles: string[][] = [];
  const reported = new Set<string>();
  for (const file of [...edges.keys()].sort()) {
    if (reported.has(file)) continue;
    const cycle = shortestCycle(edges, file);
    if (cycle === undefined) continue;
    cycles.push(cycle);
    for (const member of cycle) reported.add(member);
  }
  return cycles;
}

/** Finds the shortest cycle through `start` by breadth-first search. */
function shortestCycle(
  edges: ReadonlyMap<string, readonly string[]>,
  start: string,
): string[] | undefined {
  const cameFrom = new Map<string, string>();
  const queue = [start];
  for (const file of queue) {
    for (const next of edges.get(file) ?? []) {
      if (next === start) return [...pathTo(cameFrom, start, file), start];
      if (cameFrom.has(next)) continue;
      cameFrom.set(next, file);
      queue.push(next);
    }
  }
  return undefined;
}

function pathTo(cameFrom: ReadonlyMap<string, string>, start: string, end: string): string[] {
  const path = [end];
  for (let at: string | undefined = end; at !== undefined && at !== start;) {
    at = cameFrom.get(at);
    if (at !== undefined) path.unshift(at);
  }
  return path;
}
