/**
 * Finds the recoverable elements of a list. A piece tree node stores only the order of elements, so
 * if a node is lost, its elements are recovered in row order at that node's position.
 */
import { compareKeys } from "../../../base/key.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { CollectionKeyHandle } from "../collection.ts";
import { elementKeySuffix } from "../lists/list.ts";
import { ListRunTree } from "../lists/list-run-tree.ts";
import type { RdbValueElement } from "../rdb/value-elements.ts";
import { countItems, rowsWithPrefix } from "./salvage-report.ts";
import type { SalvageReport } from "./salvage-report.ts";

const TAIL_BYTES = elementKeySuffix(0, 0).length;

export function salvageList(view: ReadView, { prefix, state }: CollectionKeyHandle): SalvageReport {
  const spans = Array.from(new ListRunTree(view, prefix, state).remainingPieces(), (piece) => {
    if (piece === undefined) return undefined;
    const { id, start, count } = piece;
    return { start: elementKeySuffix(id, start), end: elementKeySuffix(id, start + count) };
  });
  function* elements(span: Parameters<typeof rowsWithPrefix>[2]): Generator<RdbValueElement> {
    for (const [tail, value] of rowsWithPrefix(view, prefix, span)) {
      if (tail.length === TAIL_BYTES) yield { kind: "list", value };
    }
  }
  function* unreached(): Generator<RdbValueElement> {
    const known = spans.filter((span) => span !== undefined);
    let start = "";
    for (const span of known.toSorted((a, b) => compareKeys(a.start, b.start))) {
      if (start < span.start) yield* elements({ start, end: span.start });
      start = span.end;
    }
    yield* elements({ start });
  }
  const gap = spans.indexOf(undefined);
  function* parts(): Generator<RdbValueElement> {
    for (const [at, span] of spans.entries()) {
      if (span !== undefined) yield* elements(span);
      else if (at === gap) yield* unreached();
    }
  }
  const stray = countItems(unreached());
  const losses = gap < 0 ? [] : [`the order of ${stray} elements`];
  return { count: countItems(parts()), isConsistent: gap < 0 && stray === 0, losses, parts };
}
