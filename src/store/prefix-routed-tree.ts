/**
 * Combines two base trees into one. Keys with certain prefixes are stored in `routed`, and all
 * other keys in `main`.
 *
 *   keys     ... "Sb" ......... "Sc" ... "Si" .......... "Sj" ...
 *   trees    main | routed     | main   | routed         | main
 *
 * write() updates `routed` first and `main` second, so the applied index of `main` is valid for
 * both. After a crash in between, the later records are replayed. The routed tree may already
 * contain them, which is harmless because mutations set absolute values. A write without routed
 * rows skips the routed tree, so that tree's own applied index is meaningless.
 */
import { keyAfterPrefix } from "../base/key.ts";
import { logIndex } from "../base/ids.ts";
import type { LogIndex } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import type {
  BaseTree,
  BaseTreeStats,
  CompactionPause,
  Mutation,
  FlushBatchSizer,
  RangeScanOptions,
  ReadView,
  Row,
  TreeSnapshot,
} from "./base-tree.ts";
import { SnapshotMutationIterator } from "./memtable/snapshot-mutation-iterator.ts";
import { ChainedRowIterator } from "./chained-rows.ts";
import type { ScanOpener } from "./chained-rows.ts";
import type { FlushJournal } from "./flush-journal.ts";
import type { RowKeyRange } from "./range-tombstones.ts";

export interface PrefixRoutedTreeDependencies {
  readonly main: BaseTree;
  readonly routed: BaseTree;
  /** The prefixes of the keys in `routed`. No prefix may start with another one. */
  readonly prefixes: readonly Key[];
  /** Gets a copy of each flush before the trees change. */
  readonly journal?: FlushJournal | undefined;
}

/** A key range and the tree that stores it. */
interface Route extends RowKeyRange {
  readonly isRouted: boolean;
}

/** Reads the views of two trees as one, choosing the tree by the key's prefix. */
class RoutedView implements ReadView {
  readonly #routes: readonly Route[];
  readonly #main: ReadView;
  readonly #routed: ReadView;

  constructor(routes: readonly Route[], main: ReadView, routed: ReadView) {
    this.#routes = routes;
    this.#main = main;
    this.#routed = routed;
  }

