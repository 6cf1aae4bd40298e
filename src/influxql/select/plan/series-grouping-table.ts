/**
 * Stores the names and tags of very many series (its *members*) compactly, with one
 * dictionary-encoded column per tag. It sorts the series into result groups, and rebuilds the tags
 * of a series on demand.
 */
import { compareKeys } from "../../../base/key.ts";
import { LargeMap } from "../../../base/large-map.ts";
import { sequentialIndexes, stableSortIndexes } from "../../functions/stable-sort.ts";
import type { MemoryAccount } from "../../memory-account.ts";
import type { Tags } from "../../select-data-source.ts";
import type { PausableWork } from "./pacer.ts";

/** The number of series processed between two chances to yield to the event loop. */
const MEMBERS_PER_STEP = 4096;
/** The estimated memory usage of a string and its map entry, excluding its characters. */
const TEXT_BYTES = 72;
const NUMBER_BYTES = 4;

export interface SeriesIndexesByGroup {
  /** The series indexes, sorted by group and then in stream order. */
  readonly places: Uint32Array;
  /** The start of each group in `places`, followed by the end of the last group. */
  readonly starts: Uint32Array;
}

/** A dictionary-encoded column. Each series has its string's index plus 1, or 0 if it has none. */
class TextColumn {
  numbers: Uint32Array;
  texts: string[] = [];
  #known = new LargeMap<number>();
  readonly #memory: MemoryAccount;

  constructor(capacity: number, memory: MemoryAccount) {
    memory.hold(capacity * NUMBER_BYTES);
    this.numbers = new Uint32Array(capacity);
    this.#memory = memory;
  }

  set(member: number, text: string): void {
    let number = this.#known.get(text);
    if (number === undefined) {
      this.#memory.hold(TEXT_BYTES + text.length);
      number = this.texts.push(text);
      this.#known.add(text, number);
    }
    this.numbers[member] = number;
  }

  textOf(member: number): string | undefined {
    return this.texts[(this.numbers[member] ?? 0) - 1];
  }

  /** Renumbers the strings in sorted order, so that comparing numbers compares the strings. */
  *rank(): PausableWork<void> {
    this.#known = new LargeMap();
    const { texts, numbers } = this;
    const indexes = sequentialIndexes(texts);
    const compare = (a: number, b: number): number => compareKeys(texts[a] ?? "", texts[b] ?? "");
    const order = yield* stableSortIndexes(indexes, compare);
    const ranks = new Uint32Array(texts.length + 1);
    this.texts = [];
    for (let rank = 0; rank < order.length; rank++) {
      const index = order[rank] ?? 0;
      ranks[index + 1] = rank + 1;
      this.texts.push(texts[index] ?? "");
      if (rank % MEMBERS_PER_STEP === 0) yield;
    }
    for (let member = 0; member < numbers.length; member++) {
      numbers[member] = ranks[numbers[member] ?? 0] ?? 0;
      if (member % MEMBERS_PER_STEP === 0) yield;
    }
  }
}

export class SeriesGroupingTable {
  readonly #capacity: number;
  readonly #memory: MemoryAccount;
  readonly #names: TextColumn;
  readonly #columns = new Map<string, TextColumn>();
  /** The columns sorted by tag key. group() fills this in. */
  #sorted: readonly (readonly [string, TextColumn])[] = [];
  #count = 0;

  /** `capacity` is the maximum number of series. */
  constructor(capacity: number, memory: MemoryAccount) {
    this.#capacity = capacity;
    this.#memory = memory;
    this.#names = new TextColumn(capacity, memory);
  }

  /** Adds a series. Series are numbered from 0. */
  add(name: string, tags: Tags): void {
    const member = this.#count++;
    this.#names.set(member, name);
    for (const [key, value] of tags) {
      let column = this.#columns.get(key);
      if (column === undefined) {
        column = new TextColumn(this.#capacity, this.#memory);
        this.#columns.set(key, column);
      }
      column.set(member, value);
    }
  }

  nameOf(member: number): string {
    return this.#names.textOf(member) ?? "";
  }

  tagsOf(member: number): Tags {
    const tags: (readonly [string, string])[] = [];
    for (const [key, column] of this.#sorted) {
      const value = column.textOf(member);
      if (value !== undefined) tags.push([key, value]);
    }
    return tags;
  }

  /**
   * Groups the series by name and by the given tags, treating a missing tag as empty. Each group is
   * in series key order if `isOrdered`, and otherwise in insertion order. No series may be added
   * afterwards.
   */
  *group(dimensions: readonly string[], isOrdered: boolean): PausableWork<SeriesIndexesByGroup> {
    yield* this.#names.rank();
    for (const column of this.#columns.values()) yield* column.rank();
    this.#sorted = [...this.#columns].toSorted(([a], [b]) => compareKeys(a, b));
    const grouping = dimensions.flatMap((key) => this.#columns.get(key) ?? []);
    const compareGroups = (a: number, b: number): number => {
      const { numbers } = this.#names;
      const order = (numbers[a] ?? 0) - (numbers[b] ?? 0);
      return order === 0 ? compareNumbers(grouping, a, b) : order;
    };
    const compare = isOrdered
      ? (a: number, b: number): number => compareGroups(a, b) || this.#compareTags(a, b)
      : compareGroups;
    this.#memory.hold(this.#count * 4 * NUMBER_BYTES);
    const indexes = yield* stableSortIndexes(sequentialIndexes({ length: this.#count }), compare);
    const starts = new Uint32Array(indexes.length + 1);
    let groups = 0;
    for (let at = 0; at < indexes.length; at++) {
      const isNew = at === 0 || compareGroups(indexes[at - 1] ?? 0, indexes[at] ?? 0) !== 0;
      if (isNew) starts[groups++] = at;
      if (at % MEMBERS_PER_STEP === 0) yield;
    }
    starts[groups] = indexes.length;
    return { places: indexes, starts: starts.subarray(0, groups + 1) };
  }

  /**
   * Orders two series like compareTags(): by key and value in turn, with a prefix sorting first.
   */
  #compareTags(a: number, b: number): number {
    for (const [at, [, { numbers }]] of this.#sorted.entries()) {
      const one = numbers[a] ?? 0;
      const two = numbers[b] ?? 0;
      if (one === two) continue;
      if (one !== 0 && two !== 0) return one - two;
      // The series that lacks this key sorts later if it has a further tag, and earlier otherwise.
      const lacking = one === 0 ? a : b;
      const hasMore = this.#sorted.slice(at + 1).some(([, other]) => other.numbers[lacking] !== 0);
      return (one === 0) === hasMore ? 1 : -1;
    }
    return 0;
  }
}

function compareNumbers(columns: readonly TextColumn[], a: number, b: number): number {
  for (const { numbers, texts } of columns) {
    const one = numbers[a] ?? 0;
    const two = numbers[b] ?? 0;
    // An empty text has the number 1 and equals a missing one, 0.
    const isSame = one === two || (texts[0] === "" && one <= 1 && two <= 1);
    if (!isSame) return one - two;
  }
  return 0;
}
