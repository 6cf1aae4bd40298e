/**
 * Keeps the order of calls while their route changes: on the new connection, a call could overtake
 * earlier ones. Calls on other routes neither wait nor are awaited, because their shard may be frozen.
 */
import type { Clock } from "../ports/clock.ts";
import { awaitWithTimeout } from "../ports/sleep.ts";

const SWITCH_MS_MAX = 1_000;

type RouteFilter = (route: string) => boolean;

export class RouteSwitch {
  readonly #clock: Clock;
  /** The number of calls in progress on each route. */
  readonly #calls = new Map<string, number>();
  #pending: { readonly isChanged: RouteFilter; readonly done: Promise<void> } | undefined;
  #onIdleRoute: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the promise that a new call must await, if its route is changing. */
  waitOf(route: string): Promise<void> | undefined {
    return this.#pending?.isChanged(route) === true ? this.#pending.done : undefined;
  }

  async track<T>(route: string, call: Promise<T>): Promise<T> {
    this.#calls.set(route, (this.#calls.get(route) ?? 0) + 1);
    try {
      return await call;
    } finally {
      const left = (this.#calls.get(route) ?? 1) - 1;
      if (left > 0) this.#calls.set(route, left);
      else if (this.#calls.delete(route)) this.#onIdleRoute?.();
    }
  }

  /** Calls `change` when the changing routes are idle, or gives up after a timeout. */
  async run(isChanged: RouteFilter, change: () => void): Promise<void> {
    const isIdle = (): boolean => ![...this.#calls.keys()].some(isChanged);
    if (isIdle()) return change();
    const idle = new Promise<void>((resolve) => {
      this.#onIdleRoute = () => void (isIdle() && resolve());
    });
    const done = awaitWithTimeout(this.#clock, SWITCH_MS_MAX, idle);
    this.#pending = { isChanged, done };
    // This await is registered first, so the switch ends just before the waiting calls resume. No
    // later call can overtake them.
    await done;
    this.#pending = this.#onIdleRoute = undefined;
    return isIdle() ? change() : undefined;
  }
}
