/**
 * The base class of tasks that read the feed of point writes from a saved position: continuous
 * queries without GROUP BY time, and subscriptions. The position is saved once a second and the log
 * is retained from there, so every write is handled at least once.
 */
import { logIndex } from "../../../base/ids.ts";
import type {
  NamedCatalogObject,
  CatalogObjectStore,
} from "../../../models/series/catalog/catalog-objects.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import { BatchingFeedReader } from "../results/batching-feed-reader.ts";
import type { SeriesWriteFeed } from "../results/series-feed.ts";
import type { SeriesTaskNameFormatter, SeriesTaskStatus } from "../results/task-report.ts";
import type { ReadsMeasurementPredicate } from "../results/statement-sources.ts";
import { backgroundPacerOf } from "../../../ports/background-pacer.ts";

const POSITION_MS = 1000;

/** The dependencies that continuous queries and subscriptions share. */
export interface WriteFeedTaskOptions<Content extends object> {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly feed: SeriesWriteFeed;
  readonly definitions: CatalogObjectStore<Content>;
  /**
   * Returns why a task may not run now, or undefined if it may. Call changed() when the result
   * changes.
   */
  readonly refusal?: (work: Omit<NamedCatalogObject<Content>, "content">) => string | undefined;
  /** Formats a task's name for messages. */
  readonly shown: SeriesTaskNameFormatter;
  readonly warn: (message: string) => void;
}

export abstract class WriteFeedConsumer<Content extends object> {
  readonly definition: NamedCatalogObject<Content>;
  protected readonly reader: BatchingFeedReader;
  /** The feed position that is saved in the definition's row. */
  protected saved: number;
  protected problem: string | undefined;
  protected isStopped = false;
  readonly #options: WriteFeedTaskOptions<Content>;
  readonly #releaseLog: () => void;
  #timer: Timer | undefined;
  #wake: (() => void) | undefined;

  constructor(
    options: WriteFeedTaskOptions<Content>,
    definition: NamedCatalogObject<Content>,
    { saved, reads }: { readonly saved: number; readonly reads?: ReadsMeasurementPredicate },
  ) {
    this.#options = options;
    this.definition = definition;
    this.saved = saved;
    this.reader = new BatchingFeedReader(
      options.feed.read(logIndex(saved + 1), reads),
      options.clock,
    );
    this.#releaseLog = options.shard.holdLog(() => {
      // Records without matching points advance the position, too.
      if (this.reader.position > this.saved) this.saveSoon();
      return logIndex(this.saved + 1);
    });
  }

  get state(): SeriesTaskStatus {
    return { lagMs: this.reader.lagMs, error: this.problem };
  }

  /** Wakes the task if it is waiting, so that it rechecks its permissions. */
  wake(): void {
    this.#wake?.();
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    this.#releaseLog();
    this.#timer?.cancel();
    this.wake();
    void this.reader.return?.();
  }

  /** Writes the reader's position to the row. Must not reject. */
  protected abstract savePosition(): Promise<void>;

  protected saveSoon(): void {
    if (this.isStopped) return;
    this.#timer ??= this.#options.clock.after(POSITION_MS, () => void this.#saveInTurn());
  }

  /** After a flush, all tasks save their positions at the same time. */
  async #saveInTurn(): Promise<void> {
    await backgroundPacerOf(this.#options.clock).admit();
    this.#timer = undefined;
    if (!this.isStopped) await this.savePosition();
  }

  /** Waits until the task has its permissions. Returns false if it was stopped meanwhile. */
  protected async mayRun(): Promise<boolean> {
    while (!this.isStopped && this.#options.refusal?.(this.definition) !== undefined) {
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    return !this.isStopped;
  }

  protected pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#options.clock.after(ms, resolve);
      this.#wake = () => resolve(timer.cancel());
    });
  }
}
