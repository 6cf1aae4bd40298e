/** The subset of an open database that the gRPC services use. */
import type { AdminApi } from "../../../engine/admin/admin-api.ts";
import type { SeriesAccessControl } from "../../../engine/operations/series-access.ts";
import type { UserStore } from "../../../engine/auth/user-store.ts";
import type { EncodedEventsApi } from "../../../engine/events/encoded-events.ts";
import type { LibrarySession } from "../../../engine/library/library-session.ts";
import type { EventsApi } from "../../../engine/events/events-api.ts";
import type { LimitEnforcer } from "../../../engine/limits/limits.ts";
import type { QueryService } from "../../../engine/series/statements/query-service.ts";
import type { QueryStreamManager } from "../../../engine/series/standing/query-stream-manager.ts";
import type { SeriesWriteService } from "../../../engine/series/results/write-service.ts";
import type { DataServiceBackend } from "./data-operations.ts";
import type { CommandItemLimitOptions } from "../../../engine/operations/item-limit.ts";
import type { CrossShardServices } from "../../../engine/parts/cross-shard-services.ts";
import type { Shard } from "../../../shard/shard.ts";

export interface GrpcEngine extends CommandItemLimitOptions {
  /** The keys, ordered maps and namespaces. If omitted, DataService is not served. */
  readonly data?: DataServiceBackend;
  /** Opens a session for interactive transactions. If omitted, Transact is unimplemented. */
  converse?(): LibrarySession;
  readonly shards?: Pick<CrossShardServices, "locator"> | undefined;
  /** The newest wait of a writer for storage, which its connection's later calls must follow. */
  readonly lastStorageWait?: Promise<void> | undefined;
  readonly shardParts?: { readonly shard: Pick<Shard, "backpressure"> };
  readonly events: EventsApi;
  /** The event operations that take and return encoded events. */
  readonly encoded: EncodedEventsApi;
  /** The users and their permissions. If omitted, every client has all permissions. */
  readonly users?: UserStore;
  /** The rate limits and quotas. If omitted, nothing is limited. */
  readonly limits?: LimitEnforcer | undefined;
  /** Returns the events of a namespace. If omitted, only the "global" namespace exists. */
  eventsOf?(namespace: string): EventsApi & EncodedEventsApi;
  /** The administration API. If omitted, the rpcs about the log are unimplemented. */
  readonly admin?: AdminApi;
  /** The time-series rpcs are served only if this field and the next three are all set. */
  readonly seriesWrites?: Pick<SeriesWriteService, "write">;
  readonly queries?: Pick<QueryService, "run" | "promql">;
  readonly seriesWork?: { readonly streams: Pick<QueryStreamManager, "open"> };
  readonly seriesAccess?: SeriesAccessControl;
}
