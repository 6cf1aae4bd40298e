/**
 * The messages of proto/cronos_db.proto, with the names that fields have on the wire. What was not
 * sent has its default; optional fields are absent then. Written by tools/generate-proto.ts.
 */

export interface EventMessage {
  readonly message_id: string;
  readonly schedule_ts: number;
  readonly payload: Uint8Array;
  readonly topic: string;
  readonly meta: Readonly<Record<string, string>>;
  readonly created_ts: number;
  readonly offset: number;
  readonly partition_id: number;
  readonly checksum: number;
  readonly term: number;
  readonly priority: number;
}

export interface PublishResponse {
  readonly success: boolean;
  readonly error: string;
  readonly offset: number;
  readonly partition_id: number;
  readonly schedule_ts: number;
  readonly error_code: string;
  readonly replaced_state: string;
}

export interface PublishEachResponse {
  readonly results: readonly PublishResponse[];
}

export interface PublishBatchResponse {
  readonly success: boolean;
  readonly error: string;
  readonly published_count: number;
  readonly duplicate_count: number;
  readonly error_count: number;
  readonly first_offset: number;
  readonly last_offset: number;
  readonly errors: readonly BatchErrorMessage[];
  readonly error_code: string;
  readonly replaced_count: number;
}

export interface BatchErrorMessage {
  readonly index: number;
  readonly message: string;
  readonly error_code: string;
}

export interface SubscribeRequest {
  readonly consumer_group: string;
  readonly topic: string;
  readonly partition_id: number;
  readonly start_offset: number;
  readonly max_buffer_size: number;
  readonly subscription_id: string;
  readonly replay: boolean;
  readonly max_batch_size: number;
  readonly handlers: number;
  readonly returns: boolean;
  readonly held_delivery_ids: readonly string[];
  readonly occupied_handlers: number;
  readonly resume_id?: string;
  readonly leaves: boolean;
  readonly by_priority: boolean;
}

export interface AckResponse {
  readonly success: boolean;
  readonly error: string;
  readonly committed_offset: number;
  readonly error_code: string;
  readonly lease_ms: number;
  readonly not_stored: boolean;
}

export interface ReplayRequest {
  readonly topic: string;
  readonly partition_id?: number;
  readonly start_ts: number;
  readonly end_ts: number;
  readonly start_offset: number;
  readonly count: number;
  readonly consumer_group: string;
  readonly subscription_id: string;
  readonly speed: number;
}

export interface ReplayEventMessage {
  readonly event: EventMessage | null;
  readonly replay_offset: number;
}

export interface CancelRequest {
  readonly topic: string;
  readonly message_ids: readonly string[];
  readonly prefix?: string;
  readonly meta: Readonly<Record<string, string>>;
  readonly unless_ended?: boolean;
}

export interface CancelResponse {
  readonly cancelled_count: number;
  readonly pending_count: number;
  readonly ready_count: number;
  readonly retrying_count: number;
  readonly running_count: number;
  readonly finished_count: number;
  readonly unknown_count: number;
}

export interface RescheduleRequest {
  readonly topic: string;
  readonly message_ids: readonly string[];
  readonly prefix?: string;
  readonly meta: Readonly<Record<string, string>>;
  readonly schedule_ts: number;
}

export interface RescheduleResponse {
  readonly rescheduled_count: number;
  readonly pending_count: number;
  readonly ready_count: number;
  readonly retrying_count: number;
  readonly running_count: number;
  readonly finished_count: number;
  readonly unknown_count: number;
}

export interface ListPendingRequest {
  readonly topic: string;
  readonly from_ts: number;
  readonly to_ts: number;
  readonly limit: number;
  readonly page_token: string;
}

export interface ListPendingResponse {
  readonly events: readonly EventMessage[];
  readonly next_page_token: string;
}

export interface GetEventRequest {
  readonly topic: string;
  readonly message_id: string;
}

export interface EventStateMessage {
  readonly state: string;
}

export interface DeadLetterMessage {
  readonly event: EventMessage | null;
  readonly consumer_group: string;
  readonly attempts: number;
  readonly last_error: string;
  readonly dead_ts: number;
  readonly stack: string;
}

export interface ListDeadLettersRequest {
  readonly topic: string;
  readonly consumer_group: string;
  readonly limit: number;
  readonly page_token: string;
}

export interface ListDeadLettersResponse {
  readonly dead_letters: readonly DeadLetterMessage[];
  readonly next_page_token: string;
}

export interface RedriveDeadLettersRequest {
  readonly topic: string;
  readonly consumer_group: string;
  readonly message_ids: readonly string[];
}

export interface RedriveDeadLettersResponse {
  readonly redriven_count: number;
}

export interface PurgeDeadLettersRequest {
  readonly topic: string;
  readonly consumer_group: string;
  readonly message_ids: readonly string[];
}

export interface PurgeDeadLettersResponse {
  readonly purged_count: number;
}

