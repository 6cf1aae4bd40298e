/**
 * Passes a long result to another shard in pages. A link serializes each message in one step, which
 * would hold the threads of both shards.
 */
import { CronosError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { nextSlice } from "../../ports/scheduler.ts";

const PAGE_ITEMS = 1_024;

/** Replaces a long array in a reply. */
export interface PagedResult {
  readonly pagedResultId: number;
  readonly length: number;
}

/** The results that one client has yet to fetch. */
export class ResultPages {
  readonly #results = new Map<number, readonly unknown[]>();
  #lastId = 0;

  /** Returns a PagedResult, or the result itself if it is short. */
  offer(result: unknown): unknown {
    if (!Array.isArray(result) || result.length <= 2 * PAGE_ITEMS) return result;
    this.#results.set(++this.#lastId, result);
    return { pagedResultId: this.#lastId, length: result.length } satisfies PagedResult;
  }

  /** Returns undefined if the result is unknown. The last page removes it. */
  page(id: number, from: number): unknown[] | undefined {
    const result = this.#results.get(id);
    if (from + PAGE_ITEMS >= (result?.length ?? 0)) this.#results.delete(id);
    return result?.slice(from, from + PAGE_ITEMS);
  }
}

/** Returns a page in a time slice of its own. */
export async function servePage(
  pages: ResultPages | undefined,
  { id, start }: { readonly id: number; readonly start: number },
  clock: Clock,
): Promise<unknown[]> {
  await nextSlice(clock);
  const page = pages?.page(id, start);
  if (page !== undefined) return page;
  throw new CronosError("UNAVAILABLE", "The result was lost while another shard was reading it");
}

export function isPagedResult(result: unknown): result is PagedResult {
  return typeof result === "object" && result !== null && "pagedResultId" in result;
}

export async function fetchPagedResult(
  { pagedResultId, length }: PagedResult,
  fetchPage: (id: number, from: number) => Promise<unknown[]>,
): Promise<unknown[]> {
  const items: unknown[] = [];
  while (items.length < length) items.push(...(await fetchPage(pagedResultId, items.length)));
  return items;
}
