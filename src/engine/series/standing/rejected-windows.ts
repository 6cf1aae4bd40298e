/**
 * Tracks the windows of continuous queries whose results the target rejected, such as floats for an
 * integer field. Retries begin with one window, and double in size while they succeed.
 */
import type { TimeSpan } from "./continuous-schedule.ts";
import { LateWindowTracker } from "./late-windows.ts";

export class RejectedWindowRetryQueue {
  readonly #groups = new LateWindowTracker();
  /**
   * The time at which each query's next retry begins, so that a permanently rejected window does
   * not block the others.
   */
  readonly #next = new Map<string, bigint>();

  get isEmpty(): boolean {
    return this.#groups.isEmpty;
  }

  of(query: string): readonly TimeSpan[] {
    return this.#groups.of(query);
  }

  add(query: string, span: TimeSpan): void {
    this.#groups.add(query, [span]);
  }

  /** Removes a time span that no longer needs a retry. */
  remove(query: string, { from, to }: TimeSpan): void {
    const rest = this.#groups.take(query).flatMap((span) => [
      { from: span.from, to: span.to < from ? span.to : from },
      { from: span.from > to ? span.from : to, to: span.to },
    ]);
    this.#groups.add(
      query,
      rest.filter((span) => span.to > span.from),
    );
  }

  /** Discards the rejected windows of the queries that are not in `queries`. */
  keepOnly(queries: ReadonlySet<string>): void {
    this.#groups.keepOnly(queries);
    for (const query of this.#next.keys()) if (!queries.has(query)) this.#next.delete(query);
  }

  /**
   * Retries windows until one is rejected again. `write` must resolve with whether all results were
   * accepted.
   */
  async retry(
    query: string,
    { interval, groupsMax }: { readonly interval: bigint; readonly groupsMax: bigint },
    write: (span: TimeSpan) => Promise<boolean>,
  ): Promise<void> {
    for (let count = 1n; ; count = count * 2n < groupsMax ? count * 2n : groupsMax) {
      const spans = this.of(query);
      const at = this.#next.get(query);
      const span = spans.find(({ to }) => at !== undefined && to > at) ?? spans[0];
      if (span === undefined) break;
      const from = at !== undefined && at > span.from && at < span.to ? at : span.from;
      const most = from + count * interval;
      const part = { from, to: most < span.to ? most : span.to };
      this.#next.set(query, part.to);
      if (!(await write(part))) return;
      this.remove(query, part);
    }
    this.#next.delete(query);
  }
}
