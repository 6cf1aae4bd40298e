/**
 * The exports of the package: the embedded database, the remote client, and their types.
 */
import type { ConnectOptions, RemoteDatabase } from "./client/connect.ts";
import { checkOpenArguments } from "./engine/open/open-arguments.ts";
import type { Database, MemoryDatabase } from "./engine/library/database-api.ts";
import { withClockArgumentChecks } from "./engine/library/database-clock.ts";
import { createLibraryDatabase } from "./jobs/with-jobs.ts";
import { openEmbedded } from "./sharding/open-embedded.ts";
import type { ListeningDatabase, ListenOptions } from "./engine/open/listen-options.ts";
import type { RealClockOptions, OpenOptions, SimulatedClockOptions } from "./engine/open/open.ts";

export { CronosError } from "./base/errors.ts";
export type { ErrorCode, ErrorKind } from "./base/errors.ts";
export type { ContinuousBackupStatus } from "./engine/common/backup-status.ts";
export type { S3Options } from "./engine/open/open.ts";
export { PermanentError } from "./base/permanent-error.ts";
export type { ConnectOptions, RemoteDatabase, RemoteTransactions } from "./client/connect.ts";
export type { ConnectTls } from "./client/connect-tls.ts";
export type {
  RemoteTransaction,
  RemoteTransactionEvents,
  RemoteTransactionSeries,
} from "./engine/library/async-transaction-api.ts";
export type {
  AtomicBucket,
  AtomicCall,
  AtomicJobs,
  AtomicOptions,
  AtomicResults,
  AtomicTransaction,
  AtomicWorkflows,
  CheckableCall,
  Expected,
} from "./engine/library/atomic/atomic-api.ts";
export { transact } from "./client/redis-transact.ts";
export type { RedisTransactOptions, TransactOptions } from "./engine/library/run-transaction.ts";
export type { IoredisClient, NodeRedisClient, RedisClient } from "./client/redis-connection.ts";
export type {
  AdvanceOptions,
  Database,
  DatabaseClock,
  MemoryDatabase,
  MovableClock,
  TransactionScope,
} from "./engine/library/database-api.ts";
export type {
  CompactionProgress,
  CompactionResult,
  CompactOptions,
} from "./engine/common/compaction.ts";
export type { DeliveryRef, EventsScope } from "./engine/events/events-scope-api.ts";
export type {
  BucketApi,
  BucketIndex,
  BucketOperations,
  BucketScope,
  Change,
  Changes,
  CountOptions,
  FindOneAndDeleteOptions,
  FindOneAndReplaceOptions,
  FindOneAndUpdateOptions,
  FindOneOptions,
  FindOptions,
  Found,
  FoundInTransaction,
  IndexKey,
  IndexOptions,
  ScoredDocument,
  VectorField,
  VectorSearchOptions,
  ReplaceOptions,
  SearchOptions,
  UpdateOneOptions,
  UpdateOptions,
  UpdateOutcome,
  WatchOptions,
} from "./engine/documents/library/bucket-api.ts";
export type {
  AnyDocument,
  Condition,
  Filter,
  IdOf,
  NewDocument,
  Operators,
  Projection,
  Replacement,
  Sort,
  Stored,
  Update,
  UpdateOperators,
} from "./engine/documents/library/document-types.ts";
export type { Projected, ProjectionResult } from "./engine/documents/library/projected.ts";
export { Decimal128, ObjectId } from "./engine/documents/library/values.ts";
export type {
  AnyEventInput,
  BatchError,
  BatchReceipt,
  ChangedEvents,
  DeadLetter,
  DeadLetterQuery,
  DeadLetterSelector,
  DelayedEventInput,
  EventDelivery,
  EventInput,
  EventsApi,
  EventSelector,
  EventState,
  EventWorker,
  GroupInfo,
  GroupLimits,
  MissedPolicy,
  NackOptions,
  OverlapPolicy,
  Page,
  PartitionInfo,
  PendingQuery,
  PublishOptions,
  PublishReceipt,
  RateLimit,
  ReplayOptions,
  RunReceipt,
  Schedule,
  ScheduleInput,
  SchedulerStatus,
  SeekPosition,
  StartPosition,
  StoredEvent,
  SubscribeOptions,
  Subscription,
  TopicInfo,
  TopicSettings,
  WorkFailure,
  WorkHandler,
  WorkOptions,
} from "./engine/events/events-api.ts";
export type {
  AckOptions,
  BatchChild,
  BatchChildrenQuery,
  BatchInfo,
  BatchInput,
  BatchQuery,
  BatchSummary,
  BatchState,
  EventResult,
  FailurePolicy,
  ResultOptions,
  Retry,
} from "./engine/events/results-api.ts";
export type { BlockedKey, BlockedKeysQuery } from "./engine/events/key-order-api.ts";
export type {
  AddOptions,
  BatchOptions,
  CallOptions,
  ChildResult,
  Handle,
  Job,
  JobCall,
  JobOptions,
  JobsApi,
  JobsScope,
  JobWorkOptions,
  Json,
  OutputChunk,
  OutputStreamOptions,
  Run,
  StandardSchema,
  TransactionJobs,
  WorkManyOptions,
} from "./engine/library/jobs-api.ts";
export { defineJob } from "./jobs/define-job.ts";
export { JobError } from "./jobs/job-error.ts";
export type {
  CancelOptions,
  ForkOptions,
  RetryOptions,
  SignalOptions,
  StartOptions,
  StepDefaults,
  TransactionWorkflows,
  Workflow,
  WorkflowKeyLimits,
  WorkflowOptions,
  WorkflowRun,
  WorkflowRunQuery,
  WorkflowRunSummary,
  WorkflowsApi,
  WorkflowsScope,
  WorkflowState,
  WorkflowStep,
} from "./engine/library/workflows-api.ts";
export { defineWorkflow } from "./jobs/workflows/define-workflow.ts";
export type {
  AtomicStepResults,
  Flow,
  SelectOptions,
  StepOptions,
  StepRun,
  WaitOptions,
} from "./jobs/workflows/flow-api.ts";
export { StepError } from "./jobs/workflows/step-error.ts";
export type { RetentionOptions, RetentionResult } from "./engine/events/retention-api.ts";
export type {
  KeyWaitOptions,
  ListScope,
  ScoreBounds,
  SetPageOptions,
  SetScope,
  SortedAddOptions,
  SortedEntry,
  SortedRangeOptions,
  SortedScope,
} from "./engine/keys/collections-api.ts";
export type {
  HashEntry,
  HashScope,
  KeyOperations,
  KeysApi,
  KeyScanOptions,
  KeySetOptions,
  KeySetResult,
  KeysScope,
} from "./engine/keys/keys-api.ts";
export type {
  CachePolicy,
  CacheSettings,
  CacheStatus,
  NamespacesApi,
} from "./engine/keys/namespaces-api.ts";
export type { Namespace } from "./engine/library/database-api.ts";
export type {
  Bytes,
  Value,
  ZMapApi,
  ZMapBounds,
  ZMapEntry,
  ZMapNumbers,
  ZMapRange,
  ZMapScope,
} from "./engine/keys/zmap-api.ts";
export type {
  PromqlOptions,
  PromqlRangeOptions,
  PromqlRangeResult,
  PromqlResult,
  PromqlSample,
  PromqlSeries,
} from "./engine/series/promql/promql-api.ts";
export type { Point, PointValue } from "./engine/series/results/point-lines.ts";
export type {
  SeriesApi,
  SeriesInput,
  SeriesKeysApi,
  SeriesParameter,
  SeriesQueryOptions,
  SeriesRunOptions,
  SeriesScope,
  SeriesStreamOptions,
  SeriesWriteOptions,
  StreamedRows,
} from "./engine/series/statements/series-api.ts";
export type {
  ActiveAlert,
  AlertEvent,
  AlertRule,
  RuleInfo,
  SeriesRulesApi,
} from "./engine/series/rules/rules-api.ts";
export type { SeriesResult, SeriesRow, SeriesTimes } from "./engine/series/results/series-rows.ts";
export type {
  ListenAddresses,
  ListeningDatabase,
  ListenOptions,
} from "./engine/open/listen-options.ts";
export type { OpenOptions } from "./engine/open/open.ts";
export type { EngineSettings } from "./engine/common/settings.ts";

