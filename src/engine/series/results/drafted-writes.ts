/**
 * Drafts the line writes of a transaction in time slices, and applies the draft in its commit. At
 * first nobody waits. If the commit finds the draft outdated, it is undone, and runs again after a
 * refresh during which the writes of clients wait (shard/sliced-operations.ts).
 */
import { must } from "../../../base/assert.ts";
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
import { LongCommitError } from "../../../shard/sliced-operations.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { tryToApply } from "../../../shard/try-to-apply.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { retentionCutoff } from "./retention-cutoff.ts";

const ATTEMPTS_MAX = 2;
/** A refresh fails only beside an exclusive transaction, a rollback or points that are just expiring. */
const RESTARTS_MAX = 3;

type Sources = () => Iterable<LineIngestInput>;
type PausingTransaction = Pick<InteractiveTransaction, "pause">;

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
  #delaysWriters = false;
  #enforcesLimits = false;
  #restarts = 0;

  /** The owner must call release(). */
  constructor(deps: DraftedWritesDependencies) {
    this.#deps = deps;
  }

  /**
   * `sources` is called for each attempt. An attempt ends with the first source that has a rejected
   * line. An earlier draft is discarded.
   */
  build(sources: Sources, transaction: PausingTransaction): Promise<void> {
    return this.#runInSlices(this.#attempts(sources), transaction);
  }

  /** Whether the commit would have to parse or encode the points again. */
  get isOutdated(): boolean {
    const draft = this.#draft;
    if (draft === undefined) return false;
    return (
      !this.#isUsable(draft, this.#deps.shard.tip) || !(this.#hasRejectedLine || draft.isEncoded)
    );
  }

  /** Throws LongCommitError if the draft needs refresh(), which the transaction then calls. */
  restartIfOutdated(transaction: InteractiveTransaction): void {
    const { sliced } = this.#deps.shard;
    if (!sliced.isAvailable || this.#restarts === RESTARTS_MAX || !this.isOutdated) return;
    // The other commit is waiting for the end of this exclusive transaction.
    if (transaction.holdsWrites && sliced.writersResume !== undefined) return;
    this.#restarts++;
    const prepare = () => transaction.resumeCommit();
    const overtakes = transaction.mustNotConflict;
    throw new LongCommitError((commit) => sliced.runPrepared({ prepare, overtakes }, commit));
  }

  /** Encodes an outdated draft again, or replaces it. It must be called in a sliced operation. */
  refresh(sources: Sources, transaction: PausingTransaction): Promise<void> {
    const { shard } = this.#deps;
    const draft = must(this.#draft);
    const steps = this.#isUsable(draft, shard.tip) ? draft.encode() : this.#attempts(sources);
    shard.sliced.delayWriters();
    this.#delaysWriters = true;
    return this.#runInSlices(steps, transaction);
  }

  async #runInSlices(steps: Steps<unknown>, transaction: PausingTransaction): Promise<void> {
    const { shard, models } = this.#deps;
    const scheduler = schedulerOf(models.clock);
    // If others are waiting, each slice counts as a request's first, and overtakes long queries.
    const nextSlice = this.#delaysWriters ? () => scheduler.join()() : scheduler.join();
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
      if (!this.#isUsable(draft, tx)) return false;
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

  *#attempts(sources: Sources): Steps<void> {
    const { shard, models, writer: shared } = this.#deps;
    const { catalog, index } = models;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      this.release();
      // The counts of a limiter would be wrong if others created series meanwhile.
      const enforcesLimits = (this.#enforcesLimits = this.#delaysWriters);
      const draft = new PointsDraft({ catalog, index, shared, tip: shard.tip }, { enforcesLimits });
      this.#draft = draft;
      for (const source of sources()) {
        this.#databases.add(source.database);
        if (source.widensIntegers === true || source.replacesPoints === true) return this.release();
        yield* draft.add(source);
        this.#hasRejectedLine = source.report.message !== undefined;
        if (this.#hasRejectedLine) break;
      }
      if (!this.#hasRejectedLine || !enforcesLimits) yield* draft.countTagValues();
      if (!this.#hasRejectedLine) yield* draft.encode();
      if (!models.points.isSpread) yield* draft.warmUp();
      if (this.#isValid(draft, shard.tip)) return;
    }
  }

  /** Returns whether the draft has the outcome that parsing the lines would have. */
  #isUsable(draft: PointsDraft, view: ReadView): boolean {
    if (!this.#isValid(draft, view)) return false;
    // Such a draft has made every check itself, and nothing was written since then.
    if (this.#hasRejectedLine && this.#enforcesLimits) return draft.isAlone;
    return draft.isWithinLimits(view) && !this.#mayHaveExpired(draft);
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
