/**
 * Finds the recoverable members of a set or sorted set. A short member of a sorted set can be
 * recovered from either of its two rows.
 */
import { isCronosError } from "../../../base/errors.ts";
import { keyToBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CollectionKeyHandle } from "../collection.ts";
import { LONG_MEMBER_BYTES_MIN, decodeMember } from "../members.ts";
import type { RdbValueElement } from "../rdb/value-elements.ts";
import { MemberSet } from "../sets/member-set.ts";
import { RankIndex, sortedSetRowKinds } from "../sorted/rank-index.ts";
import { decodeSortableScore, SCORE_BYTES, encodeSortableScore } from "../sorted/scores.ts";
import { countItems, countRows, rowsWithPrefix } from "./salvage-report.ts";
import type { SalvageReport } from "./salvage-report.ts";

/** The number of members read at a time. It is small because each member may have megabytes. */
const PAGE_MEMBERS = 16;

export function salvageSet(view: ReadView, collection: CollectionKeyHandle): SalvageReport {
  const set = new MemberSet(view, collection);
  function* parts(): Generator<RdbValueElement> {
    for (let from: Key | undefined = ""; from !== undefined;) {
      const { items, next } = set.page(from, PAGE_MEMBERS);
      for (const member of items) yield { kind: "set", value: keyToBytes(member) };
      from = next;
    }
  }
  return { count: countRows(view, collection.prefix), isConsistent: true, parts };
}

export function salvageSortedSet(view: ReadView, collection: CollectionKeyHandle): SalvageReport {
  const members = collection.prefix + sortedSetRowKinds.member;
  const order = collection.prefix + sortedSetRowKinds.order;
  let isPaired = true;
  function* parts(): Generator<RdbValueElement> {
    for (const [tail, row] of rowsWithPrefix(view, members)) {
      const score = row.readDoubleLE();
      const other = view.get(order + encodeSortableScore(score) + tail);
      isPaired &&= other !== undefined;
      if (other === undefined && tail.length >= LONG_MEMBER_BYTES_MIN) continue;
      yield { kind: "zset", value: keyToBytes(other ? decodeMember(tail, other) : tail), score };
    }
    for (const [place, row] of rowsWithPrefix(view, order)) {
      const tail = place.slice(SCORE_BYTES);
      if (view.get(members + tail) !== undefined) continue;
      isPaired = false;
      yield {
        kind: "zset",
        value: keyToBytes(decodeMember(tail, row)),
        score: decodeSortableScore(place, 0),
      };
    }
  }
  const count = countItems(parts());
  return { count, isConsistent: isPaired && areRanksRight(view, collection), parts };
}

function areRanksRight(view: ReadView, collection: CollectionKeyHandle): boolean {
  const index = new RankIndex(view, collection);
  const first = index.first.all();
  try {
    let { start } = index.blockOf("");
    let rank = 0;
    for (const [place] of rowsWithPrefix(view, collection.prefix + sortedSetRowKinds.order)) {
      if (rank < first.length && first[rank] !== place) return false;
      const block = index.blockOf(place);
      if (block.start !== start && block.rank !== rank) return false;
      start = block.start;
      rank = rank + 1;
    }
    return rank === collection.count;
  } catch (error) {
    if (isCronosError(error, "CORRUPTION")) return false;
    throw error;
  }
}
