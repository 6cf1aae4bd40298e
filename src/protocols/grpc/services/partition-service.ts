/**
 * Serves PartitionService, which covers stored events, the log, the scheduler and retention.
 *
 * A partition is a unit of ordering inside a topic, whereas the log and the scheduler belong to the
 * node. The rpcs about the log therefore return the same result for every partition.
 */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import type { AdminApi } from "../../../engine/admin/admin-api.ts";
import { CronosError } from "../../../base/errors.ts";
import type { EventsApi, PartitionInfo } from "../../../engine/events/events-api.ts";
import { partitionInfoToMessage, fieldIfSet } from "../messages/convert-messages.ts";
import type { GrpcEngine } from "./grpc-engine.ts";
import type {
  CompactRequest,
  CompactStoreRequest,
  CompactStoreStatusMessage,
  GetPartitionRequest,
  GetSchedulerStatusRequest,
  GetWALStatusRequest,
  ListPartitionsRequest,
  PartitionInfoMessage,
  RetentionRequest,
  RetentionResponse,
  SchedulerStatusMessage,
  WALStatusMessage,
} from "../messages/messages.ts";
import { unaryHandlerWithSuccessFlag, unaryHandler } from "./unary.ts";
import { listResponse } from "./long-list.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { CompactionControl } from "../../../engine/common/compaction.ts";

const hourMs = 3_600_000;

export function partitionServiceHandlers(
  engine: GrpcEngine,
  clock: Clock,
): UntypedServiceImplementation {
  const { events, admin } = engine;
  return {
    GetPartition: unaryHandler((request: GetPartitionRequest) => getPartition(engine, request)),
    ListPartitions: unaryHandler(async (request: ListPartitionsRequest) => {
      const partitions = await events.listPartitions(fieldIfSet("topic", request.topic).topic);
      const toMessage = await partitionConverter(admin);
      return listResponse({ clock, type: "ListPartitionsResponse" }, partitions, (some) => {
        return { partitions: some.map(toMessage) };
      });
    }),
    GetSchedulerStatus: unaryHandler((request: GetSchedulerStatusRequest) => {
      return schedulerStatus(engine, request);
    }),
    RunRetention: unaryHandlerWithSuccessFlag((request: RetentionRequest) =>
      runRetention(events, request),
    ),
    ...(admin === undefined ? {} : logHandlers(admin)),
  };
}

function logHandlers(admin: AdminApi): UntypedServiceImplementation {
  return {
    GetWALStatus: unaryHandler((request: GetWALStatusRequest) =>
      walStatus(admin, request.partition_id),
    ),
    Compact: unaryHandlerWithSuccessFlag(async (request: CompactRequest) => {
      const nothing = { segmentsRemoved: 0, bytesFreed: 0 };
      const result = request.force ? await admin.compact() : nothing;
      return { segments_compacted: result.segmentsRemoved, bytes_reclaimed: result.bytesFreed };
    }),
    ...(admin.compaction && { CompactStore: compactStoreHandler(admin.compaction) }),
  };
}

function compactStoreHandler(compaction: CompactionControl) {
  return unaryHandler(
    async ({ start, wait }: CompactStoreRequest): Promise<CompactStoreStatusMessage> => {
      const status = await compaction({ start, wait });
      return {
        state: status.state,
        rows_copied: status.rowsCopied,
        rows: status.rows,
        bytes_before: status.bytesBefore,
        bytes_after: status.bytesAfter,
        bytes_freeable: status.bytesFreeable,
        error: status.error ?? "",
        error_code: status.errorCode ?? "",
      };
    },
  );
}

async function getPartition(
  { events, admin }: GrpcEngine,
  { partition_id: partition, topic }: GetPartitionRequest,
): Promise<PartitionInfoMessage> {
  const all = await events.listPartitions(fieldIfSet("topic", topic).topic);
  const found = all.filter((info) => info.partition === partition);
  const [info] = topic === "" ? [mergePartitions(found)].flat() : found;
  if (info !== undefined) return (await partitionConverter(admin))(info);
  const where = topic === "" ? "" : ` of topic ${topic}`;
  throw new CronosError("NOT_FOUND", `Get partition ${partition}${where}: there is none`);
}

/**
 * Merges the partitions of several topics into one, with the widest offset range and the total
 * size.
 */
function mergePartitions(partitions: readonly PartitionInfo[]): PartitionInfo | [] {
  const [first, ...others] = partitions;
  if (first === undefined) return [];
  return others.reduce(
    (sum, info) => ({
      ...sum,
      topic: "",
      highWatermark: Math.max(sum.highWatermark, info.highWatermark),
      firstOffset: Math.min(sum.firstOffset, info.firstOffset),
      lastOffset: Math.max(sum.lastOffset, info.lastOffset),
      bytes: sum.bytes + info.bytes,
    }),
    first,
  );
}

/** Returns a function that converts a partition, and adds the details of this node. */
async function partitionConverter(
  admin: AdminApi | undefined,
): Promise<(info: PartitionInfo) => PartitionInfoMessage> {
  if (admin === undefined) return partitionInfoToMessage;
  const count = await (admin.segmentCount?.() ?? segmentsIn(admin));
  const node = { leader_id: admin.nodeId, replica_ids: [admin.nodeId], segment_count: count };
  return (info) => ({ ...partitionInfoToMessage(info), ...node });
}

async function segmentsIn(admin: AdminApi): Promise<number> {
  return (await admin.logStatus()).segmentFiles.length;
}

async function walStatus(admin: AdminApi, partition: number): Promise<WALStatusMessage> {
  const log = await admin.logStatus();
  return {
    partition_id: partition,
    segment_files: log.segmentFiles,
    first_offset: log.firstIndex,
    last_offset: log.lastIndex,
    index_entries: log.indexEntries,
    oldest_segment_ts: log.oldestAt,
    newest_segment_ts: log.newestAt,
    total_size_bytes: log.bytes,
    available_space_bytes: log.freeBytes,
  };
}

async function schedulerStatus(
  { events, admin }: GrpcEngine,
  { partition_id: partition }: GetSchedulerStatusRequest,
): Promise<SchedulerStatusMessage> {
  const scheduler = await events.schedulerStatus(partition === -1 ? undefined : partition);
  return {
    partition_id: partition,
    active_timers: scheduler.pending,
    ready_events: scheduler.ready,
    avg_delay_ms: Math.round(scheduler.delayMsAverage),
    max_delay_ms: Math.round(scheduler.delayMsMax),
    tick_ms: admin?.wheel.tickMs ?? 0,
    wheel_size: admin?.wheel.slots ?? 0,
  };
}

async function runRetention(
  events: EventsApi,
  request: RetentionRequest,
): Promise<Omit<RetentionResponse, "success" | "error" | "error_code">> {
  const maxAgeMs = request.max_age_ms === 0 ? request.max_age_hours * hourMs : request.max_age_ms;
  const result = await events.runRetention({
    ...(request.partition_id === -1 ? {} : { partition: request.partition_id }),
    ...fieldIfSet("topic", request.topic),
    ...(request.has_max_age && { maxAgeMs: 0 }),
    ...(request.has_max_size && { maxBytes: 0 }),
    ...(request.has_min_offset && { minOffset: 0 }),
    ...fieldIfSet("maxAgeMs", maxAgeMs),
    ...fieldIfSet("maxBytes", request.max_size_bytes),
    ...fieldIfSet("minOffset", request.min_offset),
  });
  return {
    segments_deleted: 0,
    bytes_freed: result.bytesFreed,
    events_removed: result.eventsRemoved,
    events_held_back: result.eventsHeldBack,
  };
}
