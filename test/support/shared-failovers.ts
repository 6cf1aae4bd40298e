/**
 * Lets concurrent tests share failovers, because starting a server costs more than each test does.
 * A failover starts once every running test has requested it, so each test controls the state that
 * it is in at that moment.
 */
import assert from "node:assert/strict";
import type { RotatingServers } from "./rotating-servers.ts";

export interface FailoverSteps<T> {
  /** Runs after all tests have requested the failover, just before the server is stopped. */
  readonly before?: () => Promise<unknown>;
  /** Runs while no server is up. Its result becomes the result of the failover. */
  readonly meanwhile?: () => Promise<T>;
}

/** Requests a failover and resolves when the next server is ready. */
export type Failover = <T = undefined>(steps?: FailoverSteps<T>) => Promise<T | undefined>;

interface Request {
  readonly before: FailoverSteps<unknown>["before"];
  readonly onDown: () => void;
  readonly onOver: (over: Promise<void>) => void;
}

export class SharedFailovers {
  readonly #turns: RotatingServers;
  readonly #signals: NodeJS.Signals[];
  readonly #requests: Request[] = [];
  #running = 0;

  /** `signals` lists the signal that stops the server in each successive failover. */
  constructor(turns: RotatingServers, signals: readonly NodeJS.Signals[]) {
    this.#turns = turns;
    this.#signals = [...signals];
  }

  /** Runs a participating test. All tests must join in the same tick of the event loop. */
  async join(run: (failover: Failover) => Promise<void>): Promise<void> {
    this.#running++;
    try {
      // Let the other tests join before this one requests a failover.
      await new Promise(setImmediate);
      await run((steps = {}) => this.#request(steps));
    } finally {
      this.#running--;
      this.#startIfAllWait();
    }
  }

  async #request<T>({ before, meanwhile }: FailoverSteps<T>): Promise<T | undefined> {
    let result: Promise<T> | undefined;
    const onDown = (): void => {
      result = meanwhile?.();
      // The caller gets the error below, when the next server is ready.
      result?.catch(() => {});
    };
    await new Promise<void>((onOver) => {
      this.#requests.push({ before, onDown, onOver });
      this.#startIfAllWait();
    });
    return result;
  }

  #startIfAllWait(): void {
    if (this.#running === 0 || this.#requests.length < this.#running) return;
    const requests = this.#requests.splice(0);
    const over = this.#failOver(requests);
    for (const { onOver } of requests) onOver(over);
  }

  async #failOver(requests: readonly Request[]): Promise<void> {
    await Promise.all(requests.map(({ before }) => before?.()));
    await this.#turns.end(this.#signals.shift() ?? assert.fail("No failover is left"));
    for (const { onDown } of requests) onDown();
    await this.#turns.begin();
  }
}
