/**
 * States for each operation how long it can hold the thread, outside of a transaction and on one
 * shard. docs/design/scheduler.md has the exceptions.
 *
 *   bounded    by a fixed limit, by a page, or by the size of the request or of one value
 *   sliced     the work that grows with the data runs in time slices, and the rest is bounded
 */
export type OperationCost = "bounded" | "sliced";

/** Expands `keys: get set` to the names "keys.get" and "keys.set". */
function names(wordsByPrefix: Readonly<Record<string, string>>): string[] {
  return Object.entries(wordsByPrefix).flatMap(([prefix, words]) => {
    return words.split(/\s+/).map((word) => `${prefix}.${word}`);
  });
}

export const operationNamesByCost: Readonly<Record<OperationCost, readonly string[]>> = {
  bounded: names({
    keys: "get set expire ttl persist increment type",
    "keys.hash": "get increment",
    "keys.list": "pop shift take wait length at set",
    "keys.sets": "has size",
    "keys.sorted": "add increment score size wait",
    zmap: `get set delete deleteRange mutate watch i64.get i64.set i64.increment f64.get f64.set
      f64.increment d128.get d128.set d128.increment`,
    namespaces: "create exists setCache getCache",
    bucket: "insertOne listIndexes watch create describe put createView",
    events: `publish subscribe work result reportProgress setFailurePolicy getBatch listBatches
      listBatchChildren startRun signalRun importRun claimRun writeOutput getRun getRunStatus
      listRunSteps listRunSignals listRuns countRuns readOutput schedule pauseSchedule
      runSchedule deleteSchedule previewSchedule configureTopic pauseTopic createGroup pauseGroup
      limitGroup listBlockedKeys publishEncoded subscribeEncoded takeEncoded settleEncoded
      extendEncoded`,
  }),
  sliced: names({
    keys: "delete exists scan",
    "keys.hash": "set delete getAll",
    "keys.list": "push unshift range trim remove",
    "keys.sets": "add delete members",
    "keys.sorted": "addMany rank count popMin popMax take range delete deleteByScore deleteByRank",
    zmap: "range key",
    namespaces: "list move remove purge",
    bucket: `insert insertMany find findOne aggregate count countDocuments distinct updateOne updateMany
      replaceOne deleteOne deleteMany findOneAndUpdate findOneAndReplace findOneAndDelete
      searchVectors createIndex dropIndex drop remove purge divide explain rename list dropAll`,
    events: `publishBatch replay cancel cancelEvents reschedule rescheduleEvents get eventState
      listPending cancelRun forkRun deployWorkflow redriveDeadLetters purgeDeadLetters listSchedules
      deleteTopic listTopics listPartitions schedulerStatus runRetention getGroup listGroups
      deleteGroup seekGroup saveRun retryRun publishBatchEncoded replayEncoded listDeadLetters`,
  }),
};
