/**
 * Runs continuous queries without GROUP BY time, which copy rows as their points are written.
 *
 *   feed ──▶ SELECT over the points of the queued writes ──▶ target ──▶ position
 *
 * The position, the last record that was copied, is saved in the query's row once a second, and the
 * log is retained from there. After a restart the last second may be copied again, which is
 * harmless because the points overwrite themselves in the same order. A BACKFILL is copied first.
 */
import { CronosError, toCronosError } from "../../../base/errors.ts";
import type { NamedCatalogObject } from "../../../models/series/catalog/catalog-objects.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import { backgroundPacerOf } from "../../../ports/background-pacer.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import { queryOwnerDeniedError } from "./continuous-runner.ts";
import type { StoredContinuousQuery } from "../state/definition-contents.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import type { SeriesFeedPoints } from "../results/feed-item.ts";
import { TaskLagLogger } from "../results/task-report.ts";
import type { SeriesTaskStatus } from "../results/task-report.ts";
import type { ReadsMeasurementPredicate } from "../results/statement-sources.ts";
import type { WriteFeedTaskOptions } from "./feed-consumer.ts";
import { WriteFeedConsumer } from "./feed-consumer.ts";

/** The retry delay after a transient failure, such as a full disk. */
const RETRY_MS = 1000;
/** Starting a query takes about as long as reading this many bytes of rows. */
const START_COST = 1024;

/**
 * The executable form of a continuous query without GROUP BY time, which copies rows to its target.
 * Its copy functions resolve with an error message if the target rejected points.
 */
export interface PointCopyQueryPlan {
  readonly reads: ReadsMeasurementPredicate;
  readonly copy: (fed: SeriesFeedPoints) => Promise<string | undefined>;
  readonly copySpan: (span: TimeSpan) => Promise<string | undefined>;
  /** Yields the time spans that BACKFILL must copy, oldest first. */
  readonly past: () => AsyncIterable<TimeSpan>;
}

export interface PointCopyQueryRunnerOptions extends WriteFeedTaskOptions<StoredContinuousQuery> {
  /** Plans a query. Throws if it cannot run with the current catalog. */
  readonly plan: (text: string) => PointCopyQueryPlan;
}

type Query = NamedCatalogObject<StoredContinuousQuery>;

