/**
 * Finds what documents are joined with in another collection. It looks for many at once: with an
 * index that is no more work than one after the other, and without one the collection is read once
 * for all of them.
 */
import { pushTo } from "../../base/maps.ts";
import { isArray } from "../../bson/types.ts";
import { filterOf } from "../filter/compile-filter.ts";
import type { FilterNode } from "../filter/filter-node.ts";
import type { MqlDocument } from "../mql-document.ts";
import { bytesOf } from "../mql-document.ts";
import type { QueryContext } from "../query-context.ts";
import type { SharedPart } from "../shared-part.ts";
import type { Steps } from "../steps.ts";
import type { FieldPath } from "./field-path.ts";
import { groupKey } from "./group-key.ts";
import { bytesOfDocument } from "./held-bytes.ts";
import { isPlace, joinFilter, joinValues } from "./join-values.ts";
import { TURN_DOCUMENTS } from "./stage.ts";

/** The documents that a filter matches. */
export type FindForeign = (filter: FilterNode) => Steps<MqlDocument>;

export interface JoinRule {
  readonly local: FieldPath;
  readonly foreign: FieldPath;
  readonly context: QueryContext;
}

/** Steps that end with a result. */
export type Working<T> = Generator<undefined, T, undefined>;

export interface JoinSearch {
  readonly find: FindForeign;
  readonly bytesMax: number;
  readonly part?: SharedPart | undefined;
}

/** For each document what it is joined with; undefined: that is more than `bytesMax`. */
export function* joinAll(
  documents: readonly MqlDocument[],
  rule: JoinRule,
  { find, bytesMax, part }: JoinSearch,
): Working<readonly MqlDocument[][] | undefined> {
  const sought = new Sought(documents, rule);
  const results: MqlDocument[][] = documents.map(() => []);
  let [held, seen] = [0, 0];
  for (const found of find(sought.filter)) {
    if (found === undefined || ++seen % TURN_DOCUMENTS === 0) yield undefined;
    if (found === undefined) continue;
    const places = sought.placesOf(found);
    for (const at of places) results[at]?.push(found);
    held += places.size * bytesOfDocument(found);
    if (held > bytesMax) return undefined;
    part?.set(held);
  }
  return results;
}

/** What some documents are joined by. */
class Sought {
  readonly filter: FilterNode;
  readonly #rule: JoinRule;
  /** Which documents have a value, by its key. */
  readonly #byKey = new Map<string, number[]>();
  /** For documents whose values match more than what is equal to them. */
  readonly #tests: { readonly at: number; matches(document: Buffer): boolean }[] = [];

  constructor(documents: readonly MqlDocument[], rule: JoinRule) {
    this.#rule = rule;
    const path = rule.foreign.join(".");
    const isPlain = !rule.foreign.some(isPlace);
    const values = documents.map((document) => joinValues(document, rule.local));
    values.forEach((own, at) => {
      const isExact =
        isPlain && own.length > 0 && own.every((each) => each !== null && !isArray(each));
      if (isExact)
        this.#add(
          own.map((each) => groupKey(each, rule.context.collation)),
          at,
        );
      else {
        const filter = filterOf(joinFilter(path, own), rule.context);
        this.#tests.push({ at, matches: (document) => filter.matches(document) });
      }
    });
    const all = values.flatMap((own) => (own.length === 0 ? [null] : own));
    this.filter = joinFilter(path, all);
  }

  #add(keys: readonly string[], at: number): void {
    for (const key of keys) {
      pushTo(this.#byKey, key, at);
    }
  }

  /** The documents that one of the other collection is joined with. */
  placesOf(found: MqlDocument): ReadonlySet<number> {
    const places = new Set<number>();
    const { foreign, context } = this.#rule;
    for (const value of this.#byKey.size === 0 ? [] : joinValues(found, foreign)) {
      const same = this.#byKey.get(groupKey(value, context.collation));
      if (same !== undefined) for (const at of same) places.add(at);
    }
    if (this.#tests.length === 0) return places;
    const bytes = bytesOf(found);
    for (const test of this.#tests) if (test.matches(bytes)) places.add(test.at);
    return places;
  }
}
