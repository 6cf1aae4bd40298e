/**
 * The continuous queries with GROUP BY time: their definitions, their in-memory state, and the
 * queue that keeps scheduled runs and recomputations from overlapping.
 */
import { toCronosError } from "../../../base/errors.ts";
import type { ErrorKind } from "../../../base/errors.ts";
import type { LogIndex } from "../../../base/ids.ts";
import { getOrCreate } from "../../../base/maps.ts";
import type { NamedCatalogObject } from "../../../models/series/catalog/catalog-objects.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import { backgroundPacerOf } from "../../../ports/background-pacer.ts";
import { runOverlapping } from "./run-overlapping.ts";
import type { ContinuousQueryPlan } from "./continuous-plan.ts";
import type { StoredContinuousQuery } from "../state/definition-contents.ts";
import type { MeasurementInPolicy } from "../results/readers-by-measurement.ts";
import type { TaskLagLogger } from "../results/task-report.ts";
import type { WriteFeedTaskOptions } from "./feed-consumer.ts";
import { seriesTaskKey } from "../results/task-owners.ts";

export interface ContinuousRunnerOptions extends WriteFeedTaskOptions<StoredContinuousQuery> {
  /** Plans a query. If it throws, the query is tried again at its next scheduled time. */
  readonly plan: (text: string) => ContinuousQueryPlan;
  /** Returns true if the queries with these texts must not overlap. */
  readonly dependsOnOrder: (a: string, b: string) => boolean;
  /** Returns the queries that may read any of these measurements. */
  readonly readersOf: (places: readonly MeasurementInPolicy[]) => Iterable<ContinuousQueryId>;
}

export interface ContinuousQueryId {
  readonly databaseId: number;
  readonly name: string;
}

type Row = NamedCatalogObject<StoredContinuousQuery>;

export interface ContinuousQueryTurn {
  readonly query: ContinuousQueryId;
  readonly content: StoredContinuousQuery;
  /** Lets the next query begin, so no SELECT may follow. It may be called several times. */
  readonly onRead: () => void;
}

/** The in-memory state of one query. */
export interface ContinuousQueryState {
  /**
   * The progress that the current run will save: its own time (`ran`), and the time up to which it
   * computes windows (`done`).
   */
  inProgress?: { readonly ran: bigint; readonly done: bigint } | undefined;
  /**
   * What the last run covered: all writes up to log record `index`, in the windows starting at
   * `from`. Those writes do not count as late.
   */
  counted?: { readonly index: LogIndex; readonly from: bigint };
  /** The time at which to continue a run that exceeded `WINDOWS_PER_RUN_MAX`. */
  reached?: bigint | undefined;
  /** The Unix ms at which to retry after a failure. */
  retryAt?: number | undefined;
  /** The Unix ms since which all runs have failed. */
  failingSince?: number | undefined;
  /** The Unix ms since which late points have been missing from the results. */
  lateSince?: number | undefined;
  /** The Unix ms since which the target has been rejecting results. */
  rejectedSince?: number | undefined;
  /** The problem that was logged last. */
  problem?: string | undefined;
  lag?: TaskLagLogger;
}

export class ContinuousQueryRegistry {
  readonly #options: ContinuousRunnerOptions;
  readonly #states = new Map<string, ContinuousQueryState>();
  /** The background error that was logged last. It is cleared when a row is saved. */
  #backgroundError: string | undefined;
  /** Serializes the rounds, each of which runs a query at most once. */
  readonly #queue = new SerialQueue();
  #isClosed = false;

  constructor(options: ContinuousRunnerOptions) {
    this.#options = options;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  list(): readonly Row[] {
    return this.#options.definitions.list().filter(({ content }) => content.copies !== true);
  }

  plan({ text }: StoredContinuousQuery): ContinuousQueryPlan {
    return this.#options.plan(text);
  }

  stateOf(query: ContinuousQueryId): ContinuousQueryState {
    const key = seriesTaskKey(query);
    return getOrCreate(this.#states, key, () => ({}));
  }

  findState(key: string): ContinuousQueryState | undefined {
    return this.#states.get(key);
  }

  /** Discards the state of the queries that are not in `keys`. */
  keepOnly(keys: ReadonlySet<string>): void {
    for (const key of this.#states.keys()) if (!keys.has(key)) this.#states.delete(key);
  }

  /** Records a query's current problem, and logs it if it has changed. */
  reportProblem(query: ContinuousQueryId, problem: string | undefined): void {
    const runs = this.stateOf(query);
    if (problem !== undefined && problem !== runs.problem) {
      this.#options.warn(`Continuous query ${this.#options.shown(query)} ${problem}`);
    }
    runs.problem = problem;
  }

  /**
   * Calls `run`. If it fails, reports the error as the query's problem and resolves with the
   * error's kind.
   */
  async reportingFailure(
    query: ContinuousQueryId,
    run: () => Promise<void>,
  ): Promise<ErrorKind | undefined> {
    try {
      await run();
      return undefined;
    } catch (error) {
      const { message, kind } = toCronosError(error);
      this.reportProblem(query, `failed: ${message}`);
      return kind;
    }
  }

  enqueue(run: () => Promise<void>): Promise<void> {
    return this.#queue.run(() => (this.#isClosed ? undefined : run()));
  }

  /** Like enqueue(), but logs errors instead of rejecting. */
  async enqueueInBackground(run: () => Promise<void>): Promise<void> {
    try {
      await this.enqueue(run);
    } catch (error) {
      const { kind, message } = toCronosError(error);
      if (kind === "closed" || message === this.#backgroundError) return;
      this.#backgroundError = message;
      this.#options.warn(`Continuous queries: ${message}`);
    }
  }

  /**
   * Runs the queries of a round that still exist at their turn, with their current rows. If one may
   * read or overwrite the results of another, they run one after the other, in the given order.
   */
  runEach(rows: Iterable<Row>, run: (turn: ContinuousQueryTurn) => Promise<void>): Promise<void> {
    const { clock, definitions, dependsOnOrder } = this.#options;
    return runOverlapping(this.#untilClosed(rows), {
      pacer: backgroundPacerOf(clock),
      mustFollow: ({ content: a }, { content: b }) => dependsOnOrder(a.text, b.text),
      run: async ({ databaseId, name }, onRead) => {
        const content = definitions.get(databaseId, name);
        if (content === undefined || content.copies === true || this.#isClosed) return;
        await run({ query: { databaseId, name }, content, onRead });
      },
    });
  }

  *#untilClosed(rows: Iterable<Row>): Iterable<Row> {
    for (const row of rows) {
      if (this.#isClosed) return;
      yield row;
    }
  }

  clearBackgroundError(): void {
    this.#backgroundError = undefined;
  }

  /** Resolves when no run is in progress or queued. */
  async idle(): Promise<void> {
    await this.#queue.idle();
  }

  /** Makes the queue skip all runs that have not started yet. */
  close(): void {
    this.#isClosed = true;
  }
}
