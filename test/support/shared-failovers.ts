/**
 * Failovers that several tests go through together, because starting a server costs more than what
 * each test does. The tests run concurrently. The next failover happens when every test that is
 * still running has asked for it, so each test decides in which state it meets the failover.
 */
import assert from "node:assert/strict";
import type { ServerTurns } from "./server-turns.ts";

export interface FailoverSteps<T> {
  /** Runs when all tests have asked; the server ends when it has resolved. */
  readonly before?: () => Promise<unknown>;
  /** Is called when no server runs. The failover resolves with its result. */
  readonly meanwhile?: () => Promise<T>;
}

/** Resolves when the next server is ready. */
export type Failover = <T = undefined>(steps?: FailoverSteps<T>) => Promise<T | undefined>;

interface Request {
  readonly before: FailoverSteps<unknown>["before"];
  readonly onDown: () => void;
  readonly onOver: (over: Promise<void>) => void;
}

export class SharedFailovers {
  readonly #turns: ServerTurns;
  readonly #signals: NodeJS.Signals[];
  readonly #requests: Request[] = [];
  #running = 0;

  /** `signals`: how the servers are ended, in order. */
  constructor(turns: ServerTurns, signals: readonly NodeJS.Signals[]) {
    this.#turns = turns;
    this.#signals = [...signals];
  }

  /** Tests that take part must begin in the same turn of the event loop. */
  async join(run: (failover: Failover) => Promise<void>): Promise<void> {
    this.#running++;
    try {
      // So that the others have joined before this one asks for a failover.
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
