/**
 * Checks that a history of list-append transactions is serializable, following Elle (Kingsbury and
 * Alvaro, "Elle: Inferring Isolation Anomalies from Experimental Observations", 2020).
 *
 * Every value is appended once, so reading a list reveals the order of the writes. This yields the
 * following dependency edges:
 *
 *   ww  the writer of a value    → the writer of the next value
 *   wr  the writer of a value    → a reader of the list that ends with it
 *   rw  a reader of a list       → the writer of the next value, or of any value no read saw
 *   rt  a finished transaction   → a transaction that began later, if the history has times
 *
 * A cycle among committed transactions is an anomaly. So is a read of an uncommitted value, or two
 * reads of a list of which neither is a prefix of the other.
 */
import { must } from "../../src/base/assert.ts";

/** One operation of a transaction. */
export type TransactionStep =
  | { readonly kind: "append"; readonly key: string; readonly value: string }
  | { readonly kind: "read"; readonly key: string; readonly list: readonly string[] };

export interface CommittedTransaction {
  readonly name: string;
  readonly steps: readonly TransactionStep[];
  /** The logical start and end times. If they are omitted, real-time order is not checked. */
  readonly began?: number;
  readonly ended?: number;
}

/** Describes the first anomaly found, or returns undefined if the history is serializable. */
export function findAnomaly(
  history: readonly CommittedTransaction[],
  /** The values of transactions whose reply was lost, and which may or may not have committed. */
  unknown: ReadonlySet<string> = new Set(),
): string | undefined {
  const writers = new Map<string, number>();
  for (const [i, { steps }] of history.entries()) {
    for (const step of steps) if (step.kind === "append") writers.set(step.value, i);
  }
  const orders = listOrders(history);
  if (typeof orders === "string") return orders;
  const edges = history.map(() => new Set<number>());
  const add = (from: number | undefined, to: number | undefined): void => {
    if (from !== undefined && to !== undefined && from !== to) edges[from]?.add(to);
  };
  for (const order of orders.values()) {
    for (const [k, value] of order.entries()) {
      const isKnown = writers.has(value) || unknown.has(value);
      if (!isKnown) return `${value} was read but never committed`;
      add(writers.get(value), writers.get(order[k + 1] ?? ""));
    }
  }
  const unread = unreadWriters(history, orders);
  for (const [i, { steps }] of history.entries()) {
    for (const step of steps) if (step.kind === "read") addReadEdges(i, step);
  }
  addRealTimeEdges(history, add);
  return cycleIn(history, edges);

  function addReadEdges(reader: number, step: TransactionStep & { readonly kind: "read" }): void {
    const own = new Set(
      history[reader]?.steps.flatMap((each) => (each.kind === "append" ? [each.value] : [])),
    );
    const seen = step.list.filter((value) => !own.has(value));
    add(writers.get(seen.at(-1) ?? ""), reader);
    const order = orders instanceof Map ? (orders.get(step.key) ?? []) : [];
    const next = order[seen.length];
    if (next !== undefined) add(reader, writers.get(next));
    else for (const writer of unread.get(step.key) ?? []) add(reader, writer);
  }
}

/** Returns, per key, the writers of values that no read saw. They follow the longest read. */
function unreadWriters(
  history: readonly CommittedTransaction[],
  orders: ReadonlyMap<string, readonly string[]>,
): ReadonlyMap<string, readonly number[]> {
  const unread = new Map<string, number[]>();
  const read = new Set([...orders.values()].flat());
  for (const [i, { steps }] of history.entries()) {
    for (const step of steps) {
      if (step.kind !== "append" || read.has(step.value)) continue;
      const writers = unread.get(step.key) ?? [];
      writers.push(i);
      unread.set(step.key, writers);
    }
  }
  return unread;
}

/**
 * Adds an edge from each transaction to those that began after it ended. Edges that follow by
 * transitivity are skipped, which keeps the graph of a long history small.
 */
function addRealTimeEdges(
  history: readonly CommittedTransaction[],
  add: (from: number, to: number) => void,
): void {
  const began = history.flatMap(({ began: at, ended = Infinity }, i) => {
    return at === undefined ? [] : [{ i, at, ended }];
  });
  began.sort((a, b) => a.at - b.at);
  for (const [from, { ended }] of history.entries()) {
    if (ended === undefined) continue;
    let firstEnd = Infinity;
    for (let k = firstAfter(began, ended); k < began.length; k++) {
      const next = must(began[k]);
      if (next.at > firstEnd) break;
      firstEnd = Math.min(firstEnd, next.ended);
      add(from, next.i);
    }
  }
}

/** Returns the index of the first transaction that began after `moment`, by binary search. */
function firstAfter(began: readonly { readonly at: number }[], moment: number): number {
  let low = 0;
  let high = began.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (must(began[middle]).at > moment) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Returns the longest list read for each key, or a message if two reads contradict each other. */
function listOrders(
  history: readonly CommittedTransaction[],
): ReadonlyMap<string, readonly string[]> | string {
  const longest = new Map<string, readonly string[]>();
  for (const { name, steps } of history) {
    for (const step of steps) {
      if (step.kind !== "read") continue;
      const known = longest.get(step.key) ?? [];
      const isLonger = known.length < step.list.length;
      const [short, long] = isLonger ? [known, step.list] : [step.list, known];
      if (short.some((value, k) => value !== long[k])) {
        return `${name} read ${step.key} as ${step.list.join(" ")}, others as ${known.join(" ")}`;
      }
      longest.set(step.key, long);
    }
  }
  return longest;
}

/** Finds and describes a cycle. The depth-first search is iterative, as paths can be long. */
function cycleIn(
  history: readonly CommittedTransaction[],
  edges: readonly ReadonlySet<number>[],
): string | undefined {
  const state = new Uint8Array(history.length);
  for (let start = 0; start < history.length; start++) {
    if (state[start] !== 0) continue;
    const path = [start];
    const open = [must(edges[start]).values()];
    state[start] = 1;
    for (let next = open.at(-1)?.next(); next !== undefined; next = open.at(-1)?.next()) {
      if (next.done === true) {
        open.pop();
        state[must(path.pop())] = 2;
      } else if (state[next.value] === 1) {
        const names = path.slice(path.indexOf(next.value)).map((i) => history[i]?.name);
        return `cycle: ${names.join(" → ")}`;
      } else if (state[next.value] === 0) {
        state[next.value] = 1;
        path.push(next.value);
        open.push(must(edges[next.value]).values());
      }
    }
  }
  return undefined;
}
