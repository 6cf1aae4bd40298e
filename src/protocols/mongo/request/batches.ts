/**
 * Groups the writes of one command so that they wait for the disk only once, whichever shards they
 * go to.
 */
import type { BsonDocument } from "../../../bson/types.ts";
import { EarlierStatements } from "../../../engine/documents/earlier-statements.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";
import { awaitMultiCommitWrite } from "../../../engine/documents/multi-commit-write.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import type { CommandCall } from "../command.ts";
import { runStatements } from "./statements.ts";
import type { StatementBatch } from "./statements.ts";

/** Runs the writes of a command, which has `count` statements. */
export function runWritesAsBatch<T>(
  call: CommandCall,
  count: number,
  run: () => MaybePromise<T>,
): MaybePromise<T> {
  const isAcknowledged = wantsAcknowledgement(call);
  if (count === 1 && isAcknowledged) return run();
  return call.client.server.documents.batching(call.context, { run, isAcknowledged });
}

/** Works like runStatements(), but waits for the disk only once. */
export function runStatementsAsBatch(
  call: CommandCall,
  statements: StatementBatch,
): MaybePromise<BsonDocument[]> {
  const earlier = new EarlierStatements();
  let hasRun = false;
  const run = (index: number): MaybePromise<void> => {
    if (index > 0 && call.context.isAutocommit) earlier.add(call.context);
    hasRun = index > 0;
    const done = statements.run(index);
    return andThen(done, () => void (hasRun = statements.count > 1));
  };
  const errors = runWritesAsBatch(call, statements.count, () =>
    runStatements(call, { ...statements, run }),
  );
  if (!(errors instanceof Promise) || !wantsAcknowledgement(call)) return errors;
  const durable = errors.finally(() => earlier.durable);
  return awaitMultiCommitWrite(call.context, durable, () => hasRun);
}

function wantsAcknowledgement({ args }: CommandCall): boolean {
  return args.document("writeConcern")?.get("w") !== 0;
}
