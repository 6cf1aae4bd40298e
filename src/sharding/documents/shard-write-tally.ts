/** Adds up what the shards have applied of one update or delete, for its error to report. */
import { awaitMultiCommitWrite } from "../../engine/documents/multi-commit-write.ts";
import { appliedCountsOf, withAppliedCounts } from "../../engine/documents/write-progress.ts";
import type { AppliedCounts } from "../../engine/documents/write-progress.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import type { DocumentResultOf } from "./document-shard-dependencies.ts";

type Result = DocumentResultOf<"update" | "delete">;

export class ShardWriteTally {
  readonly #counts = { matched: 0, modified: 0 };
  #isKnown = true;

  /** Counts a call to one shard, whether it succeeds or fails. */
  async count<T extends Result>(call: Promise<T>): Promise<T> {
    try {
      const result = await call;
      this.#add(countsOf(result));
      return result;
    } catch (error) {
      this.#add(appliedCountsOf(error));
      throw error;
    }
  }

  /** Waits for the whole write, which must not settle before its calls have. */
  async finish<T>(context: SessionCallContext, write: Promise<T>): Promise<T> {
    if (!context.isAutocommit) return write;
    try {
      return await awaitMultiCommitWrite(context, write, () => this.#counts.modified > 0);
    } catch (error) {
      throw withAppliedCounts(error, this.#isKnown ? this.#counts : undefined);
    }
  }

  #add(counts: AppliedCounts | undefined): void {
    this.#isKnown &&= counts !== undefined;
    this.#counts.matched += counts?.matched ?? 0;
    this.#counts.modified += counts?.modified ?? 0;
  }
}

function countsOf(result: Result): AppliedCounts {
  if ("matched" in result) return result;
  return { matched: result.deletedIds.length, modified: result.deletedIds.length };
}
