/** Declares the sharding settings. declaration.ts includes them. */
import { availableParallelism } from "node:os";
import { SHARDS_MAX } from "../../cluster/slot-map.ts";
import { balancerModes } from "../../sharding/placement/load-balancer.ts";
import { enumValidator, validatorFromParser } from "./setting-checks.ts";

export type ProcessCountSetting = number | "auto" | "last";
export type ShardPortsSetting = number | "auto" | "off";

const PORT_MAX = 65_535;

export const shardSettings = {
  processes: {
    form: "count",
    default: "last",
    help: "Number of shards, one process each; auto: one per core; last: unchanged, at first 1",
    check: validatorFromParser(parseProcessCount, `a number from 1 to ${SHARDS_MAX}, auto or last`),
  },
  "shard-ports": {
    form: "port",
    default: "auto",
    help: "First of the shards' ports for Redis Cluster clients; auto: the RESP port plus 1",
    check: validatorFromParser(parseShardPorts, "a port, auto or off"),
  },
  balancer: {
    form: "mode",
    default: "on",
    help: "Automatic placement on shards: on, new (places new data, moves nothing later) or off",
    check: enumValidator(balancerModes),
    reload: "yes",
  },
  "change-history": {
    form: "place",
    default: "shared",
    help: "Where shards store watched changes: shared (on shard 0) or home (with each namespace)",
    check: enumValidator(["shared", "home"] as const),
  },
} as const;

export function parseProcessCount(text: string): ProcessCountSetting | undefined {
  const word = text.trim().toLowerCase();
  if (word === "auto" || word === "last") return word;
  return /^[1-9]\d?$/.test(word) && Number(word) <= SHARDS_MAX ? Number(word) : undefined;
}

export function processCountOf(setting: ProcessCountSetting): number | "last" {
  return setting === "auto" ? Math.min(availableParallelism(), SHARDS_MAX) : setting;
}

/** Parses --shard-ports. 0 picks free ports. */
export function parseShardPorts(text: string): ShardPortsSetting | undefined {
  const word = text.trim().toLowerCase();
  if (word === "auto" || word === "off") return word;
  return /^\d{1,5}$/.test(word) && Number(word) <= PORT_MAX - SHARDS_MAX ? Number(word) : undefined;
}
