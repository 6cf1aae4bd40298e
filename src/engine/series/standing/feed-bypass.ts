/**
 * Decides whether points may be written directly to their shards, bypassing the meta shard's log
 * and therefore the feed of writes (series-feed.ts). This is allowed while no feed reader needs
 * those points.
 *
 * A stream may resume from an old token, even after a restart, and must then learn whether it
 * missed points. So a row records whether points are bypassing the feed, or up to which record they
 * did.
 */
import { encodeJsonBytes, decodeJsonBytes } from "../../../models/series/catalog/catalog-rows.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { seriesFeedBypassKey } from "../../layout/rows.ts";
import { STREAM_RESUME_PERIOD_MS } from "./stream-log-retention.ts";

/**
 * The stored state. `until` is the record at which bypassing ended, and is absent while it
 * continues.
 */
interface BypassRow {
  readonly until?: number;
}

export interface WriteFeedBypassDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly isSpread: () => boolean;
  /** Whether streams or background work read the feed for points of a policy. */
  readonly isRead: (policyId: number) => boolean;
}

export class WriteFeedBypassSwitch {
  readonly #deps: WriteFeedBypassDependencies;
  /**
   * The monotonic time before which bypassing is not allowed, because streams of the previous
   * process may still resume.
   */
  readonly #notBefore: number;

  constructor(deps: WriteFeedBypassDependencies) {
    const hadStreams = rowIn(deps.shard.tip)?.until !== undefined;
    this.#deps = deps;
    this.#notBefore = deps.clock.monotonic() + (hadStreams ? STREAM_RESUME_PERIOD_MS : 0);
  }

  /**
   * Returns true if points of a policy may bypass the feed. It returns false until the row that
   * records this is durable.
   */
  allows(policyId: number): boolean {
    const { shard, clock, isRead } = this.#deps;
    if (isRead(policyId) || clock.monotonic() < this.#notBefore) return false;
    if (isOn(rowIn(shard.tip))) return isOn(rowIn(shard.durable));
    this.#store({});
    return false;
  }

  /** Ends bypassing for a new stream. Returns the record after which the feed has all points. */
  streamOpens(): number {
    const { shard, isSpread } = this.#deps;
    const row = rowIn(shard.tip);
    if (row?.until !== undefined || (row === undefined && !isSpread())) return row?.until ?? 0;
    const until = row === undefined ? 0 : shard.durableIndex;
    this.#store({ until });
    return until;
  }

  #store(row: BypassRow): void {
    try {
      this.#deps.shard.run((tx) => tx.put(seriesFeedBypassKey, encodeJsonBytes(row)));
    } catch {
      // Ignore the failure, which is safe: either points keep going through the feed, or streams
      // report a gap.
    }
  }
}

function rowIn(view: ReadView): BypassRow | undefined {
  const value = view.get(seriesFeedBypassKey);
  return value && decodeJsonBytes<BypassRow>(value);
}

function isOn(row: BypassRow | undefined): boolean {
  return row !== undefined && row.until === undefined;
}
