/**
 * Follows the feed so that continuous queries can detect late points, and retains the log from the
 * oldest position that the queries have saved.
 */
import { toCronosError } from "../../../base/errors.ts";
import { logIndex } from "../../../base/ids.ts";
import type { LogIndex } from "../../../base/ids.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { SeriesFeedPoints } from "../results/feed-item.ts";
import type { SeriesFeedReader, SeriesWriteFeed } from "../results/series-feed.ts";

/**
 * The delay before the queries' positions are saved, once they are preventing the log from being
 * trimmed.
 */
const SAVE_POSITION_MS = 1000;

export interface LatePointWatcherOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly feed: SeriesWriteFeed;
  /** Returns the saved positions (`seen`) of all queries. */
  readonly kept: () => readonly number[];
  /** Saves the current position in the queries' rows. */
  readonly keep: () => void;
  /** The record counts as checked only when the result has resolved. */
  readonly note: (fed: SeriesFeedPoints) => Promise<void> | void;
  readonly warn: (message: string) => void;
}

export class LatePointWatcher {
  readonly #options: LatePointWatcherOptions;
  #reader: SeriesFeedReader | undefined;
  #release: (() => void) | undefined;
  #timer: Timer | undefined;

  constructor(options: LatePointWatcherOptions) {
    this.#options = options;
  }

  /** The last record that was checked for late points. */
  get seen(): LogIndex {
    return this.#reader?.position ?? this.#options.shard.durableIndex;
  }

  start(): void {
    if (this.#reader !== undefined) return;
    const { feed, shard } = this.#options;
    this.#reader = feed.read(this.#firstUncheckedRecord());
    this.#release = shard.holdLog(() => {
      const first = this.#firstUncheckedRecord();
      // Schedule saving the queries' log positions, so that the next attempt to trim the log gets
      // further.
      if (first <= this.seen) this.#saveSoon();
      return first;
    });
    void this.#follow(this.#reader);
  }

  stop(): void {
    void this.#reader?.return?.();
    this.#reader = undefined;
    this.#release?.();
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  async #follow(reader: SeriesFeedReader): Promise<void> {
    const { note, warn } = this.#options;
    try {
      for await (const fed of reader) {
        if (fed.kind === "points") await note(fed);
        else warn("Continuous queries missed late points: RUN CONTINUOUS QUERY includes them");
      }
    } catch (error) {
      warn(`Continuous queries no longer include late points: ${toCronosError(error).message}`);
    }
  }

  /** Returns the first record that a restart would have to check for late points. */
  #firstUncheckedRecord(): LogIndex {
    return logIndex(Math.min(this.seen, ...this.#options.kept()) + 1);
  }

  #saveSoon(): void {
    this.#timer ??= this.#options.clock.after(SAVE_POSITION_MS, () => {
      this.#timer = undefined;
      this.#options.keep();
    });
  }
}
