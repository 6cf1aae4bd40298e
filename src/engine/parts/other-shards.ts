/** What the engine uses of the other shards of its database. sharding/ implements it. */
import type { TopicRef } from "../../models/events/messages/topic-ref.ts";
import type { EventCounts } from "../events/event-counts.ts";
import type { ScopedEvents } from "../events/events-service.ts";
import type { AllKeysApi } from "../keys/all-keys-api.ts";
import type { KeysApi } from "../keys/keys-api.ts";
import type { ZMapApi } from "../keys/zmap-api.ts";
import type { SpreadSession } from "../library/conversation.ts";
import type { Session } from "../sessions/session.ts";
import type { ShardLocator } from "./shard-locations.ts";

export interface OtherShards {
  readonly allKeys: AllKeysApi;
  /** Absent on a follower. */
  readonly locator?: ShardLocator;
  readonly topics: TopicsOnShards;
  /** The library's keys; each call runs on the shards that own its keys. */
  keysOf(namespace: string): KeysApi;
  zmapOf(namespace: string): ZMapApi;
  /** For the library's transactions in a session of the meta shard. */
  spread(session: Session): SpreadSession;
  close(): void;
}

export interface TopicsOnShards {
  /** Each call runs on the shards that own its topic. */
  readonly events: ScopedEvents;
  counts(): Promise<EventCounts>;
  isAway(topic: TopicRef): boolean;
}
