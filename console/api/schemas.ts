/** What operations take and answer. Written by tools/generate-console-api.ts. */

export interface PublishReceipt { partition: number; offset: number; at: number; duplicate: boolean;
    replaced?: "pending" | "ready" | "retrying" | "running" | "acknowledged" | "dead" | undefined }

export interface Event { id: string; at?: number | string | undefined; delayMs?: number | undefined;
    payload?: unknown | undefined; payloadBase64?: string | undefined;
    meta?: Readonly<Record<string, string>> | undefined; priority?: number | undefined }

export interface StoredEvent { topic: string; id: string; at: number; payload?: string | undefined;
    payloadBase64?: string | undefined; meta: Readonly<Record<string, string>>;
    priority?: number | undefined; createdAt: number; partition: number; offset: number }

export interface EventLife { topic: string; id: string; at: number; payload?: string | undefined;
    payloadBase64?: string | undefined; meta: Readonly<Record<string, string>>;
    priority?: number | undefined; createdAt: number; partition: number; offset: number;
    state: "pending" | "ready" | "retrying" | "running" | "acknowledged" | "dead" | "cancelled"
    | "removed"; dueAt?: number | undefined; groups: readonly ({ group: string;
    state: "pending" | "ready" | "retrying" | "running" | "acknowledged" | "dead";
    failures?: number | undefined; lastError?: string | undefined; stack?: string | undefined;
    nextAt?: number | undefined; deadAt?: number | undefined; member?: string | undefined;
    startedAt?: number | undefined })[]; history: readonly Note[] }

export interface EventHistory { topic: string; id: string; state: "pending" | "ready" | "retrying"
    | "running" | "acknowledged" | "dead" | "cancelled" | "removed"; dueAt?: number | undefined;
    groups: readonly ({ group: string;
    state: "pending" | "ready" | "retrying" | "running" | "acknowledged" | "dead";
    failures?: number | undefined; lastError?: string | undefined; stack?: string | undefined;
    nextAt?: number | undefined; deadAt?: number | undefined; member?: string | undefined;
    startedAt?: number | undefined })[]; history: readonly Note[] }

export interface EventSelector { ids?: readonly string[] | undefined; prefix?: string | undefined;
    meta?: Readonly<Record<string, string>> | undefined }

export interface EventResult {
    state: "pending" | "ready" | "retrying" | "running" | "acknowledged" | "dead";
    result?: string | undefined; progress?: string | undefined; updates: number;
    error?: string | undefined; stack?: string | undefined }

export interface BatchSummary { id: string; total: number; done: number; dead: number;
    cancelled: number; join: { topic: string; id: string } }

export interface Batch { total: number; done: number; dead: number; cancelled: number; join: {
    topic: string; id: string } }

export interface BatchChild { topic: string; id: string;
    state: "unfinished" | "done" | "dead" | "cancelled"; result?: string | undefined;
    error?: string | undefined }

export interface Workflow { workflow: string; running: number; waiting: number; failed: number;
    completed: number; cancelled: number; blocked: number; paused: boolean }

export interface WorkflowRunSummary { workflow: string; id: string;
    state: "running" | "waiting" | "completed" | "failed" | "cancelled"; createdAt: number;
    finishedAt?: number | undefined; error?: string | undefined; version?: number | undefined;
    meta?: Readonly<Record<string, string>> | undefined; priority?: number | undefined;
    key?: string | undefined; blocked?: boolean | undefined;
    undoing?: "failed" | "cancelled" | undefined; needsForce?: boolean | undefined }

export interface WorkflowRun { workflow: string; id: string;
    state: "running" | "waiting" | "completed" | "failed" | "cancelled"; createdAt: number;
    finishedAt?: number | undefined; error?: string | undefined; version?: number | undefined;
    meta?: Readonly<Record<string, string>> | undefined; priority?: number | undefined;
    key?: string | undefined; blocked?: boolean | undefined;
    undoing?: "failed" | "cancelled" | undefined; needsForce?: boolean | undefined; input: unknown;
    result?: unknown | undefined; stack?: string | undefined; parent?: { workflow: string;
    id: string } | undefined; startAt?: number | undefined; restarts?: number | undefined;
    forkOf?: string | undefined; streams?: readonly string[] | undefined;
    steps: readonly WorkflowStep[]; signals: readonly { name: string; data: unknown; at: number }[];
    stepCount?: number | undefined; signalCount?: number | undefined }