export interface ConsumerGroupMetadataMessage {
  readonly group_id: string;
  readonly topic: string;
  readonly partitions: readonly number[];
  readonly committed_offsets: Readonly<Record<string, number>>;
  readonly member_offsets: Readonly<Record<string, number>>;
  readonly last_rebalance_ts: number;
  readonly paused: boolean;
  readonly limits: GroupLimitsMessage | null;
  readonly lag: Readonly<Record<string, number>>;
}

export interface GroupLimitsMessage {
  readonly all: LimitsMessage | null;
  readonly per_key: LimitsMessage | null;
  readonly tag: string;
  readonly ordered: boolean;
  readonly on_dead: string;
}

export interface LimitsMessage {
  readonly concurrency: number;
  readonly rate_events: number;
  readonly rate_per_ms: number;
}

export interface PauseGroupRequest {
  readonly group_id: string;
  readonly topic: string;
  readonly resume: boolean;
}

export interface ListBlockedKeysRequest {
  readonly group_id: string;
  readonly topic: string;
  readonly limit: number;
  readonly page_token: string;
}

export interface ListBlockedKeysResponse {
  readonly keys: readonly BlockedKeyMessage[];
  readonly next_page_token: string;
}

export interface BlockedKeyMessage {
  readonly key: string;
  readonly message_id: string;
  readonly waiting: number;
}

export interface LimitGroupRequest {
  readonly group_id: string;
  readonly topic: string;
  readonly limits: GroupLimitsMessage | null;
}

export interface CreateConsumerGroupRequest {
  readonly group_id: string;
  readonly topic: string;
  readonly partitions: readonly number[];
}

export interface CreateConsumerGroupResponse {
  readonly success: boolean;
  readonly error: string;
  readonly error_code: string;
  readonly group: ConsumerGroupMetadataMessage | null;
}

export interface GetConsumerGroupRequest {
  readonly group_id: string;
  readonly topic: string;
}

export interface ListConsumerGroupsRequest {
  readonly topic: string;
  readonly group_id: string;
}

export interface ListConsumerGroupsResponse {
  readonly groups: readonly ConsumerGroupMetadataMessage[];
}

export interface RebalanceConsumerGroupRequest {
  readonly group_id: string;
  readonly member_ids: readonly string[];
}

export interface RebalanceConsumerGroupResponse {
  readonly success: boolean;
  readonly error: string;
  readonly partition_assignments: Readonly<Record<string, number>>;
  readonly error_code: string;
}

export interface CommitOffsetRequest {
  readonly group_id: string;
  readonly topic: string;
  readonly partition_id: number;
  readonly offset: number;
}

export interface SeekGroupRequest {
  readonly group_id: string;
  readonly topic: string;
  readonly partition_id?: number;
  readonly offset?: number;
  readonly due_ts?: number;
}

export interface DeleteGroupRequest {
  readonly group_id: string;
  readonly topic: string;
}

export interface DeleteGroupResponse {
  readonly deleted: boolean;
}

export interface PartitionInfoMessage {
  readonly partition_id: number;
  readonly topic: string;
  readonly leader_id: string;
  readonly replica_ids: readonly string[];
  readonly high_watermark: number;
  readonly last_offset: number;
  readonly segment_count: number;
  readonly disk_usage_bytes: number;
  readonly first_offset: number;
}

export interface GetPartitionRequest {
  readonly partition_id: number;
  readonly topic: string;
}

export interface ListPartitionsRequest {
  readonly topic: string;
}

export interface ListPartitionsResponse {
  readonly partitions: readonly PartitionInfoMessage[];
}

export interface GetWALStatusRequest {
  readonly partition_id: number;
}

export interface WALStatusMessage {
  readonly partition_id: number;
  readonly segment_files: readonly string[];
  readonly first_offset: number;
  readonly last_offset: number;
  readonly index_entries: number;
  readonly oldest_segment_ts: number;
  readonly newest_segment_ts: number;
  readonly total_size_bytes: number;
  readonly available_space_bytes: number;
}

export interface GetSchedulerStatusRequest {
  readonly partition_id: number;
}

export interface SchedulerStatusMessage {
  readonly partition_id: number;
  readonly active_timers: number;
  readonly ready_events: number;
  readonly avg_delay_ms: number;
  readonly max_delay_ms: number;
  readonly tick_ms: number;
  readonly wheel_size: number;
}

export interface CompactRequest {
  readonly partition_id: number;
  readonly before_ts: number;
  readonly force: boolean;
}

export interface CompactResponse {
  readonly success: boolean;
  readonly error: string;
  readonly segments_compacted: number;
  readonly bytes_reclaimed: number;
  readonly error_code: string;
}

export interface CompactStoreRequest {
  readonly start: boolean;
  readonly wait: boolean;
}

export interface CompactStoreStatusMessage {
  readonly state: string;
  readonly rows_copied: number;
  readonly rows: number;
  readonly bytes_before: number;
  readonly bytes_after: number;
  readonly bytes_freeable: number;
  readonly error: string;
  readonly error_code: string;
}

