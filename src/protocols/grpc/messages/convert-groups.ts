/** Converts consumer groups between their gRPC messages and the types of the events API. */
import type { GroupInfo, GroupLimits } from "../../../engine/events/events-api.ts";
import type {
  ConsumerGroupMetadataMessage,
  GroupLimitsMessage,
  LimitsMessage,
} from "./messages.ts";

type Limits = Pick<GroupLimits, "concurrency" | "rate">;

export function groupInfoToMessage(info: GroupInfo): ConsumerGroupMetadataMessage {
  return {
    group_id: info.group,
    topic: info.topic,
    partitions: info.partitions,
    committed_offsets: Object.fromEntries(info.committedOffsets),
    member_offsets: Object.fromEntries(info.memberOffsets),
    last_rebalance_ts: info.lastRebalanceAt,
    paused: info.paused,
    limits: groupLimitsToMessage(info.limits),
    lag: Object.fromEntries(info.lag),
  };
}

export function groupInfoFromMessage(message: ConsumerGroupMetadataMessage): GroupInfo {
  return {
    group: message.group_id,
    topic: message.topic,
    partitions: message.partitions,
    committedOffsets: byPartition(message.committed_offsets),
    memberOffsets: new Map(Object.entries(message.member_offsets)),
    lastRebalanceAt: message.last_rebalance_ts,
    paused: message.paused,
    limits: groupLimitsFromMessage(message.limits),
    lag: byPartition(message.lag),
  };
}

export function groupLimitsToMessage(limits: GroupLimits): GroupLimitsMessage {
  const { perKey } = limits;
  return {
    all: limitsMessage(limits),
    per_key: perKey === undefined ? null : limitsMessage(perKey),
    tag: perKey?.tag ?? "",
    ordered: perKey?.ordered ?? false,
    on_dead: perKey?.onDead ?? "",
  };
}

/** Decodes a group's limits. A field that is 0, empty or unset means no limit. */
export function groupLimitsFromMessage(message: GroupLimitsMessage | null): GroupLimits {
  if (message === null) return {};
  const { all, per_key: perKey, tag, ordered, on_dead: onDead } = message;
  if (perKey === null && tag === "" && !ordered && onDead === "") return limitsOf(all);
  return {
    ...limitsOf(all),
    perKey: {
      tag,
      ...limitsOf(perKey),
      ...(ordered ? { ordered } : {}),
      // The cast is safe, because limitGroup() rejects other values.
      ...(onDead === "" ? {} : { onDead: onDead as "block" | "continue" }),
    },
  };
}

function limitsMessage({ concurrency = 0, rate }: Limits): LimitsMessage {
  return { concurrency, rate_events: rate?.events ?? 0, rate_per_ms: rate?.perMs ?? 0 };
}

function limitsOf(message: LimitsMessage | null): Limits {
  if (message === null) return {};
  const { concurrency, rate_events: events, rate_per_ms: perMs } = message;
  return {
    ...(concurrency === 0 ? {} : { concurrency }),
    ...(events === 0 && perMs === 0 ? {} : { rate: { events, perMs } }),
  };
}

function byPartition(numbers: Readonly<Record<string, number>>): Map<number, number> {
  return new Map(Object.entries(numbers).map(([partition, value]) => [Number(partition), value]));
}