export interface WorkflowStep { name: string;
    kind: "step" | "transact" | "sleep" | "signal" | "child" | "job" | "undo";
    state: "running" | "waiting" | "done" | "failed"; startedAt: number;
    finishedAt?: number | undefined; failures: number; attempts?: readonly { attempt: number;
    at: number; error: string }[] | undefined; until?: number | undefined;
    signal?: string | undefined; signals?: readonly string[] | undefined;
    undoes?: string | undefined; child?: { workflow: string; id: string } | undefined; job?: {
    topic: string; id: string } | undefined; undone?: boolean | undefined;
    result?: unknown | undefined; error?: string | undefined; stack?: string | undefined }

export interface StoredSchedule { topic: string; name: string; cron: string; timeZone: string;
    payload?: string | undefined; payloadBase64?: string | undefined;
    meta: Readonly<Record<string, string>>; startAt?: number | undefined;
    endAt?: number | undefined; jitterMs: number; missed: "skip" | "fire-once" | "fire-all";
    overlap?: "allow" | "skip" | undefined; priority?: number | undefined; paused: boolean;
    nextAt?: number | undefined; runs: number; lastRun?: { at: number;
    outcome: "ran" | "late" | "missed" | "skipped" | "refused" | "planned" } | undefined }

export interface Schedule { cron: string; timeZone?: string | undefined;
    payload?: unknown | undefined; payloadBase64?: string | undefined;
    meta?: Readonly<Record<string, string>> | undefined; priority?: number | undefined;
    startAt?: number | string | undefined; endAt?: number | string | undefined;
    jitterMs?: number | undefined; missed?: "skip" | "fire-once" | "fire-all" | undefined;
    overlap?: "allow" | "skip" | undefined }

export interface ScheduleRuns { topic: string; name: string; runs: readonly ScheduleRun[];
    isCut: boolean }

export interface RunReceipt { id: string; partition: number; offset: number; at: number;
    duplicate: boolean }

export interface DeadLetterSelector { group?: string | undefined;
    ids?: readonly string[] | undefined }

export interface Topic { topic: string; partitions: number; retentionMs: number;
    retentionBytes: number; dedupTtlMs: number; maxAttempts: number; ackTimeoutMs: number;
    retryBackoffMs: number; deadLetterRetentionMs: number; createdAt: number; paused: boolean;
    pending: number; waiting?: number | undefined; retrying?: number | undefined;
    out?: number | undefined; dead?: number | undefined; oldestDueAt?: number | undefined;
    nextDueAt?: number | undefined; shard?: number | undefined;
    partitionShards?: readonly number[] | undefined; published?: number | undefined;
    fired?: number | undefined; groups?: number | undefined }

export interface TopicSettings { partitions?: number | undefined; retentionMs?: number | undefined;
    retentionBytes?: number | undefined; dedupTtlMs?: number | undefined;
    maxAttempts?: number | undefined; ackTimeoutMs?: number | undefined;
    retryBackoffMs?: number | undefined; deadLetterRetentionMs?: number | undefined }

export interface Group { group: string; topic: string; partitions: readonly number[];
    committedOffsets: Readonly<Record<string, number>>;
    memberOffsets: Readonly<Record<string, number>>; lastRebalanceAt: number;
    lag: Readonly<Record<string, number>>; paused: boolean; limits: GroupLimits;
    waiting?: number | undefined; retrying?: number | undefined; out?: number | undefined;
    dead?: number | undefined; oldestDueAt?: number | undefined;
    oldestDueAts?: Readonly<Record<string, number>> | undefined; totals?: { acknowledged: number;
    failed: number; died: number } | undefined; lastAckAt?: number | undefined;
    nextStartAt?: number | undefined; memberCount?: number | undefined; members?: readonly ({
    id: string; protocol: string; address?: string | undefined; credits: number; out: number;
    lastAckAt?: number | undefined })[] | undefined }

export interface BlockedKey { key: string; id: string; waiting: number }

export interface FoundEvent { topic: string; id: string; at: number; payload?: string | undefined;
    payloadBase64?: string | undefined; meta: Readonly<Record<string, string>>;
    priority?: number | undefined; createdAt: number; partition: number; offset: number;
    payloadBytes: number;
    state: "pending" | "ready" | "retrying" | "running" | "acknowledged" | "dead"; dueAt: number }

export interface Notice { id: string; time: number; kind: "fired" | "acknowledged" | "failed"
    | "postponed" | "dead" | "moved" | "cancelled" | "redriven" | "purged";
    group?: string | undefined; attempt?: number | undefined; startedAt?: number | undefined;
    member?: string | undefined; error?: string | undefined; nextAt?: number | undefined;
    from?: number | undefined; to?: number | undefined; skipped?: number | undefined }

export interface DeadLetterError { topic: string; group: string; pattern: string; count: number;
    firstAt: number; lastAt: number; example: string }

export interface Webhook { topic: string; group: string; url: string; secret?: string | undefined;
    concurrency: number; timeoutMs: number; storeResult?: boolean | undefined;
    headerNames?: readonly string[] | undefined; user?: string | undefined; status: string }

