/**
 * Reads a query that has several sources of candidates, and finds the best one meanwhile.
 *
 * Any source has all documents that match, so the next candidate may come from any of them, and the
 * query is complete when one of them ends. Candidates are drawn from the source whose documents
 * have matched most often. For each document that does not match, a few entries are read ahead in
 * every source, which is much cheaper than reading documents. A source whose end is found in this
 * way is the shortest: the rest is drawn from it, and from then on it excludes the candidates that
 * it lacks, as do the sources that end later. So a query reads hardly more documents than its best
 * source has, and nothing extra while its documents match.
 *
 * With a sort, only sources in that order are drawn from. A source that has ended is in order, too,
 * if its entries have the fields of the sort. If the shortest source is neither, and the others
 * take too long, the remaining documents are sorted: they all come after those already returned.
 *
 * No decision depends on the size of the limit, so pages of the same query fit together.
 */
import type { Key } from "../../../base/key.ts";
import type { Steps } from "../../../mql/steps.ts";
import type { AccessPath } from "./access-path.ts";
import { Lane } from "./lane.ts";
import type { LaneOptions } from "./lane.ts";
import type { Reading } from "./read-entries.ts";
import { hasDoubles, LOOK_AHEAD_ENTRIES, mayBeShorter, SPARSE_ROWS_MAX } from "./source.ts";
import type { Source } from "./source.ts";

/** Entries that are read before others have a turn: well below a millisecond. */
export const STEP_ROWS = 128;
/** Entries of each source that are read before the first document. */
const FIRST_ENTRIES = 16;
/** A source is read ahead until it has so many times the rows of the shortest. */
const LONGER_MAX = 3;
/** After so many documents the source stays the same, so that no more need to be remembered. */
const REMEMBERED_MAX = 200_000;

export interface RacePlan extends LaneOptions {
  readonly kind: "race";
  /** The most promising first. */
  readonly sources: readonly Source[];
  /** Has all documents of the bucket, in the order of the sort. */
  readonly inOrder: AccessPath | undefined;
}

export interface RaceHost extends Reading {
  /** The document as a step if it matches; before that, pauses that the filter needs. */
  readonly examine: (idKey: Key) => Steps<Buffer>;
  readonly sort: (documents: Steps<Buffer>) => Steps<Buffer>;
}

export class Race {
  readonly #plan: RacePlan;
  readonly #host: RaceHost;
  readonly #lanes: readonly Lane[];
  /** It is never read ahead: it has all documents. */
  readonly #inOrder: Lane | undefined;
  /** The lanes whose end was found, the shortest first. */
  readonly #ended: Lane[] = [];
  /** The documents that were examined, and whether they matched. */
  readonly #seen = new Map<Key, boolean>();
  /** Entries that may still be read in search of the order. */
  #patience = Number.POSITIVE_INFINITY;
  #steps = 0;
  /** Entries of each source that the documents read in vain have paid for. */
  #credited = 0;

  constructor(plan: RacePlan, host: RaceHost) {
    this.#plan = plan;
    this.#host = host;
    this.#lanes = plan.sources.map((source) => new Lane(source, host, plan));
    this.#inOrder = plan.inOrder && new Lane({ kind: "path", path: plan.inOrder }, host, plan);
  }

