/**
 * Continuous queries without GROUP BY time: rows are copied as their points are written.
 *
 *   feed ──▶ SELECT over the points of the writes that wait ──▶ target ──▶ position
 *
 * The position, the last record that was copied, is kept in the row of the query once a second, and
 * the log is held from there on. After a restart the last second may be copied again, in the same
 * order: points overwrite themselves. What BACKFILL requests is copied before everything else.
 */
import { CronosError, toCronosError } from "../../../base/errors.ts";
import { logIndex } from "../../../base/ids.ts";
import type { LogIndex } from "../../../base/ids.ts";
import type { Defined, Definitions } from "../../../models/series/catalog/definitions.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import { stoppedError } from "./continuous-runner.ts";
import type { ContinuousContent } from "../state/definition-contents.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import { GatheredFeed } from "../results/gathered-feed.ts";
import type { FedPoints, SeriesFeed } from "../results/series-feed.ts";
import { LagWarnings } from "../results/standing-report.ts";
import type { ShowDefined, StandingState } from "../results/standing-report.ts";
import type { Reads } from "../results/statement-places.ts";

const POSITION_MS = 1000;
/** After a failure that may pass, such as a full disk. */
const RETRY_MS = 1000;

/** A query as it copies. Each of its functions resolves with what the target rejected. */
export interface CopyPlan {
  readonly reads: Reads;
  readonly copy: (fed: FedPoints) => Promise<string | undefined>;
  readonly copySpan: (span: TimeSpan) => Promise<string | undefined>;
  /** The spans of BACKFILL, oldest first. */
  readonly past: () => AsyncIterable<TimeSpan>;
}

export interface ContinuousCopierOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly feed: SeriesFeed;
  readonly definitions: Definitions<ContinuousContent>;
  /** Throws if the query cannot be run as things are. */
  readonly plan: (text: string) => CopyPlan;
  /** Why a query may not copy now; undefined: it may. Call changed() when that changes. */
  readonly refusal?: (query: Omit<Query, "content">) => string | undefined;
  /** As messages name it. */
  readonly shown: ShowDefined;
  readonly warn: (message: string) => void;
}

type Query = Defined<ContinuousContent>;

export class ContinuousCopier {
  readonly #options: ContinuousCopierOptions;
  readonly #running = new Map<string, CopyingQuery>();
  /** Those that cannot be planned as things are: since when (Unix ms), and why. */
  readonly #waiting = new Map<string, { readonly since: number; readonly error: string }>();
  #isClosed = false;

  constructor(options: ContinuousCopierOptions) {
    this.#options = options;
  }

