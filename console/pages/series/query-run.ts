/** Runs the query of the editor. A new run ends the one before. */
import { signal } from "@preact/signals";
import { results } from "../../api/influxql.ts";
import type { Result } from "../../api/series-answers.ts";
import { ApiError, toApiError } from "../../api/request.ts";
import { Gathered } from "./gathered.ts";
import type { Streamed } from "./gathered.ts";
import { errorPosition } from "./statement.ts";
import type { Expanded } from "./statement.ts";

export interface Outcome {
  /** Stays while the next run is under way, and when that fails. */
  readonly answer?: Gathered | undefined;
  /** Of the time range that the answer is for. */
  readonly ends?: readonly number[] | undefined;
  readonly tookMs?: number | undefined;
  readonly isRunning?: boolean;
  readonly error?: ApiError;
  readonly errorAt?: number | undefined;
}

export class QueryRun {
  readonly outcome = signal<Outcome>({});
  #running: AbortController | undefined;

  stop(): void {
    this.#running?.abort();
    this.outcome.value = { ...this.outcome.peek(), isRunning: false };
  }

  async start(query: Expanded, database: string | undefined, ends: number[]): Promise<void> {
    this.#running?.abort();
    const { signal: ended } = (this.#running = new AbortController());
    const { answer: oldAnswer, ends: oldEnds, tookMs } = this.outcome.peek();
    const old = { answer: oldAnswer, ends: oldEnds, tookMs };
    this.outcome.value = { ...old, isRunning: true };
    const answer = new Gathered();
    const began = performance.now();
    try {
      for await (const result of results({ text: query.text, database, signal: ended })) {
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

  /** Adds what a stream has sent. */
  update(sent: readonly Result[], streamed: Streamed & Pick<Outcome, "ends">): void {
    const { answer = new Gathered(), tookMs } = this.outcome.peek();
    for (const result of sent) answer.update(result, streamed);
    const failure = sent.find(({ error }) => error !== undefined)?.error;
    const error = failure && { error: new ApiError("", failure) };
    this.outcome.value = { answer, ends: streamed.ends, tookMs, ...error };
  }
}
