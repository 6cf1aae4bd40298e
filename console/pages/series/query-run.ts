/** Runs the editor's query. Starting a new run cancels the previous run. */
import { signal } from "@preact/signals";
import { queryResults } from "../../api/influxql.ts";
import { promqlResults } from "../../api/promql.ts";
import type { PromqlRange } from "../../api/promql.ts";
import type { StatementResult } from "../../api/series-results.ts";
import { ApiError, toApiError } from "../../api/request.ts";
import { ResultAccumulator, SERIES_MAX } from "./result-accumulator.ts";
import type { LiveUpdateOptions } from "./result-accumulator.ts";
import { errorPosition } from "./statement.ts";
import type { ExpandedQuery } from "./statement.ts";

export interface QueryOutcome {
  /**
   * The last successful result. It is kept while the next run is in progress and if that run fails.
   */
  readonly answer?: ResultAccumulator | undefined;
  /** The bounds of the time range that the result covers. */
  readonly ends?: readonly number[] | undefined;
  readonly tookMs?: number | undefined;
  readonly isRunning?: boolean;
  readonly error?: ApiError;
  readonly errorAt?: number | undefined;
}

export interface EditorQuery extends ExpandedQuery {
  /** It is set if the text is PromQL. */
  readonly promql?: PromqlRange | undefined;
}

export class QueryRun {
  readonly outcome = signal<QueryOutcome>({});
  #running: AbortController | undefined;

  stop(): void {
    this.#running?.abort();
    this.outcome.value = { ...this.outcome.peek(), isRunning: false };
  }

  async start(query: EditorQuery, database: string | undefined, ends: number[]): Promise<void> {
    this.#running?.abort();
    const { signal: ended } = (this.#running = new AbortController());
    const { answer: oldAnswer, ends: oldEnds, tookMs } = this.outcome.peek();
    const old = { answer: oldAnswer, ends: oldEnds, tookMs };
    this.outcome.value = { ...old, isRunning: true };
    const answer = new ResultAccumulator();
    const began = performance.now();
    const asked = { text: query.text, database, signal: ended };
    const results = query.promql
      ? promqlResults(asked, { ...query.promql, limit: SERIES_MAX })
      : queryResults(asked);
    try {
      for await (const result of results) {
        answer.add(result);
        if (answer.cut !== undefined) break;
      }
      this.outcome.value = { answer, ends, tookMs: performance.now() - began };
    } catch (thrown) {
      if (ended.aborted) return;
      const error = toApiError(thrown);
      this.outcome.value = { ...old, error, errorAt: errorPosition(error.message, query) };
    }
  }

  /** Merges results from a live query into the current outcome. */
  update(
    sent: readonly StatementResult[],
    streamed: LiveUpdateOptions & Pick<QueryOutcome, "ends">,
  ): void {
    const { answer = new ResultAccumulator(), tookMs } = this.outcome.peek();
    for (const result of sent) answer.update(result, streamed);
    const failure = sent.find(({ error }) => error !== undefined)?.error;
    const error = failure && { error: new ApiError("", failure) };
    this.outcome.value = { answer, ends: streamed.ends, tookMs, ...error };
  }
}
