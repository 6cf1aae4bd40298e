/**
 * Copies the rows of other nodes into a base tree, for a node that is new or that needs records
 * which the log does not have any more.
 *
 *   pages, range by range ──> base tree ──> place (a file) ──> ... ──> the log
 *
 * The pages are of different moments. Mutations are absolute, so the log from the oldest on
 * makes one state of them; before record `wholeFrom` is applied it is none, and must not be read.
 *
 * What was copied stays after an interruption: the place is written behind the rows.
 */
import { assert } from "../base/assert.ts";
import { logIndex } from "../base/ids.ts";
import type { LogIndex } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import type { Clock } from "../ports/clock.ts";
import { sleep } from "../ports/sleep.ts";
import type { BaseTree } from "../store/base-tree.ts";
import { Memtable } from "../store/memtable.ts";
import { imageMutations } from "../store/memtable/image-mutations.ts";
import { pageQuestion, readPage } from "./row-pages.ts";
import type { StateFile } from "./state-file.ts";

/** Bytes of rows that are written at once. */
const WRITE_BYTES = 8 * 1024 * 1024;

const PAUSE_MS_MAX = 1_000;

/** How far a copy is. */
export interface CopyPlace {
  /** Where it goes on; undefined: all ranges are there. */
  readonly next: Key | undefined;
  /** The first record that the rows need from the log; undefined before the first page. */
  readonly from: number | undefined;
  /** The rows are whole when this record is applied. */
  readonly wholeFrom: number;
}

/** Keeps the progress of a copy across restarts. */
export type CopyPlaceFile = StateFile<CopyPlace>;

export interface CopyOptions {
  readonly base: BaseTree;
  readonly file: CopyPlaceFile;
  /** Asks a node that has the rows, be it another one each time. Throws UNAVAILABLE. */
  readonly ask: (question: Buffer) => Promise<Buffer>;
  /** The newest record that any node is known to have. */
  readonly newestIndex: () => number;
}

export const copyBegins: CopyPlace = { next: "", from: undefined, wholeFrom: 0 };

/** Resolves when all ranges are there; goes on where an earlier call ended with an error. */
export async function copyRows(options: CopyOptions): Promise<CopyPlace> {
  const { base, file, newestIndex } = options;
  let place = await file.read();
  if (place === undefined) {
    // Before the first row: a tree with half of the rows must not be taken for one.
    place = copyBegins;
    await file.write(place);
  }
  while (place.next !== undefined) {
    const rows = new Memtable();
    const { appliedIndex } = base;
    const { next, from } = await fetchPages(options, { start: place.next, rows });
    assert(base.appliedIndex === appliedIndex, "Nothing else may write rows during a copy");
    await base.write(imageMutations(rows.image()), appliedIndex);
    place = {
      next,
      from: Math.min(place.from ?? from, from),
      wholeFrom: Math.max(place.wholeFrom, newestIndex(), from - 1),
    };
    await file.write(place);
  }
  await base.write([], logIndex((place.from ?? 1) - 1));
  return place;
}

type Ask = CopyOptions["ask"];

/**
 * Asks half of the time only: the node that has the rows also has its clients, and what it sends
 * goes through the servers of the log.
 */
export function throttled(clock: Clock, ask: Ask): Ask {
  return async (question) => {
    const askedAt = clock.monotonic();
    const answer = await ask(question);
    await sleep(clock, Math.min(clock.monotonic() - askedAt, PAUSE_MS_MAX));
    return answer;
  };
}

/** As many pages as are worth a write. */
async function fetchPages(
  { ask }: CopyOptions,
  { start, rows }: { readonly start: Key; readonly rows: Memtable },
): Promise<{ readonly next: Key | undefined; readonly from: LogIndex }> {
  let next: Key | undefined = start;
  let from = Number.MAX_SAFE_INTEGER;
  for (let bytes = 0; next !== undefined && bytes < WRITE_BYTES;) {
    const page = readPage(await ask(pageQuestion(next)), rows);
    next = page.next;
    bytes += page.bytes;
    from = Math.min(from, page.from);
  }
  return { next, from: logIndex(from) };
}