/** Opens the database in the directory `path` together with other processes of this machine. */
export function open(
  path: string,
  options: OpenOptions & { readonly shared: true },
): Promise<RemoteDatabase>;
/** Opens a database, and serves it to other processes until it is closed. */
export function open<Listen extends ListenOptions>(
  path: string,
  options: OpenOptions & { readonly listen: Listen },
): Promise<ListeningDatabase<Listen>>;
/** Opens an in-memory database and serves it to other processes. This requires `clock: "real"`. */
export function open<Listen extends ListenOptions>(
  path: ":memory:",
  options: RealClockOptions & { readonly listen: Listen },
): Promise<ListeningDatabase<Listen>>;
/** Opens an in-memory database that uses the system clock. */
export function open(path: ":memory:", options: RealClockOptions): Promise<Database>;
/** Opens an in-memory database for tests. Its clock is simulated: see `db.clock.advance()`. */
export function open(path: ":memory:", options?: OpenOptions): Promise<MemoryDatabase>;
/** Opens the database in the directory `path` with a simulated clock. */
export function open(path: string, options: SimulatedClockOptions): Promise<MemoryDatabase>;
/**
 * Opens the database in the directory `path`, which is created if it is missing. If a server has
 * split the database into several shards, they are merged first.
 */
export function open(path: string, options?: OpenOptions): Promise<Database>;
export async function open(path: string, options?: OpenOptions): Promise<Database> {
  checkOpenArguments(path, options);
  if (options?.shared === true) {
    const { openShared } = await import("./server/shared/open-shared.ts");
    return openShared(path, options);
  }
  if (options?.listen === undefined) {
    return createLibraryDatabase(withClockArgumentChecks(await openEmbedded(path, options)));
  }
  // The server is loaded on demand, because its code is larger than the database's.
  const { openWithListeners } = await import("./server/open-listening.ts");
  const { engine, addresses } = await openWithListeners(path, options);
  return Object.assign(createLibraryDatabase(engine), { addresses });
}

/**
 * Connects to the server at "host:port" (gRPC), or to a cluster, given the addresses of all nodes:
 * ["a:9000", "b:9000"] or "a:9000,b:9000". Rejects with UNAVAILABLE if no server responds in time.
 */
export async function connect(
  address: string | readonly string[],
  options?: ConnectOptions,
): Promise<RemoteDatabase> {
  // The client is loaded on demand, because an embedded database needs no network libraries.
  const client = await import("./client/connect.ts");
  return client.connect(address, options);
}