export interface RetentionRequest {
  readonly partition_id: number;
  readonly max_age_hours: number;
  readonly max_size_bytes: number;
  readonly min_offset: number;
  readonly topic: string;
  readonly max_age_ms: number;
  readonly has_max_age: boolean;
  readonly has_max_size: boolean;
  readonly has_min_offset: boolean;
}

export interface RetentionResponse {
  readonly success: boolean;
  readonly error: string;
  readonly segments_deleted: number;
  readonly bytes_freed: number;
  readonly events_removed: number;
  readonly error_code: string;
  readonly events_held_back: number;
}

export interface ConfigureTopicRequest {
  readonly topic: string;
  readonly partitions?: number;
  readonly retention_ms?: number;
  readonly retention_bytes?: number;
  readonly dedup_ttl_ms?: number;
  readonly max_attempts?: number;
  readonly ack_timeout_ms?: number;
  readonly retry_backoff_ms?: number;
  readonly dead_letter_retention_ms?: number;
}

export interface TopicInfoMessage {
  readonly topic: string;
  readonly partitions: number;
  readonly retention_ms: number;
  readonly retention_bytes: number;
  readonly dedup_ttl_ms: number;
  readonly max_attempts: number;
  readonly ack_timeout_ms: number;
  readonly retry_backoff_ms: number;
  readonly created_ts: number;
  readonly pending_count: number;
  readonly paused: boolean;
  readonly dead_letter_retention_ms: number;
}

export interface PauseTopicRequest {
  readonly topic: string;
  readonly resume: boolean;
}

export type ListTopicsRequest = Readonly<Record<string, never>>;

export interface ListTopicsResponse {
  readonly topics: readonly TopicInfoMessage[];
}

export interface DeleteTopicRequest {
  readonly topic: string;
}

export interface DeleteTopicResponse {
  readonly deleted: boolean;
}

export type MissedRuns =
  | "MISSED_RUNS_UNSPECIFIED"
  | "MISSED_RUNS_SKIP"
  | "MISSED_RUNS_FIRE_ONCE"
  | "MISSED_RUNS_FIRE_ALL";

export interface CreateScheduleRequest {
  readonly topic: string;
  readonly name: string;
  readonly cron: string;
  readonly time_zone: string;
  readonly payload: Uint8Array;
  readonly meta: Readonly<Record<string, string>>;
  readonly start_ts: number;
  readonly end_ts: number;
  readonly jitter_ms: number;
  readonly missed: MissedRuns;
  readonly skip_overlap: boolean;
  readonly priority: number;
}

export interface ScheduleMessage {
  readonly topic: string;
  readonly name: string;
  readonly cron: string;
  readonly time_zone: string;
  readonly payload: Uint8Array;
  readonly meta: Readonly<Record<string, string>>;
  readonly start_ts: number;
  readonly end_ts: number;
  readonly jitter_ms: number;
  readonly missed: MissedRuns;
  readonly skip_overlap: boolean;
  readonly priority: number;
  readonly paused: boolean;
  readonly next_ts: number;
  readonly runs: number;
}

export interface ListSchedulesRequest {
  readonly topic: string;
  readonly limit: number;
  readonly page_token: string;
}

export interface ListSchedulesResponse {
  readonly schedules: readonly ScheduleMessage[];
  readonly next_page_token: string;
}

export interface PauseScheduleRequest {
  readonly topic: string;
  readonly name: string;
  readonly resume: boolean;
}

export interface RunScheduleRequest {
  readonly topic: string;
  readonly name: string;
}

export interface RunScheduleResponse {
  readonly message_id: string;
  readonly offset: number;
  readonly partition_id: number;
  readonly schedule_ts: number;
}

export interface DeleteScheduleRequest {
  readonly topic: string;
  readonly name: string;
}

export interface DeleteScheduleResponse {
  readonly deleted: boolean;
}

export interface PreviewScheduleRequest {
  readonly cron: string;
  readonly time_zone: string;
  readonly start_ts: number;
  readonly end_ts: number;
  readonly count: number;
  readonly from_ts: number;
}

export interface PreviewScheduleResponse {
  readonly run_ts: readonly number[];
}

export interface DataRequest {
  readonly operation: string;
  readonly namespace: string;
  readonly arguments: readonly DataValueMessage[];
}

export interface DataValueMessage {
  readonly bytes?: Uint8Array;
  readonly text?: string;
  readonly boolean?: boolean;
  readonly number?: number;
  readonly integer?: string;
  readonly list?: DataListMessage;
  readonly fields?: DataFieldsMessage;
}

export interface DataListMessage {
  readonly values: readonly DataValueMessage[];
}

export interface DataFieldsMessage {
  readonly values: Readonly<Record<string, DataValueMessage>>;
}

export interface WatchMapRequest {
  readonly namespace: string;
  readonly key: Uint8Array;
  readonly known: DataValueMessage | null;
}

export type WatchMapResponse = Readonly<Record<string, never>>;

export interface DocumentsPartMessage {
  readonly documents: readonly Uint8Array[];
  readonly token: string;
}