  get(key: Key): Uint8Array | undefined {
    return (isRouted(this.#routes, key) ? this.#routed : this.#main).get(key);
  }

  range(start: Key, end: Key | undefined, options: RangeScanOptions = {}): Iterable<Row> {
    const parts = partsWithin(this.#routes, { start, end });
    const [only] = parts;
    if (parts.length === 1 && only !== undefined) {
      return this.#view(only).range(only.start, only.end, options);
    }
    const { reverse = false } = options;
    const ordered = reverse ? parts.toReversed() : parts;
    const rows = ordered.map((part): ScanOpener => {
      return (limit) => this.#view(part).range(part.start, part.end, { reverse, limit });
    });
    return new ChainedRowIterator(rows.values(), options);
  }

  #view(route: Route): ReadView {
    return route.isRouted ? this.#routed : this.#main;
  }
}

class RoutedSnapshot extends RoutedView implements TreeSnapshot {
  readonly #main: TreeSnapshot;
  readonly #routed: TreeSnapshot;

  constructor(routes: readonly Route[], main: TreeSnapshot, routed: TreeSnapshot) {
    super(routes, main, routed);
    this.#main = main;
    this.#routed = routed;
  }

  get pinnedBytes(): number {
    return this.#main.pinnedBytes + this.#routed.pinnedBytes;
  }

  release(): void {
    this.#main.release();
    this.#routed.release();
  }
}

export class PrefixRoutedTree implements BaseTree {
  readonly #main: BaseTree;
  readonly #routed: BaseTree;
  readonly #routes: readonly Route[];
  readonly #view: ReadView;
  readonly #journal: FlushJournal | undefined;

  /** Takes ownership of both trees, so close() closes them. */
  constructor({ main, routed, prefixes, journal }: PrefixRoutedTreeDependencies) {
    this.#journal = journal;
    this.#main = main;
    this.#routed = routed;
    this.#routes = routesOf(prefixes);
    this.#view = new RoutedView(this.#routes, main, routed);
  }

  get cacheBytes(): number {
    return (this.#main.cacheBytes ?? 0) + (this.#routed.cacheBytes ?? 0);
  }

  get appliedIndex(): LogIndex {
    return this.#main.appliedIndex;
  }

  get wholeFrom(): LogIndex {
    const trees = [this.#main, this.#routed];
    return logIndex(Math.max(...trees.map((tree) => tree.wholeFrom ?? tree.appliedIndex)));
  }

  get(key: Key): Uint8Array | undefined {
    return this.#view.get(key);
  }

  range(start: Key, end: Key | undefined, options?: RangeScanOptions): Iterable<Row> {
    return this.#view.range(start, end, options);
  }

  async write(
    mutations: Iterable<Mutation>,
    appliedIndex: LogIndex,
    pace?: FlushBatchSizer,
  ): Promise<void> {
    const journal = this.#journal;
    if (journal !== undefined) await this.#saveCopy(journal, mutations, appliedIndex);
    const routed = mutationsOf(mutations, this.#routes, true);
    const isTouched = routed[Symbol.iterator]().next().done !== true;
    if (isTouched) await this.#routed.write(routed, appliedIndex);
    await this.#main.write(mutationsOf(mutations, this.#routes, false), appliedIndex, pace);
    if (journal !== undefined) await journal.remove();
  }

  /** Other writes, such as the rows of another node, make an earlier copy invalid. */
  #saveCopy(journal: FlushJournal, mutations: Iterable<Mutation>, to: LogIndex): Promise<void> {
    const from = this.appliedIndex;
    const isFlush = mutations instanceof SnapshotMutationIterator && to > from;
    return isFlush ? journal.save(mutations.unobserved(), { from, to }) : journal.remove();
  }

  async forgetInterruptedWrite(): Promise<void> {
    await this.#main.forgetInterruptedWrite?.();
    const { appliedIndex } = this.#main;
    if (this.#routed.appliedIndex > appliedIndex) await this.#routed.write([], appliedIndex);
  }

  async compact(pause: CompactionPause): Promise<void> {
    await this.#main.compact?.(pause);
  }

  snapshot(): TreeSnapshot {
    return new RoutedSnapshot(this.#routes, this.#main.snapshot(), this.#routed.snapshot());
  }

  stats(): BaseTreeStats {
    const main = this.#main.stats();
    const routed = this.#routed.stats();
    return {
      bytesOnDisk: main.bytesOnDisk + routed.bytesOnDisk,
      bytesUsed: main.bytesUsed + routed.bytesUsed,
      bytesReusable: main.bytesReusable + routed.bytesReusable,
      rows: main.rows + routed.rows,
    };
  }

  async close(): Promise<void> {
    await this.#main.close();
    await this.#routed.close();
  }
}

function routesOf(prefixes: readonly Key[]): Route[] {
  const routes: Route[] = [];
  let start: Key | undefined = "";
  for (const prefix of prefixes.toSorted()) {
    if (start !== undefined && start < prefix) routes.push({ start, end: prefix, isRouted: false });
    const end = keyAfterPrefix(prefix);
    routes.push({ start: prefix, end, isRouted: true });
    start = end;
  }
  if (start !== undefined) routes.push({ start, end: undefined, isRouted: false });
  return routes;
}

function isRouted(routes: readonly Route[], key: Key): boolean {
  for (const { end, isRouted: is } of routes) if (end === undefined || key < end) return is;
  return false;
}

/** Splits a key range into the subranges that each of the two trees stores, in key order. */
function partsWithin(routes: readonly Route[], { start, end }: RowKeyRange): Route[] {
  const parts: Route[] = [];
  for (const route of routes) {
    if (route.end !== undefined && route.end <= start) continue;
    if (end !== undefined && end <= route.start) break;
    const from = start > route.start ? start : route.start;
    const isCut = end !== undefined && (route.end === undefined || end < route.end);
    const to = isCut ? end : route.end;
    if (to === undefined || from < to) parts.push({ ...route, start: from, end: to });
  }
  return parts;
}

/** Returns the mutations that belong to one of the two trees, in their original order. */
function mutationsOf(
  mutations: Iterable<Mutation>,
  routes: readonly Route[],
  forRouted: boolean,
): Iterable<Mutation> {
  const own = routes.filter((route) => route.isRouted === forRouted);
  // Let a memtable seek to this tree's key ranges, because filtering all its entries would block
  // the event loop.
  if (mutations instanceof SnapshotMutationIterator) return mutations.within(own);
  return { [Symbol.iterator]: () => filtered(mutations, own) };
}

function* filtered(
  mutations: Iterable<Mutation>,
  routes: readonly Route[],
): IterableIterator<Mutation> {
  for (const mutation of mutations) {
    if (mutation.kind === "deleteRange") {
      for (const { start, end } of partsWithin(routes, mutation)) {
        yield { kind: "deleteRange", start, end };
      }
    } else if (routes.some((route) => isIn(route, mutation.key))) {
      yield mutation;
    }
  }
}

function isIn({ start, end }: RowKeyRange, key: Key): boolean {
  return key >= start && (end === undefined || key < end);
}
