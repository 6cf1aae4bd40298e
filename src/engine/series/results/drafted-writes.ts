/**
 * Drafts the line writes of a transaction in time slices, and applies the draft in its commit. Without
 * a valid draft the commit parses the lines itself.
 */
import { isCronosError } from "../../../base/errors.ts";
import { asOneStep, finishSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import { PointsDraft } from "../../../models/series/drafts/points-draft.ts";
import type { LineIngestInput } from "../../../models/series/lines/line-ingest-input.ts";
import type { LineProtocolIngester } from "../../../models/series/lines/line-protocol-ingester.ts";
import { runSlice } from "../../../ports/run-slice.ts";
import { schedulerOf } from "../../../ports/scheduler.ts";
import type { InteractiveTransaction } from "../../../shard/interactive.ts";
import { isInternalError } from "../../../shard/operation.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { tryToApply } from "../../../shard/try-to-apply.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { retentionCutoff } from "./retention-cutoff.ts";

const ATTEMPTS_MAX = 3;

export interface DraftedWritesDependencies {
  readonly shard: Shard;
  readonly models: SeriesModels;
  readonly writer: LineProtocolIngester;
}

export class DraftedWrites {
  readonly #deps: DraftedWritesDependencies;
  /** Each change of a database or of its policies replaces its object. */
  readonly #databases = new Set<LineIngestInput["database"]>();
  #hasRejectedLine = false;
  #draft: PointsDraft | undefined;

  /** The owner must call release(). */
  constructor(deps: DraftedWritesDependencies) {
    this.#deps = deps;
  }

  /**
   * `sources` is called for each attempt. An attempt ends with the first source that has a rejected
   * line. An earlier draft is discarded.
   */
  async build(
    sources: () => Iterable<LineIngestInput>,
    transaction: Pick<InteractiveTransaction, "pause">,
  ): Promise<void> {
    const { shard, models } = this.#deps;
    this.release();
    const nextSlice = schedulerOf(models.clock).join();
    const steps = this.#attempts(sources);
    try {
      while (runSlice(steps, models.clock).done !== true) {
        await transaction.pause(nextSlice);
        shard.longWrites.checkTime();
      }
      // The commit gets a slice of its own.
      await transaction.pause(nextSlice);
    } catch (error) {
      this.release();
      if (!isCronosError(error) || isInternalError(error)) throw error;
    }
  }

  get hasRejectedLine(): boolean {
    return this.#hasRejectedLine;
  }

  /**
   * Stores all points, or none if a line was rejected: the caller must then throw the error in the last
   * source's report. Returns false, and changes nothing, if the draft is invalid or is refused.
   */
  applyTo(tx: Transaction): boolean {
    const draft = this.#draft;
    if (draft === undefined) return false;
    const { catalog, storage, points } = this.#deps.models;
    const applying = asOneStep(() => {
      catalog.initializeShardGroups(tx, () => storage.windows());
      if (!this.#isValid(draft, tx) || !draft.isWithinLimits(tx) || this.#mayHaveExpired(draft))
        return false;
      if (!this.#hasRejectedLine) for (const batch of draft.applyTo(tx)) points.write(tx, batch);
      return true;
    });
    return finishSteps(tryToApply(tx, { bytesMax: Infinity }, applying));
  }

  release(): void {
    this.#draft?.release();
    this.#draft = undefined;
    this.#hasRejectedLine = false;
    this.#databases.clear();
  }

  *#attempts(sources: () => Iterable<LineIngestInput>): Steps<void> {
    const { shard, models, writer: shared } = this.#deps;
    const { catalog, index } = models;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const draft = (this.#draft = new PointsDraft({ catalog, index, shared, tip: shard.tip }));
      for (const source of sources()) {
        this.#databases.add(source.database);
        if (source.widensIntegers === true || source.replacesPoints === true) return this.release();
        yield* draft.add(source);
        this.#hasRejectedLine = source.report.message !== undefined;
        if (this.#hasRejectedLine) break;
      }
      yield* draft.countTagValues();
      if (!this.#hasRejectedLine) yield* draft.encode();
      if (!models.points.isSpread) yield* draft.warmUp();
      if (this.#isValid(draft, shard.tip)) return;
      this.release();
    }
  }

  #isValid(draft: PointsDraft, view: ReadView): boolean {
    const { catalog } = this.#deps.models;
    for (const database of this.#databases)
      if (catalog.database(database.name) !== database) return false;
    return draft.isValidIn(view);
  }

  #mayHaveExpired(draft: PointsDraft): boolean {
    const now = this.#deps.models.clock.now();
    const policies = [...this.#databases].flatMap((database) => database.policies);
    return policies.some((policy) => {
      return (
        draft.earliestSecond(policy.id) <= (retentionCutoff(policy, now)?.seconds ?? -Infinity)
      );
    });
  }
}