  *documents(): Steps<Buffer> {
    try {
      this.#start(FIRST_ENTRIES);
      if (yield* this.#read(this.#plan.isSorted)) return;
      yield* this.#host.sort(this.#read(false));
    } finally {
      this.#close();
    }
  }

  /** The source that ends first, if one does within so many entries. For explain. */
  shortestWithin(entries: number): Source | undefined {
    try {
      this.#start(entries);
      return this.#ended[0]?.source;
    } finally {
      this.#close();
    }
  }

  #start(entries: number): void {
    // Often the first source has a single entry, and the others need no cursor.
    const [first] = this.#lanes;
    if (first !== undefined && (first.readAhead() || first.readAhead())) this.#noteEnd(first);
    for (let count = 0; count < entries && this.#ended.length === 0; count++) this.#readAhead(1);
  }

  /** Returns false if it gives up on the order. */
  *#read(needsOrder: boolean): Generator<Buffer | undefined, boolean> {
    let lane: Lane | undefined;
    for (let credit = 0; ;) {
      if (++this.#steps >= STEP_ROWS) {
        this.#steps = 0;
        yield undefined;
      }
      if (this.#isComplete()) return true;
      this.#readAhead(credit);
      if (credit > 1 && this.#lanes.some(this.#lagsBehind)) continue;
      const isSettled = this.#seen.size >= REMEMBERED_MAX && lane !== undefined;
      if (!isSettled && (lane === undefined || credit > 0)) {
        const isWanted = needsOrder && !this.#ended.some((each) => each.isInOrder);
        const sortable = isWanted ? this.#ended.find(this.#isWorthSorting) : undefined;
        if (sortable !== undefined) yield* sortable.sortEntries(this.#host);
        lane = this.#bestLane(needsOrder);
        if (needsOrder && lane?.rest === undefined && !this.#mayFindOrder(lane)) return false;
      }
      const entry = lane?.draw();
      if (entry === null) return true;
      credit = 1;
      if (lane === undefined || entry === undefined || this.#isExcluded(entry.idKey)) continue;
      let isMatch = this.#seen.get(entry.idKey);
      if (isMatch === undefined) {
        isMatch = false;
        for (const step of this.#host.examine(entry.idKey)) {
          isMatch ||= step !== undefined;
          yield step;
        }
        if (!isSettled || hasDoubles(lane.source)) this.#seen.set(entry.idKey, isMatch);
        credit = isMatch ? 0 : LOOK_AHEAD_ENTRIES;
        this.#credited += credit;
      }
      if (isMatch) lane.matched++;
      else lane.missed++;
    }
  }

  readonly #lagsBehind = (lane: Lane): boolean => {
    return lane.found < this.#credited && lane.rows < SPARSE_ROWS_MAX && this.#isInRace(lane);
  };

  /** A source in order may reach the limit first, so it gets as many documents as sorting reads. */
  readonly #isWorthSorting = (lane: Lane): boolean => {
    if (!lane.isSortable) return false;
    const isLastResort = this.#patience <= 0 || this.#bestLane(true) === undefined;
    return isLastResort || lane.withoutSortKey <= this.#seen.size;
  };

  #isComplete(): boolean {
    return this.#ended.some(({ held }) => held.size === 0);
  }

  #bestLane(needsOrder: boolean): Lane | undefined {
    const isUsable = (lane: Lane): boolean => lane.isInOrder || !needsOrder;
    let best = this.#ended.find(isUsable);
    if (best !== undefined) return best;
    for (const lane of this.#lanes) {
      if (isUsable(lane) && (best === undefined || lane.promise > best.promise)) best = lane;
    }
    return best ?? (needsOrder ? this.#inOrder : undefined);
  }

  #mayFindOrder(lane: Lane | undefined): boolean {
    if (--this.#patience < 0) return false;
    if (lane !== undefined) return true;
    return this.#lanes.some((each) => each.isSortable && this.#isInRace(each));
  }

  /** What an ended lane had before its rest was examined or excluded already. */
  #isExcluded(idKey: Key): boolean {
    return this.#ended.some(({ rest }) => rest?.has(idKey) === false);
  }

  #readAhead(entries: number): void {
    for (let count = 0; count < entries; count++) {
      for (const lane of this.#lanes) {
        if (!this.#isInRace(lane)) continue;
        this.#steps++;
        if (lane.readAhead()) this.#noteEnd(lane);
      }
    }
  }

  #isInRace(lane: Lane): boolean {
    const [shortest] = this.#ended;
    if (shortest === undefined || !lane.canReadAhead) return lane.canReadAhead;
    if (lane.rows <= LONGER_MAX * shortest.rows + FIRST_ENTRIES) return true;
    // The source with the fewest rows need not have the fewest candidates.
    return mayBeShorter(lane, shortest);
  }

  #noteEnd(lane: Lane): void {
    if (this.#ended.push(lane) > 1) return;
    // Reading twice its entries in vain costs about half as much as sorting its documents.
    this.#patience = this.#plan.hasLimit ? 2 * lane.held.size : 0;
  }

  #close(): void {
    for (const lane of this.#lanes) lane.close();
    this.#inOrder?.close();
  }
}
