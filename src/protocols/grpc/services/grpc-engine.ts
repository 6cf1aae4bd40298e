/**
 * What the gRPC services need of an open database.
 */
import type { AdminApi } from "../../../engine/admin/admin-api.ts";
import type { SeriesAccess } from "../../../engine/operations/series-access.ts";
import type { Users } from "../../../engine/auth/users.ts";
import type { EncodedEventsApi } from "../../../engine/events/encoded-events.ts";
import type { Conversation } from "../../../engine/library/conversation.ts";
import type { EventsApi } from "../../../engine/events/events-api.ts";
import type { Limits } from "../../../engine/limits/limits.ts";
import type { QueryService } from "../../../engine/series/statements/query-service.ts";
import type { SeriesStreams } from "../../../engine/series/standing/series-streams.ts";
import type { SeriesWriteService } from "../../../engine/series/results/write-service.ts";
import type { DataDatabase } from "./data-operations.ts";
import type { ItemLimit } from "../../../engine/operations/item-limit.ts";
import type { OtherShards } from "../../../engine/parts/other-shards.ts";

export interface GrpcEngine extends ItemLimit {
  /** Keys, ordered maps, namespaces. Without it there is no DataService. */
  readonly data?: DataDatabase;
  /** Opens a session for transactions. Without it there are none over gRPC. */
  converse?(): Conversation;
  readonly shards?: Pick<OtherShards, "locator"> | undefined;
  readonly events: EventsApi;
  /** The same events, as bytes. */
  readonly encoded: EncodedEventsApi;
  /** Users and permissions; without it every client has all permissions. */
  readonly users?: Users;
  /** Absent: nothing is limited. */
  readonly limits?: Limits | undefined;
  /** The events of a namespace. Without it there is "global" alone. */
  eventsOf?(namespace: string): EventsApi & EncodedEventsApi;
  /** Without it the rpcs about the log are unimplemented. */
  readonly admin?: AdminApi;
  /** Time series; the rpcs about them need all four. */
  readonly seriesWrites?: Pick<SeriesWriteService, "write">;
  readonly queries?: Pick<QueryService, "run">;
  readonly seriesWork?: { readonly streams: Pick<SeriesStreams, "open"> };
  readonly seriesAccess?: SeriesAccess;
}
