/**
 * Keeps server data fresh by polling. Components that need the same data share one request. A poll
 * slows down while its data is unchanged or expensive to compute, and stops while the page is
 * hidden.
 */
import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { callApi } from "../api/call.ts";
import type { ApiResponse, ApiParams, OperationName } from "../api/call.ts";
import { toApiError } from "../api/request.ts";
import type { ApiError } from "../api/request.ts";
import { urlParam } from "./address.ts";
import { hasPermission, session } from "./session.ts";

const BUSY_MS = 2000;
const IDLE_MS = 10_000;
/** The request timeout. A frozen server accepts connections but never responds. */
const REQUEST_TIMEOUT_MS = 15_000;
/** The delay after a response, as a multiple of the time that the server spent on it. */
const DELAY_FACTOR = 160;
const DELAY_MS_MAX = 20_000;
/** The number of unused polls that stay cached, so that going back shows a page immediately. */
const KEPT_MAX = 40;

type Load<T> = (signal: AbortSignal) => Promise<T>;

/** The fastest response so far, which serves as an estimate of the network latency. */
let fastestMs = Infinity;

export class Poll<T> {
  readonly #value = signal<T | undefined>(undefined);
  readonly #error = signal<ApiError | undefined>(undefined);
  readonly #everyMs: number;
  load: Load<T> | undefined;
  users = 0;
  #text: string | undefined;
  #unchanged = 0;
  #running: AbortController | undefined;
  #timer: number | undefined;

  constructor(everyMs: number) {
    this.#everyMs = everyMs;
  }

  /** The last value received. It is kept if a later request fails. */
  get value(): T | undefined {
    return this.#value.value;
  }

  get error(): ApiError | undefined {
    return this.#error.value;
  }

  readonly refresh = (): void => {
    this.#unchanged = 0;
    void this.#fetch();
  };

  stop(): void {
    clearTimeout(this.#timer);
    this.#running?.abort();
  }

  async #fetch(): Promise<void> {
    this.stop();
    if (this.users === 0 || this.load === undefined) return;
    if (document.hidden && this.#text !== undefined) return;
    const { signal: ended } = (this.#running = new AbortController());
    const began = performance.now();
    let waitMs: number;
    try {
      const value = await this.load(
        AbortSignal.any([ended, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]),
      );
      if (ended.aborted) return;
      waitMs = this.#handleResponse(value, performance.now() - began);
    } catch (error) {
      if (ended.aborted) return;
      this.#error.value = toApiError(error);
      waitMs = Math.min(this.#everyMs, IDLE_MS);
    }
    if (waitMs < Infinity) this.#timer = setTimeout(() => void this.#fetch(), waitMs);
  }

  /** Stores a response and returns the delay until the next request. */
  #handleResponse(value: T, tookMs: number): number {
    const text = JSON.stringify(value);
    const isFirst = this.#text === undefined;
    this.#unchanged = text === this.#text ? this.#unchanged + 1 : 0;
    if (text !== this.#text) this.#value.value = value;
    this.#text = text;
    this.#error.value = undefined;
    fastestMs = Math.min(fastestMs, tookMs);
    // Ignore the duration of the first request, which queued behind the page's other requests.
    const restMs = isFirst ? 0 : Math.min((tookMs - fastestMs) * DELAY_FACTOR, DELAY_MS_MAX);
    return Math.max(this.#everyMs, this.#unchanged >= 5 ? IDLE_MS : 0, restMs);
  }
}

const polls = new Map<string, Poll<unknown>>();

/**
 * Returns the shared poll identified by `key`. Without `load`, no request is sent. If `everyMs` is
 * Infinity, the data is reloaded only on a refresh, such as after a user action.
 */
export function usePoll<T>(key: unknown, load: Load<T> | undefined, everyMs = BUSY_MS): Poll<T> {
  const name = JSON.stringify([
    session.value?.user,
    urlParam("namespace"),
    key,
    !load,
    `${everyMs}`,
  ]);
  const poll = (polls.get(name) as Poll<T> | undefined) ?? new Poll<T>(everyMs);
  polls.set(name, poll as Poll<unknown>);
  poll.load = load;
  useEffect(() => {
    if (poll.users++ === 0) poll.refresh();
    return () => {
      if (--poll.users === 0) poll.stop();
      const unused = [...polls].filter(([, { users }]) => users === 0);
      for (const [old] of unused.slice(0, -KEPT_MAX)) polls.delete(old);
    };
  }, [poll]);
  return poll;
}

/** Polls an API operation. No request is sent if the user lacks permission for it. */
export function useApiPoll<Name extends OperationName>(
  name: Name,
  given: ApiParams<Name>,
  everyMs?: number,
): Poll<ApiResponse<Name>> {
  const load = hasPermission(name)
    ? (ended: AbortSignal) => callApi(name, given, ended)
    : undefined;
  return usePoll([name, given], load, everyMs);
}

/** Counts the changes that were made from this page. */
export const mutationCount = signal(0);

export function refreshAll(): void {
  for (const poll of polls.values()) poll.refresh();
}

export function refreshAfterMutation(): void {
  mutationCount.value++;
  refreshAll();
}

document.addEventListener("visibilitychange", () => document.hidden || refreshAll());
