/** The earliest time that a retention policy accepts in a write. */
import type { PointTime } from "../../../models/series/catalog/precision.ts";
import type { RetentionPolicy } from "../../../models/series/catalog/retention-policy.ts";
import { MILLISECOND_NS, SECOND_NS } from "../../../models/series/catalog/series-time.ts";

/** Returns undefined for unlimited retention. */
export function retentionCutoff({ duration }: RetentionPolicy, now: number): PointTime | undefined {
  if (duration === 0n) return undefined;
  const ns = BigInt(now) * MILLISECOND_NS - duration;
  const nanos = ((ns % SECOND_NS) + SECOND_NS) % SECOND_NS;
  return { seconds: Number((ns - nanos) / SECOND_NS), nanos: Number(nanos) };
}
