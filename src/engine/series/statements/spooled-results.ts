/**
 * Lets the results of a statement continue from a temporary file when a slow client makes its
 * snapshot costly. See common/read-spooler.ts.
 */
import { deserialize, serialize } from "node:v8";
import { Spool } from "../../common/read-spooler.ts";
import type { ReadSpooler } from "../../common/read-spooler.ts";
import type { ResultSeries } from "../results/query-result.ts";

type Step = IteratorResult<ResultSeries, void>;

export function spoolResultsWhenIdle(
  spooler: ReadSpooler | undefined,
  results: AsyncIterable<ResultSeries>,
): AsyncIterable<ResultSeries> {
  return spooler === undefined ? results : new SpooledResults(spooler, results);
}

class SpooledResults implements AsyncIterableIterator<ResultSeries, void> {
  readonly #results: AsyncIterator<ResultSeries>;
  readonly #spool: Spool;

  constructor(spooler: ReadSpooler, source: AsyncIterable<ResultSeries>) {
    const results = (this.#results = source[Symbol.asyncIterator]());
    this.#spool = new Spool(spooler, {
      spansShards: true,
      readAhead: async () => {
        const step = await results.next();
        return step.done === true ? undefined : serialize(step.value);
      },
      dropSnapshot: () => false,
      close: () => void results.return?.().catch(() => {}),
    });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<Step> {
    const spool = this.#spool;
    try {
      while (!spool.hasBlocks && spool.reading !== undefined) await spool.reading;
      const step = spool.isDirect ? await this.#readDirectly() : this.#take();
      if (step.done === true) spool.close();
      return step;
    } catch (error) {
      spool.close();
      throw error;
    }
  }

  async #readDirectly(): Promise<Step> {
    this.#spool.beginDirectRead();
    const step = await this.#results.next();
    this.#spool.endDirectRead();
    return step;
  }

  #take(): Step {
    this.#spool.touch();
    const block = this.#spool.take();
    if (block === undefined) return { done: true, value: undefined };
    return { done: false, value: deserialize(block) as ResultSeries };
  }

  async return(): Promise<Step> {
    this.#spool.close();
    await this.#results.return?.();
    return { done: true, value: undefined };
  }
}
