/** Finds the shard that has the change history of a scope, also while the history moves. */
import { outcomeOfFailedCall } from "../../base/outcome.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { WatchedScope } from "../../models/documents/change-scope.ts";
import { sleep } from "../../ports/sleep.ts";
import { REPEAT_MS, repeatCall } from "../routing/repeat-call.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";

/**
 * Repeats `call` while it is refused with historyMovedError(), and with `isRead` also if its reply is
 * lost. It must be safe to repeat.
 */
export function callHistoryShard<T>(
  { parts, clock, links }: DocumentShardDependencies,
  { scope, isRead = false }: { readonly scope: WatchedScope; readonly isRead?: boolean },
  call: (shard: number) => Promise<T>,
): Promise<T> {
  const attempt = async (): Promise<T> => {
    const { shard = META_SHARD, to } = parts.changes.histories.of(scope) ?? {};
    const errors: unknown[] = [];
    for (const each of to === undefined ? [shard] : [shard, to]) {
      try {
        return await call(each);
      } catch (error) {
        if (outcomeOfFailedCall(error) === "done") throw error;
        errors.push(error);
      }
    }
    throw errors.find((error) => outcomeOfFailedCall(error) !== "moved") ?? errors[0];
  };
  const afterMove = () => sleep(clock, REPEAT_MS).then(() => true);
  return repeatCall({ clock, links }, attempt, { isRead, afterMove });
}
