/** Loads a list page by page. Rows on screen do not change until the user asks for a reload. */
import { signal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { toApiError } from "../api/request.ts";
import type { ApiError } from "../api/request.ts";
import { urlParam } from "./address.ts";
import { mutationCount } from "./poll.ts";

/**
 * The maximum number of pages fetched to fill the screen before the user is asked whether to
 * continue.
 */
const SEARCH_PAGES = 10;
const SCREEN_ROWS = 50;

export interface Page<Item> {
  readonly items: readonly Item[];
  readonly next?: string | undefined;
  readonly scanned?: number | undefined;
}

export type LoadPage<Item> = (
  after: string | undefined,
  signal: AbortSignal,
) => Promise<Page<Item>>;

interface Listed<Item> extends Page<Item> {
  readonly scanned: number;
  /** The loading state. "searched" means that SEARCH_PAGES pages did not fill the screen. */
  readonly phase: "first" | "loading" | "idle" | "searched";
  readonly error?: ApiError | undefined;
}

export class PagedList<Item> {
  readonly state = signal<Listed<Item>>({ items: [], scanned: 0, phase: "first" });
  load: LoadPage<Item>;
  #running: AbortController | undefined;

  constructor(load: LoadPage<Item>) {
    this.load = load;
  }

  /** Reloads from the first page. The old rows stay visible until the new rows arrive. */
  readonly restart = (): void => void this.#read({ items: [], scanned: 0 });

  readonly more = (): void => {
    const { phase, next } = this.state.peek();
    if (next === undefined) this.restart();
    else if (phase !== "loading") void this.#read(this.state.peek());
  };

  stop(): void {
    this.#running?.abort();
  }

  async #read(from: Page<Item> & { readonly scanned: number }): Promise<void> {
    this.stop();
    const { signal: ended } = (this.#running = new AbortController());
    const { state } = this;
    if (state.peek().phase !== "first") state.value = { ...state.peek(), phase: "loading" };
    let { items, next, scanned } = from;
    try {
      for (let turn = 1; ; turn++) {
        const page = await this.load(next, ended);
        if (ended.aborted) return;
        items = [...items, ...page.items];
        next = page.next;
        scanned += page.scanned ?? 0;
        const isEnough = next === undefined || items.length - from.items.length >= SCREEN_ROWS;
        const phase = isEnough ? "idle" : turn === SEARCH_PAGES ? "searched" : "loading";
        state.value = { items, next, scanned, phase };
        if (phase !== "loading") return;
      }
    } catch (error) {
      if (!ended.aborted)
        state.value = { ...state.peek(), phase: "idle", error: toApiError(error) };
    }
  }
}

/** Returns the paged list identified by `key`. It reloads after each change that the user makes. */
export function usePages<Item>(key: unknown, load: LoadPage<Item>): PagedList<Item> {
  const pages = useMemo(() => new PagedList(load), [JSON.stringify([urlParam("namespace"), key])]);
  pages.load = load;
  useEffect(() => {
    pages.restart();
    return () => pages.stop();
  }, [pages, mutationCount.value]);
  return pages;
}