  /** Starts what is defined and does not run, stops what is no longer defined. */
  changed(): void {
    if (this.#isClosed) return;
    const wanted = new Map<string, Query>();
    for (const query of this.#options.definitions.list()) {
      if (query.content.copies === true) wanted.set(keyOf(query), query);
    }
    for (const [key, copying] of this.#running) {
      if (wanted.has(key)) continue;
      this.#running.delete(key);
      void copying.stop();
    }
    for (const key of this.#waiting.keys()) if (!wanted.has(key)) this.#waiting.delete(key);
    for (const copying of this.#running.values()) copying.look();
    for (const [key, query] of wanted) {
      if (this.#running.has(key)) continue;
      try {
        this.#running.set(key, new CopyingQuery(this.#options, query));
        this.#waiting.delete(key);
      } catch (error) {
        const { message } = toCronosError(error);
        const known = this.#waiting.get(key);
        if (known?.error === message) continue;
        const since = known?.since ?? this.#options.clock.now();
        this.#waiting.set(key, { since, error: message });
        this.#options.warn(`Continuous query ${this.#options.shown(query)} waits: ${message}`);
      }
    }
  }

  /** Copies a span now, for RUN CONTINUOUS QUERY. */
  async runNow({ databaseId, name }: Omit<Query, "content">, span: TimeSpan): Promise<void> {
    for (const copying of this.#running.values()) {
      const { query } = copying;
      if (query.databaseId === databaseId && query.name === name) await copying.runNow(span);
    }
  }

  stateOf(query: Query): StandingState {
    const key = keyOf(query);
    const waiting = this.#waiting.get(key);
    if (waiting === undefined) return this.#running.get(key)?.state ?? { lagMs: 0 };
    const lagMs = this.#options.clock.now() - waiting.since;
    return { lagMs, error: `waits: ${waiting.error}` };
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(Array.from(this.#running.values(), (copying) => copying.stop()));
    this.#running.clear();
  }
}

function keyOf({ databaseId, name, content }: Query): string {
  return `${databaseId} ${name} ${content.text}`;
}

class CopyingQuery {
  readonly query: Query;
  readonly #options: ContinuousCopierOptions;
  readonly #plan: CopyPlan;
  readonly #reader: GatheredFeed;
  readonly #release: () => void;
  readonly #ended: Promise<void>;
  /** The position that is in the row. */
  #kept: number;
  #timer: Timer | undefined;
  /** Copies follow each other: a later value of a point must be written later. */
  #copying: Promise<void> = Promise.resolve();
  #refused: string | undefined;
  #isStopped = false;
  #wake: (() => void) | undefined;

  constructor(options: ContinuousCopierOptions, query: Query) {
    this.query = query;
    this.#options = options;
    this.#plan = options.plan(query.content.text);
    this.#kept = query.content.seen;
    const written = options.feed.read(logIndex(this.#kept + 1), this.#plan.reads);
    this.#reader = new GatheredFeed(written, options.clock);
    this.#release = options.shard.holdLog(() => this.#firstNeeded());
    this.#ended = this.#run();
  }

  runNow(span: TimeSpan): Promise<void> {
    return this.#inTurn(async () => {
      const refusal = this.#options.refusal?.(this.query);
      if (refusal !== undefined) throw stoppedError(refusal);
      const refused = await this.#plan.copySpan(span);
      if (refused !== undefined) throw new CronosError("INVALID_ARGUMENT", refused);
    });
  }

  get state(): StandingState {
    return { lagMs: this.#reader.lagMs, error: this.#refused };
  }

  /** It may be allowed what it was not. */
  look(): void {
    this.#wake?.();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#release();
    this.#timer?.cancel();
    this.#wake?.();
    void this.#reader.return?.();
    await this.#ended;
  }

  async #run(): Promise<void> {
    const { shown, warn } = this.#options;
    const title = `Continuous query ${shown(this.query)}`;
    const lag = new LagWarnings(title, warn);
    try {
      await this.#allowed();
      if (this.query.content.done === "") await this.#copyPast();
      for await (const fed of this.#reader) {
        if (fed.kind === "gap") warn(`${title} missed points: it was behind for too long`);
        else await this.#insist(() => this.#plan.copy(fed));
        if (this.#isStopped) return;
        lag.look(this.#reader.lagMs);
        this.#keepSoon();
      }
    } catch (error) {
      warn(`${title} ended: ${toCronosError(error).message}`);
    }
  }

  async #copyPast(): Promise<void> {
    for await (const span of this.#plan.past()) {
      await this.#insist(() => this.#plan.copySpan(span));
      if (this.#isStopped) return;
    }
    await this.#keep({ done: String(this.#kept) });
  }

  /**
   * Retries until it succeeds or fails for good: then a warning is logged, and the rows are
   * skipped.
   */
  async #insist(copy: () => Promise<string | undefined>): Promise<void> {
    while (!this.#isStopped) {
      await this.#allowed();
      if (this.#isStopped) return;
      try {
        await this.#inTurn(async () => this.#tell(await copy()));
        return;
      } catch (error) {
        const { kind, message, retryAfterMs = RETRY_MS } = toCronosError(error);
        this.#tell(message);
        if (kind !== "retry") return;
        await new Promise<void>((resolve) => {
          const timer = this.#options.clock.after(retryAfterMs, resolve);
          this.#wake = () => {
            timer.cancel();
            resolve();
          };
        });
      }
    }
  }

  /** Waits for as long as the query may not copy; the log is held for it meanwhile. */
  async #allowed(): Promise<void> {
    while (!this.#isStopped && this.#options.refusal?.(this.query) !== undefined) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  #inTurn(copy: () => Promise<void>): Promise<void> {
    const done = this.#copying.then(copy);
    this.#copying = done.catch(() => {});
    return done;
  }

  /** Logs a problem, once for as long as it is the same. */
  #tell(refused: string | undefined): void {
    if (refused !== undefined && refused !== this.#refused) {
      const { shown, warn } = this.#options;
      warn(`Continuous query ${shown(this.query)}: ${refused}`);
    }
    this.#refused = refused;
  }

  #firstNeeded(): LogIndex {
    // Records without points of the query move the position too.
    if (this.#reader.position > this.#kept) this.#keepSoon();
    return logIndex(this.#kept + 1);
  }

  #keepSoon(): void {
    if (this.#isStopped) return;
    this.#timer ??= this.#options.clock.after(POSITION_MS, () => {
      this.#timer = undefined;
      this.#keep({ seen: this.#reader.position }).catch((error: unknown) => {
        this.#tell(`its position is not saved: ${toCronosError(error).message}`);
      });
    });
  }

  async #keep(change: Partial<ContinuousContent>): Promise<void> {
    const { shard, definitions } = this.#options;
    const { databaseId, name } = this.query;
    await shard.execute((tx) => {
      const content = definitions.get(databaseId, name);
      if (content?.text !== this.query.content.text) return;
      definitions.put(tx, { databaseId, name, content: { ...content, ...change } });
    });
    this.#kept = change.seen ?? this.#kept;
  }
}