export class PointCopyQueryRunner {
  readonly #options: PointCopyQueryRunnerOptions;
  readonly #running = new Map<string, PointCopyQuery>();
  /**
   * The queries that currently cannot be planned, with the error and the Unix ms of the first
   * failure.
   */
  readonly #waiting = new Map<string, { readonly since: number; readonly error: string }>();
  /** The queries that start() has not reached yet. */
  #unstarted = new Map<string, Query>();
  #started: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: PointCopyQueryRunnerOptions) {
    this.#options = options;
  }

  /** Starts the stored queries in slices. Must be called before changed(). */
  start(): Promise<void> {
    this.#unstarted = this.#defined();
    const steps = forEachInSteps(this.#unstarted, ([key, query]) => {
      this.#unstarted.delete(key);
      this.#start(key, query);
      return START_COST;
    });
    return (this.#started = runInSlices(steps, this.#options.clock));
  }

  #defined(): Map<string, Query> {
    const defined = new Map<string, Query>();
    for (const query of this.#options.definitions.list()) {
      if (query.content.copies === true) defined.set(keyOf(query), query);
    }
    return defined;
  }

  /** Starts newly defined queries and stops dropped ones. */
  changed(): void {
    if (this.#isClosed) return;
    const wanted = this.#defined();
    for (const key of this.#unstarted.keys()) if (!wanted.has(key)) this.#unstarted.delete(key);
    for (const [key, copying] of this.#running) {
      if (wanted.has(key)) continue;
      this.#running.delete(key);
      void copying.stop();
    }
    for (const key of this.#waiting.keys()) if (!wanted.has(key)) this.#waiting.delete(key);
    for (const copying of this.#running.values()) copying.wake();
    for (const [key, query] of wanted) {
      if (!this.#running.has(key) && !this.#unstarted.has(key)) this.#start(key, query);
    }
  }

  #start(key: string, query: Query): void {
    try {
      this.#running.set(key, new PointCopyQuery(this.#options, query));
      this.#waiting.delete(key);
    } catch (error) {
      const { message } = toCronosError(error);
      const known = this.#waiting.get(key);
      if (known?.error === message) return;
      const since = known?.since ?? this.#options.clock.now();
      this.#waiting.set(key, { since, error: message });
      this.#options.warn(`Continuous query ${this.#options.shown(query)} waits: ${message}`);
    }
  }

  /** Copies the rows of a time range to the query's target now, for RUN CONTINUOUS QUERY. */
  async runNow({ databaseId, name }: Omit<Query, "content">, span: TimeSpan): Promise<void> {
    await this.#started;
    for (const copying of this.#running.values()) {
      const query = copying.definition;
      if (query.databaseId === databaseId && query.name === name) await copying.runNow(span);
    }
  }

  stateOf(query: Query): SeriesTaskStatus {
    const key = keyOf(query);
    const waiting = this.#waiting.get(key);
    if (waiting === undefined) return this.#running.get(key)?.state ?? { lagMs: 0 };
    const lagMs = this.#options.clock.now() - waiting.since;
    return { lagMs, error: `waits: ${waiting.error}` };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#unstarted.clear();
    await Promise.all(Array.from(this.#running.values(), (copying) => copying.stop()));
    this.#running.clear();
  }
}

function keyOf({ databaseId, name, content }: Query): string {
  return `${databaseId} ${name} ${content.text}`;
}

class PointCopyQuery extends WriteFeedConsumer<StoredContinuousQuery> {
  readonly #options: PointCopyQueryRunnerOptions;
  readonly #plan: PointCopyQueryPlan;
  readonly #ended: Promise<void>;
  /** Serializes the writes to the target, so that a point's newer value is always written last. */
  readonly #copies = new SerialQueue();

  constructor(options: PointCopyQueryRunnerOptions, query: Query) {
    const plan = options.plan(query.content.text);
    super(options, query, { saved: query.content.seen, reads: plan.reads });
    this.#options = options;
    this.#plan = plan;
    this.#ended = this.#run();
  }

  runNow(span: TimeSpan): Promise<void> {
    return this.#copies.run(async () => {
      const refusal = this.#options.refusal?.(this.definition);
      if (refusal !== undefined) throw queryOwnerDeniedError(refusal);
      const refused = await this.#plan.copySpan(span);
      if (refused !== undefined) throw new CronosError("INVALID_ARGUMENT", refused);
    });
  }

  override async stop(): Promise<void> {
    await super.stop();
    await this.#ended;
  }

  async #run(): Promise<void> {
    const { shown, warn } = this.#options;
    const title = `Continuous query ${shown(this.definition)}`;
    const lag = new TaskLagLogger(title, warn);
    try {
      await this.mayRun();
      if (this.definition.content.done === "") await this.#backfill();
      for await (const fed of this.reader) {
        if (fed.kind === "gap") warn(`${title} missed points: it was behind for too long`);
        else await this.#copyWithRetries(() => this.#plan.copy(fed));
        if (this.isStopped) return;
        lag.check(this.reader.lagMs);
        this.saveSoon();
      }
    } catch (error) {
      this.problem = `ended: ${toCronosError(error).message}`;
      warn(`${title} ${this.problem}`);
    }
  }

  async #backfill(): Promise<void> {
    for await (const span of this.#plan.past()) {
      await this.#copyWithRetries(() => this.#plan.copySpan(span));
      if (this.isStopped) return;
    }
    await this.#save({ done: String(this.saved) });
  }

  /**
   * Calls `copy`, and retries it after transient errors. After a permanent error, it logs a warning
   * and skips the rows.
   */
  async #copyWithRetries(copy: () => Promise<string | undefined>): Promise<void> {
    while (await this.mayRun()) {
      try {
        await backgroundPacerOf(this.#options.clock).admit();
        if (this.isStopped) return;
        await this.#copies.run(async () => this.#report(await copy()));
        return;
      } catch (error) {
        const { kind, message, retryAfterMs = RETRY_MS } = toCronosError(error);
        this.#report(message);
        if (kind !== "retry") return;
        await this.pause(retryAfterMs);
      }
    }
  }

  /** Records the current problem, and logs it if it has changed. */
  #report(refused: string | undefined): void {
    if (refused !== undefined && refused !== this.problem) {
      const { shown, warn } = this.#options;
      warn(`Continuous query ${shown(this.definition)}: ${refused}`);
    }
    this.problem = refused;
  }

  protected savePosition(): Promise<void> {
    return this.#save({ seen: this.reader.position }).catch((error: unknown) => {
      this.#report(`its position is not saved: ${toCronosError(error).message}`);
    });
  }

  async #save(change: Partial<StoredContinuousQuery>): Promise<void> {
    const { shard, definitions } = this.#options;
    const { databaseId, name } = this.definition;
    await shard.execute((tx) => {
      const content = definitions.get(databaseId, name);
      if (content?.text !== this.definition.content.text) return;
      definitions.saveProgress(tx, { databaseId, name, content: { ...content, ...change } });
    });
    this.saved = change.seen ?? this.saved;
  }
}
