/** The operations that the console calls. Written by tools/generate-console-api.ts. */
import type * as S from "./schemas.ts";

/** Method, path, and "namespace" if it takes one. */
export const routes = {
  publishEvent: "POST /api/v1/topics/{topic}/events namespace",
  getEvent: "GET /api/v1/topics/{topic}/events/{id} namespace",
  cancelEvents: "POST /api/v1/topics/{topic}/cancel namespace",
  rescheduleEvents: "POST /api/v1/topics/{topic}/reschedule namespace",
  getEventResult: "GET /api/v1/topics/{topic}/events/{id}/result namespace",
  listBatches: "GET /api/v1/batches namespace",
  getBatch: "GET /api/v1/batches/{id} namespace",
  listBatchChildren: "GET /api/v1/batches/{id}/children namespace",
  watchEventOutput: "GET /api/v1/topics/{topic}/events/{id}/output namespace",
  listWorkflows: "GET /api/v1/workflows namespace",
  searchWorkflowRuns: "GET /api/v1/workflow-runs namespace",
  listWorkflowRuns: "GET /api/v1/workflows/{workflow}/runs namespace",
  startWorkflowRun: "POST /api/v1/workflows/{workflow}/runs namespace",
  getWorkflowRun: "GET /api/v1/workflows/{workflow}/runs/{id} namespace",
  listWorkflowSteps: "GET /api/v1/workflows/{workflow}/runs/{id}/steps namespace",
  listWorkflowSignals: "GET /api/v1/workflows/{workflow}/runs/{id}/signals namespace",
  signalWorkflowRun: "POST /api/v1/workflows/{workflow}/runs/{id}/signal namespace",
  cancelWorkflowRun: "POST /api/v1/workflows/{workflow}/runs/{id}/cancel namespace",
  retryWorkflowRun: "POST /api/v1/workflows/{workflow}/runs/{id}/retry namespace",
  forkWorkflowRun: "POST /api/v1/workflows/{workflow}/runs/{id}/fork namespace",
  putSchedule: "PUT /api/v1/topics/{topic}/schedules/{name} namespace",
  deleteSchedule: "DELETE /api/v1/topics/{topic}/schedules/{name} namespace",
  listSchedules: "GET /api/v1/schedules namespace",
  listScheduleRuns: "GET /api/v1/schedules/runs namespace",
  previewSchedule: "GET /api/v1/schedules/preview namespace",
  pauseSchedule: "POST /api/v1/topics/{topic}/schedules/{name}/pause namespace",
  resumeSchedule: "POST /api/v1/topics/{topic}/schedules/{name}/resume namespace",
  runSchedule: "POST /api/v1/topics/{topic}/schedules/{name}/run namespace",
  redriveDeadLetters: "POST /api/v1/topics/{topic}/dead-letters/redrive namespace",
  listTopics: "GET /api/v1/topics namespace",
  getTopic: "GET /api/v1/topics/{topic} namespace",
  configureTopic: "PUT /api/v1/topics/{topic} namespace",
  deleteTopic: "DELETE /api/v1/topics/{topic} namespace",
  pauseTopic: "POST /api/v1/topics/{topic}/pause namespace",
  resumeTopic: "POST /api/v1/topics/{topic}/resume namespace",
  listGroups: "GET /api/v1/groups namespace",
  deleteGroup: "DELETE /api/v1/topics/{topic}/groups/{group} namespace",
  pauseGroup: "POST /api/v1/topics/{topic}/groups/{group}/pause namespace",
  resumeGroup: "POST /api/v1/topics/{topic}/groups/{group}/resume namespace",
  listBlockedKeys: "GET /api/v1/topics/{topic}/groups/{group}/blocked-keys namespace",
  seekGroup: "POST /api/v1/topics/{topic}/groups/{group}/seek namespace",
  getTimeline: "GET /api/v1/timeline namespace",
  searchEvents: "GET /api/v1/events namespace",
  watchTopic: "GET /api/v1/topics/{topic}/watch namespace",
  getRates: "GET /api/v1/rates namespace",
  searchDeadLetters: "GET /api/v1/dead-letters namespace",
  listDeadLetterErrors: "GET /api/v1/dead-letters/errors namespace",
  listWebhooks: "GET /api/v1/webhooks namespace",
  startJob: "POST /api/v1/jobs namespace",
  listJobs: "GET /api/v1/jobs namespace",
  getJob: "GET /api/v1/jobs/{id} namespace",
  pauseJob: "POST /api/v1/jobs/{id}/pause namespace",
  resumeJob: "POST /api/v1/jobs/{id}/resume namespace",
  stopJob: "POST /api/v1/jobs/{id}/stop namespace",
  listChanges: "GET /api/v1/changes namespace",
  listQueries: "GET /api/v1/queries",
  runCommand: "POST /api/v1/command namespace",
  listKeys: "GET /api/v1/keys namespace",
  getCache: "GET /api/v1/cache namespace",
  putCache: "PUT /api/v1/cache namespace",
  listBuckets: "GET /api/v1/buckets namespace",
  getBucket: "GET /api/v1/buckets/{bucket} namespace",
  listIndexes: "GET /api/v1/buckets/{bucket}/indexes namespace",
  createIndex: "POST /api/v1/buckets/{bucket}/indexes namespace",
  dropIndex: "DELETE /api/v1/buckets/{bucket}/indexes/{name} namespace",
  insertDocuments: "POST /api/v1/buckets/{bucket}/documents namespace",
  postFind: "POST /api/v1/buckets/{bucket}/find namespace",
  updateDocuments: "POST /api/v1/buckets/{bucket}/update namespace",
  deleteDocuments: "POST /api/v1/buckets/{bucket}/delete namespace",
  createSeriesKey: "POST /api/v1/series/databases/{database}/keys",
  listSeriesKeys: "GET /api/v1/series/databases/{database}/keys",
  revokeSeriesKey: "DELETE /api/v1/series/databases/{database}/keys/{name}",
  getReadiness: "GET /health/ready",
  getStats: "GET /api/v1/stats namespace",
  getCluster: "GET /api/v1/cluster namespace",
  getClusterBrokers: "GET /api/v1/cluster/brokers namespace",
  transferLeadership: "POST /api/v1/cluster/transfer namespace",
  getCompaction: "GET /api/v1/compaction namespace",
  startCompaction: "POST /api/v1/compaction namespace",
  getServer: "GET /api/v1/server namespace",
  reloadSettings: "POST /api/v1/reload namespace",
  getShards: "GET /api/v1/shards namespace",
  addShards: "POST /api/v1/shards/add namespace",
  getSession: "GET /session namespace",
  createSession: "POST /session namespace",
  deleteSession: "DELETE /session",
} as const;

