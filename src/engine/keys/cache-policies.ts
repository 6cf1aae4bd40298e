/** The eviction policies, in the order in which Redis lists them. */
import type { CachePolicy } from "./namespaces-api.ts";

export const cachePolicies = [
  "volatile-lru",
  "volatile-ttl",
  "allkeys-lru",
  "noeviction",
] as const satisfies readonly CachePolicy[];
