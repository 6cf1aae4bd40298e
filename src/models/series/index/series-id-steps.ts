/** Selects ids from sets of any size in steps. A small set takes only one step. */
import type { Steps } from "../../../base/steps.ts";
import type { SeriesIds } from "./series-ids.ts";
import { IDS_PER_STEP, intersectIds, lowerBoundOfId, splitIds, subtractIds } from "./series-ids.ts";

/** Returns the ids that are in both sets. */
export function intersectIdsInSteps(a: SeriesIds, b: SeriesIds): Steps<SeriesIds> {
  const [few, many] = a.length <= b.length ? [a, b] : [b, a];
  return selectInSteps(few, (piece) => intersectIds(piece, withinRangeOf(piece, many)));
}

/** Returns the ids that are in `a` but not in `b`. Returns `a` itself if `b` is empty. */
export function* subtractIdsInSteps(a: SeriesIds, b: SeriesIds): Steps<SeriesIds> {
  if (b.length === 0) return a;
  return yield* selectInSteps(a, (piece) => subtractIds(piece, withinRangeOf(piece, b)));
}

export function filterIdsInSteps(ids: SeriesIds, keeps: (id: number) => boolean): Steps<SeriesIds> {
  return selectInSteps(ids, (piece) => piece.filter(keeps));
}

function* selectInSteps(ids: SeriesIds, select: (piece: SeriesIds) => SeriesIds): Steps<SeriesIds> {
  if (ids.length <= IDS_PER_STEP) return select(ids);
  const selected = new Uint32Array(ids.length);
  let count = 0;
  for (const part of splitIds(ids)) {
    const piece = select(part);
    selected.set(piece, count);
    count += piece.length;
    yield;
  }
  return selected.subarray(0, count);
}

/** Omits the ids before the piece, which a linear merge would pass again for every piece. */
function withinRangeOf(piece: SeriesIds, ids: SeriesIds): SeriesIds {
  if (ids.length <= IDS_PER_STEP) return ids;
  const start = lowerBoundOfId(ids, piece[0] ?? 0);
  return ids.subarray(start, lowerBoundOfId(ids, (piece.at(-1) ?? 0) + 1, start));
}