export interface Job { id: number; action: "cancel" | "move" | "retry" | "purge" | "delete-keys";
    filter: JobFilter; dryRun?: boolean | undefined; perSecond?: number | undefined;
    limit?: number | undefined; asOf?: number | undefined; at?: number | undefined;
    state: "running" | "paused" | "done" | "stopped" | "failed"; user: string; createdAt: number;
    endedAt?: number | undefined; scanned: number; matched: number; sample: readonly string[];
    error?: string | undefined }

export interface JobFilter { topic?: string | undefined; group?: string | undefined;
    state?: string | undefined; from?: number | string | undefined;
    to?: number | string | undefined; id?: string | undefined; prefix?: string | undefined;
    meta?: Readonly<Record<string, string>> | undefined; text?: string | undefined;
    error?: string | undefined; pattern?: string | undefined }

export interface OperatorChange { time: number; user: string; operation: string;
    topic?: string | undefined; group?: string | undefined; id?: string | undefined;
    detail?: string | undefined }

export interface RunningQuery { id: number; text: string; database: string; startedAt: number;
    user: string; client: string }

export interface ListedKey { key?: string | undefined; keyBase64?: string | undefined;
    type: "string" | "hash" | "list" | "set" | "zset" | "stream"; size: number;
    expiresAt?: number | undefined }

export interface Cache { maxBytes: number;
    policy: "volatile-lru" | "volatile-ttl" | "allkeys-lru" | "noeviction"; usedBytes: number;
    evictedKeys: number }

export interface CacheSettings { maxBytes?: number | undefined;
    policy?: "volatile-lru" | "volatile-ttl" | "allkeys-lru" | "noeviction" | undefined }

export interface Bucket { name: string; validator?: Readonly<Record<string, unknown>> | undefined;
    validationLevel?: "off" | "strict" | "moderate" | undefined;
    validationAction?: "error" | "warn" | undefined;
    collation?: Readonly<Record<string, unknown>> | undefined }

export interface BucketWithSize { name: string;
    validator?: Readonly<Record<string, unknown>> | undefined;
    validationLevel?: "off" | "strict" | "moderate" | undefined;
    validationAction?: "error" | "warn" | undefined;
    collation?: Readonly<Record<string, unknown>> | undefined; documents: number; bytes: number;
    shards?: readonly number[] | undefined; shardKey?: readonly string[] | undefined }

export interface Index { name: string; key: Readonly<Record<string, unknown>>;
    state: "building" | "ready" | "failed"; progress: number; unique: boolean; sparse: boolean;
    hidden: boolean; partialFilter?: Readonly<Record<string, unknown>> | undefined;
    expireAfterSeconds?: number | undefined;
    collation?: Readonly<Record<string, unknown>> | undefined; error?: string | undefined }

export interface NewIndex { key: Readonly<Record<string, unknown>>; name?: string | undefined;
    unique?: boolean | undefined; sparse?: boolean | undefined; hidden?: boolean | undefined;
    partialFilter?: Readonly<Record<string, unknown>> | undefined;
    expireAfterSeconds?: number | undefined;
    collation?: Readonly<Record<string, unknown>> | undefined }

export type Document = Readonly<Record<string, unknown>>;

export interface PostFind { filter?: Readonly<Record<string, unknown>> | undefined;
    collation?: Readonly<Record<string, unknown>> | undefined;
    hint?: string | Readonly<Record<string, unknown>> | undefined; maxTimeMs?: number | undefined;
    sort?: Readonly<Record<string, unknown>> | undefined;
    projection?: Readonly<Record<string, unknown>> | undefined; skip?: number | undefined;
    limit?: number | undefined; pageSize?: number | undefined; after?: string | undefined }

export interface UpdateDocuments { filter: Readonly<Record<string, unknown>>;
    update: Readonly<Record<string, unknown>> | readonly Readonly<Record<string, unknown>>[];
    multi?: boolean | undefined; upsert?: boolean | undefined;
    arrayFilters?: readonly unknown[] | undefined;
    collation?: Readonly<Record<string, unknown>> | undefined;
    hint?: string | Readonly<Record<string, unknown>> | undefined; maxTimeMs?: number | undefined }

export interface DeleteDocuments { filter: Readonly<Record<string, unknown>>;
    multi?: boolean | undefined; collation?: Readonly<Record<string, unknown>> | undefined;
    hint?: string | Readonly<Record<string, unknown>> | undefined; maxTimeMs?: number | undefined }

export interface CreatedKey { name: string; key: string }

export interface NewKey { name: string; access: "read" | "write"; pattern?: string | undefined }

export interface ApiKey { name: string; access: "read" | "write"; pattern?: string | undefined;
    createdAt: number }

