/**
 * Maps each rpc to its entry in the table of operations, from which the server and the client learn
 * whether the rpc writes, is exempt from limits or is audited.
 */
import { documentOperations } from "../../../engine/operations/document-operations.ts";
import { eventOperations as events } from "../../../engine/operations/event-operations.ts";
import { orderedMapOperations } from "../../../engine/operations/key-operations.ts";
import { readUnvalidatedField } from "../../../engine/operations/operation.ts";
import type { OperationDefinition } from "../../../engine/operations/operation.ts";
import { operationsByName } from "../../../engine/operations/table.ts";
import type { EventOperation } from "../../../engine/operations/define-event-operation.ts";

export type RpcOperation = Pick<OperationDefinition, "writes" | "isUnlimited" | "audit"> &
  Partial<EventOperation>;

/** Placeholders for the server and time-series rpcs, which check their permissions themselves. */
const reading: RpcOperation = { writes: () => false };
const writing: RpcOperation = { writes: () => true };

export const rpcOperations: Readonly<Record<string, RpcOperation>> = {
  Publish: events.publishEncoded,
  PublishBatch: events.publishBatchEncoded,
  PublishEach: events.publishBatchEncoded,
  PublishStream: events.publishBatchEncoded,
  Subscribe: events.subscribeEncoded,
  Ack: events.settleEncoded,
  Replay: events.replayEncoded,
  Cancel: events.cancelEvents,
  Reschedule: events.rescheduleEvents,
  ListPending: events.listPending,
  GetEvent: events.get,
  GetEventState: events.eventState,
  ListDeadLetters: events.listDeadLetters,
  RedriveDeadLetters: events.redriveDeadLetters,
  PurgeDeadLetters: events.purgeDeadLetters,
  CreateConsumerGroup: events.createGroup,
  GetConsumerGroup: events.getGroup,
  ListConsumerGroups: events.listGroups,
  RebalanceConsumerGroup: reading,
  // CommitOffset moves a group like SeekGroup, but is exempt from limits: consumers call it
  // constantly.
  CommitOffset: { ...writing, isUnlimited: true },
  SeekGroup: events.seekGroup,
  DeleteGroup: events.deleteGroup,
  PauseGroup: events.pauseGroup,
  LimitGroup: events.limitGroup,
  ListBlockedKeys: events.listBlockedKeys,
  GetPartition: events.listPartitions,
  ListPartitions: events.listPartitions,
  GetWALStatus: reading,
  GetSchedulerStatus: events.schedulerStatus,
  Compact: writing,
  CompactStore: reading,
  RunRetention: events.runRetention,
  ConfigureTopic: events.configureTopic,
  ListTopics: events.listTopics,
  PauseTopic: events.pauseTopic,
  DeleteTopic: events.deleteTopic,
  CreateSchedule: events.schedule,
  ListSchedules: events.listSchedules,
  PauseSchedule: events.pauseSchedule,
  RunSchedule: events.runSchedule,
  DeleteSchedule: events.deleteSchedule,
  PreviewSchedule: events.previewSchedule,
  Locate: { ...reading, isUnlimited: true },
  WatchMap: orderedMapOperations.watch,
  QueryDocuments: documentOperations.find,
  AggregateDocuments: documentOperations.aggregate,
  WatchDocuments: documentOperations.watch,
  WriteSeries: writing,
  QuerySeries: reading,
  QueryPromql: reading,
  StreamSeries: reading,
};

/** Requests of Transact that are not in the table of operations, and write nothing. */
const transactionControlOperations = new Set(["begin", "rollback", "bucket.next", "bucket.close"]);

/**
 * Returns an rpc's operation. Call and Transact name it in each request; unknown names count as
 * writes.
 */
export function operationOfRpc(rpc: string, request?: unknown): RpcOperation {
  if (Object.hasOwn(rpcOperations, rpc)) return rpcOperations[rpc] as RpcOperation;
  const name = String(readUnvalidatedField(request, "operation"));
  return operationsByName.get(name) ?? (transactionControlOperations.has(name) ? reading : writing);
}