export interface Operations {
  publishEvent: { given: { topic: string; allowDuplicate?: boolean | undefined;
    replace?: boolean | "unless-running" | undefined; maxWaitMs?: number | undefined;
    keepTime?: boolean | undefined; body: S.Event }; answer: S.PublishReceipt };
  getEvent: { given: { topic: string; id: string; history?: boolean | undefined };
    answer: S.StoredEvent | S.EventLife | S.EventHistory };
  cancelEvents: { given: { topic: string; body: S.EventSelector }; answer: { cancelled: number;
    pending: number; ready: number; retrying: number; running: number; finished: number;
    unknown: number } };
  rescheduleEvents: { given: { topic: string; body: { ids?: readonly string[] | undefined;
    prefix?: string | undefined; meta?: Readonly<Record<string, string>> | undefined;
    at?: number | string | undefined; delayMs?: number | undefined } }; answer: {
    rescheduled: number; pending: number; ready: number; retrying: number; running: number;
    finished: number; unknown: number } };
  getEventResult: { given: { topic: string; id: string; waitMs?: number | undefined;
    knownUpdates?: number | undefined }; answer: S.EventResult };
  listBatches: { given: { limit?: number | undefined; after?: string | undefined }; answer: {
    items: readonly S.BatchSummary[]; next?: string | undefined } };
  getBatch: { given: { id: string }; answer: S.Batch };
  listBatchChildren: { given: { id: string; limit?: number | undefined;
    after?: string | undefined }; answer: { items: readonly S.BatchChild[];
    next?: string | undefined } };
  watchEventOutput: { given: { topic: string; id: string; stream?: string | undefined;
    after?: number | undefined }; answer: string };
  listWorkflows: { given: Record<string, never>; answer: { workflows: readonly S.Workflow[] } };
  searchWorkflowRuns: { given: {
    state?: "running" | "waiting" | "completed" | "failed" | "cancelled" | undefined;
    meta?: Readonly<Record<string, string>> | undefined; version?: number | undefined;
    blocked?: boolean | undefined; since?: number | string | undefined;
    until?: number | string | undefined; limit?: number | undefined; after?: string | undefined };
    answer: { items: readonly S.WorkflowRunSummary[]; next?: string | undefined } };
  listWorkflowRuns: { given: { workflow: string;
    state?: "running" | "waiting" | "completed" | "failed" | "cancelled" | undefined;
    meta?: Readonly<Record<string, string>> | undefined; version?: number | undefined;
    blocked?: boolean | undefined; since?: number | string | undefined;
    until?: number | string | undefined; limit?: number | undefined; after?: string | undefined;
    order?: "id" | "newest" | undefined }; answer: { items: readonly S.WorkflowRunSummary[];
    next?: string | undefined } };
  startWorkflowRun: { given: { workflow: string; body: { id: string; input?: unknown | undefined;
    at?: number | string | undefined; delayMs?: number | undefined; priority?: number | undefined;
    meta?: Readonly<Record<string, string>> | undefined; retentionMs?: number | undefined } };
    answer: { started: boolean } };
  getWorkflowRun: { given: { workflow: string; id: string; history?: boolean | undefined };
    answer: S.WorkflowRun };
  listWorkflowSteps: { given: { workflow: string; id: string; after?: number | undefined;
    limit?: number | undefined }; answer: { items: readonly S.WorkflowStep[];
    next?: string | undefined } };
  listWorkflowSignals: { given: { workflow: string; id: string; after?: string | undefined };
    answer: { items: readonly { name: string; data: unknown; at: number }[];
    next?: string | undefined } };
  signalWorkflowRun: { given: { workflow: string; id: string; body: { name: string;
    data?: unknown | undefined; id?: string | undefined } }; answer: { signalled: boolean } };
  cancelWorkflowRun: { given: { workflow: string; id: string; undo?: boolean | undefined };
    answer: { cancelled: boolean } };
  retryWorkflowRun: { given: { workflow: string; id: string; force?: boolean | undefined };
    answer: { retried: boolean } };
  forkWorkflowRun: { given: { workflow: string; id: string; body: { id: string;
    from?: string | undefined } }; answer: { forked: boolean } };
  putSchedule: { given: { topic: string; name: string; body: S.Schedule };
    answer: S.StoredSchedule };
  deleteSchedule: { given: { topic: string; name: string }; answer: { deleted: boolean } };
  listSchedules: { given: { topic?: string | undefined; search?: string | undefined;
    limit?: number | undefined; after?: string | undefined }; answer: {
    schedules: readonly S.StoredSchedule[]; next?: string | undefined;
    total?: number | undefined } };
  listScheduleRuns: { given: { from?: number | string | undefined; to?: number | string | undefined;
    topic?: string | undefined; name?: string | undefined; search?: string | undefined;
    limit?: number | undefined; after?: string | undefined }; answer: {
    schedules: readonly S.ScheduleRuns[]; next?: string | undefined; total: number } };
  previewSchedule: { given: { cron: string; timeZone?: string | undefined;
    count?: number | undefined; from?: number | string | undefined;
    startAt?: number | string | undefined; endAt?: number | string | undefined }; answer: {
    instants: readonly number[] } };
  pauseSchedule: { given: { topic: string; name: string }; answer: S.StoredSchedule };
  resumeSchedule: { given: { topic: string; name: string }; answer: S.StoredSchedule };
  runSchedule: { given: { topic: string; name: string }; answer: S.RunReceipt };
  redriveDeadLetters: { given: { topic: string; body: S.DeadLetterSelector }; answer: {
    redriven: number } };
  listTopics: { given: Record<string, never>; answer: { topics: readonly S.Topic[] } };
  getTopic: { given: { topic: string }; answer: S.Topic };
  configureTopic: { given: { topic: string; body: S.TopicSettings }; answer: S.Topic };
  deleteTopic: { given: { topic: string }; answer: { deleted: boolean } };
  pauseTopic: { given: { topic: string }; answer: S.Topic };
  resumeTopic: { given: { topic: string }; answer: S.Topic };
  listGroups: { given: { topic?: string | undefined }; answer: { groups: readonly S.Group[] } };
  deleteGroup: { given: { topic: string; group: string }; answer: { deleted: boolean } };
  pauseGroup: { given: { topic: string; group: string }; answer: S.Group };
  resumeGroup: { given: { topic: string; group: string }; answer: S.Group };
  listBlockedKeys: { given: { topic: string; group: string; limit?: number | undefined;
    after?: string | undefined }; answer: { items: readonly S.BlockedKey[];
    next?: string | undefined } };
  seekGroup: { given: { topic: string; group: string; body: { partition?: number | undefined;
    position: "earliest" | "latest" | { offset: number } | { time: number | string } } };
    answer: S.Group };
  getTimeline: { given: { topic?: string | undefined; from?: number | string | undefined;
    to?: number | string | undefined; bins?: number | undefined;
    scale?: "linear" | "log" | undefined; limit?: number | undefined; after?: string | undefined };
    answer: { now: number; bins: readonly { from: number; to: number; due: number; waiting: number;
    done: number; dead: number }[]; topics: readonly { topic: string; due: readonly number[];
    waiting: readonly number[]; done: readonly number[]; dead: readonly number[];
    exact: boolean }[]; next?: string | undefined; complete: boolean } };
  searchEvents: { given: { topic?: string | undefined; group?: string | undefined;
    state?: string | undefined; from?: number | string | undefined;
    to?: number | string | undefined; id?: string | undefined; prefix?: string | undefined;
    meta?: Readonly<Record<string, string>> | undefined; text?: string | undefined;
    order?: "oldest" | "newest" | "any" | undefined; limit?: number | undefined;
    after?: string | undefined; payloadBytesMax?: number | undefined }; answer: {
    items: readonly S.FoundEvent[]; next?: string | undefined; scanned: number;
    complete: boolean } };
  watchTopic: { given: { topic: string }; answer: S.Notice };
  getRates: { given: { topic?: string | undefined; group?: string | undefined;
    from?: number | string | undefined; to?: number | string | undefined;
    bins?: number | undefined }; answer: { from: number; stepMs: number;
    published: readonly number[]; fired: readonly number[]; acknowledged: readonly number[];
    failed: readonly number[]; died: readonly number[]; pending: readonly number[];
    waiting: readonly number[]; out: readonly number[]; dead: readonly number[];
    age: readonly number[] } };
  searchDeadLetters: { given: { topic?: string | undefined; group?: string | undefined;
    error?: string | undefined; pattern?: string | undefined; from?: number | string | undefined;
    to?: number | string | undefined; id?: string | undefined; prefix?: string | undefined;
    meta?: Readonly<Record<string, string>> | undefined; text?: string | undefined;
    order?: "newest" | "oldest" | undefined; limit?: number | undefined; after?: string | undefined;
    payloadBytesMax?: number | undefined }; answer: { items: readonly ({ topic: string; id: string;
    at: number; payload?: string | undefined; payloadBase64?: string | undefined;
    meta: Readonly<Record<string, string>>; priority?: number | undefined; createdAt: number;
    partition: number; offset: number; group: string; attempts: number; lastError: string;
    stack?: string | undefined; deadAt: number; payloadBytes: number })[];
    next?: string | undefined; scanned: number; complete: boolean } };
  listDeadLetterErrors: { given: { topic?: string | undefined; group?: string | undefined };
    answer: { errors: readonly S.DeadLetterError[]; complete: boolean } };
  listWebhooks: { given: Record<string, never>; answer: { webhooks: readonly S.Webhook[] } };
  startJob: { given: { body: { action: "cancel" | "move" | "retry" | "purge" | "delete-keys";
    filter: S.JobFilter; dryRun?: boolean | undefined; perSecond?: number | undefined;
    limit?: number | undefined; asOf?: number | undefined; at?: number | string | undefined;
    delayMs?: number | undefined } }; answer: S.Job };
  listJobs: { given: Record<string, never>; answer: { jobs: readonly S.Job[] } };
  getJob: { given: { id: string }; answer: S.Job };
  pauseJob: { given: { id: string }; answer: S.Job };
  resumeJob: { given: { id: string }; answer: S.Job };
  stopJob: { given: { id: string }; answer: S.Job };
  listChanges: { given: { topic?: string | undefined; group?: string | undefined;
    id?: string | undefined; limit?: number | undefined; after?: string | undefined }; answer: {
    changes: readonly S.OperatorChange[]; next?: string | undefined } };
  listQueries: { given: Record<string, never>; answer: { queries: readonly S.RunningQuery[] } };
  runCommand: { given: { body: { command: readonly unknown[] } }; answer: { reply: unknown } };
  listKeys: { given: { prefix?: string | undefined; separator?: string | undefined;
    limit?: number | undefined; after?: string | undefined }; answer: { levels: readonly string[];
    items: readonly S.ListedKey[]; next?: string | undefined; before?: string | undefined;
    behind?: string | undefined } };
  getCache: { given: Record<string, never>; answer: S.Cache };
  putCache: { given: { body: S.CacheSettings }; answer: S.Cache };
  listBuckets: { given: Record<string, never>; answer: { buckets: readonly S.Bucket[] } };
  getBucket: { given: { bucket: string }; answer: S.BucketWithSize };
  listIndexes: { given: { bucket: string }; answer: { indexes: readonly S.Index[] } };
  createIndex: { given: { bucket: string; wait?: boolean | undefined; body: S.NewIndex }; answer: {
    name: string } };
  dropIndex: { given: { bucket: string; name: string }; answer: { deleted: boolean } };
  insertDocuments: { given: { bucket: string; json?: "relaxed" | "canonical" | undefined;
    body: S.Document | readonly S.Document[] }; answer: { id?: unknown | undefined;
    ids?: readonly unknown[] | undefined; inserted?: number | undefined;
    failed?: number | undefined; errors?: readonly { index: number; code: string;
    message: string }[] | undefined } };
  postFind: { given: { bucket: string; json?: "relaxed" | "canonical" | undefined;
    format?: "json" | "ndjson" | undefined; body: S.PostFind }; answer: {
    documents: readonly S.Document[]; next?: string | undefined } };
  updateDocuments: { given: { bucket: string; json?: "relaxed" | "canonical" | undefined;
    body: S.UpdateDocuments }; answer: { matched: number; modified: number;
    upsertedId?: unknown | undefined } };
  deleteDocuments: { given: { bucket: string; body: S.DeleteDocuments }; answer: {
    deleted: number } };
  createSeriesKey: { given: { database: string; body: S.NewKey }; answer: S.CreatedKey };
  listSeriesKeys: { given: { database: string }; answer: { keys: readonly S.ApiKey[] } };
  revokeSeriesKey: { given: { database: string; name: string }; answer: { deleted: boolean } };
  getReadiness: { given: Record<string, never>; answer: { ready: boolean;
    reason?: string | undefined } };
  getStats: { given: Record<string, never>; answer: S.Stats };
  getCluster: { given: Record<string, never>; answer: S.Cluster };
  getClusterBrokers: { given: Record<string, never>; answer: S.ClusterBrokers };
  transferLeadership: { given: { body: { to?: string | undefined } }; answer: { leader: string } };
  getCompaction: { given: { wait?: boolean | undefined }; answer: { state: string;
    rowsCopied: number; rows: number; bytesBefore: number; bytesAfter: number;
    bytesFreeable: number; error?: string | undefined; errorCode?: string | undefined } };
  startCompaction: { given: Record<string, never>; answer: { state: string; rowsCopied: number;
    rows: number; bytesBefore: number; bytesAfter: number; bytesFreeable: number;
    error?: string | undefined; errorCode?: string | undefined } };
  getServer: { given: Record<string, never>; answer: S.Server };
  reloadSettings: { given: Record<string, never>; answer: S.Reloaded };
  getShards: { given: Record<string, never>; answer: S.Shards };
  addShards: { given: { body: { count?: number | undefined; node?: string | undefined } };
    answer: S.Shards };
  getSession: { given: Record<string, never>; answer: S.Session };
  createSession: { given: { body: { user: string; password: string } }; answer: S.Session };
  deleteSession: { given: Record<string, never>; answer: { deleted: boolean } };
}