export interface Stats { topics: number; subscriptions: number; schedules: number;
    eventsPending: number; eventsReady: number; eventsInFlight: number; deadLetters: number;
    logBytes: number; logSegments: number; logFirstIndex: number; logHeadIndex: number;
    memtableBytes: number; transactionsOpen: number; transactionAgeMsMax: number;
    snapshotAgeMsMax: number; snapshotPinnedBytes: number; documentCursors: number;
    documentWatches: number; indexBuilds: number; storeBytesOnDisk: number; storeBytesUsed: number;
    storeRows: number; readOnly: number; clockBehindMs: number; seriesStreams: number;
    standingQueryLagMsMax: number; standingQueriesFailing: number }

export interface Cluster { node: string; leader?: string | undefined; epoch: number;
    leaseAgeMs: number; differing?: readonly string[] | undefined; nodes: readonly ({ name: string;
    role: string; index: number; recordsBehind: number; lagMs: number; isFull: boolean; addresses: {
    grpc?: string | undefined; http?: string | undefined; resp?: string | undefined } })[] }

export interface ClusterBrokers { servers: readonly ({ address: string;
    version?: string | undefined; problem?: string | undefined })[]; streams: readonly ({
    stream: string; copies: number; wanted: number; replicas: readonly ({ server: string;
    state: string; lastSequence?: number | undefined })[] })[]; findings: readonly string[] }

export interface Server { version: string; node: string; startedAt: number; uptimeMs: number;
    addresses: Readonly<Record<string, string>>; dataDir: string; disk?: { freeBytes: number;
    totalBytes: number } | undefined; memory: { residentBytes: number; heapBytes: number;
    totalBytes: number; budget?: { bytes: number; usedBytes: number; isUnderPressure: boolean;
    uses: Readonly<Record<string, number>> } | undefined; shards?: readonly { shard: number;
    budget: { bytes: number; usedBytes: number; isUnderPressure: boolean;
    uses: Readonly<Record<string, number>> } }[] | undefined }; eventLoopDelay: { meanMs: number;
    maxMs: number }; stalls?: readonly ({ operation: string; client?: string | undefined;
    ms: number; processorMs: number; isSystemDelay: boolean; alternatives?: readonly ({
    operation: string; client?: string | undefined })[] | undefined; at: number })[] | undefined;
    logSync: { p50Ms: number; p99Ms: number }; lastBackupAt?: number | undefined;
    backupFailure?: string | undefined; continuousBackup?: { url: string; unsentMs: number;
    generationAt?: number | undefined; errors: number; failure?: string | undefined } | undefined;
    damagedReads?: number | undefined; connections: Readonly<Record<string, number>>;
    settings: Readonly<Record<string, string>> }

export interface Reloaded { changed: readonly { setting: string; from: string; to: string }[];
    needRestart: readonly string[] }

export interface Shards { isMoving: boolean; problem?: string | undefined;
    drainedNodes: readonly string[]; replicas?: number | undefined; zones?: readonly { node: string;
    zone: string }[] | undefined; shards: readonly ({ shard: number; isUp: boolean; slots: number;
    plannedSlots: number; topics: number; namespaces?: number | undefined;
    homeOf?: readonly string[] | undefined; keys?: number | undefined;
    diskBytes?: number | undefined; notWritable?: string | undefined;
    problems?: readonly string[] | undefined; leader?: string | undefined;
    pinnedTo?: string | undefined; followers: readonly string[];
    holders?: readonly string[] | undefined; behind?: readonly string[] | undefined })[] }

export interface Session { user?: string | undefined; isProtected: boolean; readOnly: boolean;
    version: string; node: string; now: number; expiresAt?: number | undefined; namespace: string;
    namespaces: readonly string[]; may: readonly string[]; commands: readonly string[];
    series: "none" | "read" | "write" | "admin" }

export interface Note { time: number; kind: "acknowledged" | "failed" | "postponed" | "dead"
    | "moved" | "cancelled" | "redriven" | "purged"; group?: string | undefined;
    attempt?: number | undefined; startedAt?: number | undefined; member?: string | undefined;
    error?: string | undefined; nextAt?: number | undefined; from?: number | undefined;
    to?: number | undefined }

export interface ScheduleRun { at: number;
    outcome: "ran" | "late" | "missed" | "skipped" | "refused" | "planned"; id?: string | undefined;
    publishedAt?: number | undefined }

export interface GroupLimits { concurrency?: number | undefined; rate?: { events: number;
    perMs: number } | undefined; perKey?: { tag: string; concurrency?: number | undefined; rate?: {
    events: number; perMs: number } | undefined; ordered?: boolean | undefined;
    onDead?: "block" | "continue" | undefined } | undefined }
