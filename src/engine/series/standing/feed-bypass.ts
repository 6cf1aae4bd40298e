/**
 * With several shards: whether points may go to their owners directly, so that the meta shard's log
 * and the feed never have them. That is so while nothing reads the feed for them.
 *
 * A stream may come back with an old token, also after a restart, and must be told if it has missed
 * something. So a row says whether points bypass the feed, or up to which record they did.
 */
import { jsonBytes, readJson } from "../../../models/series/catalog/catalog-rows.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { bypassKey } from "../../layout/rows.ts";
import { RESUME_MS } from "./resume-hold.ts";

/** Without `until` they still do. */
interface BypassRow {
  readonly until?: number;
}

export interface BypassParts {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly isSpread: () => boolean;
  /** Whether streams or background work read the feed for points of a policy. */
  readonly isRead: (policyId: number) => boolean;
}

export class FeedBypass {
  readonly #parts: BypassParts;
  /** Monotonic ms. Streams of the process before this one may come back until then. */
  readonly #notBefore: number;

  constructor(parts: BypassParts) {
    const hadStreams = rowIn(parts.shard.tip)?.until !== undefined;
    this.#parts = parts;
    this.#notBefore = parts.clock.monotonic() + (hadStreams ? RESUME_MS : 0);
  }

  /** If it may be so, but the row does not say it yet, the answer is no for now. */
  allows(policyId: number): boolean {
    const { shard, clock, isRead } = this.#parts;
    if (isRead(policyId) || clock.monotonic() < this.#notBefore) return false;
    if (isOn(rowIn(shard.tip))) return isOn(rowIn(shard.durable));
    this.#store({});
    return false;
  }

  /** Returns the record after which the feed has all points. */
  streamOpens(): number {
    const { shard, isSpread } = this.#parts;
    const row = rowIn(shard.tip);
    if (row?.until !== undefined || (row === undefined && !isSpread())) return row?.until ?? 0;
    const until = row === undefined ? 0 : shard.durableIndex;
    this.#store({ until });
    return until;
  }

  #store(row: BypassRow): void {
    try {
      this.#parts.shard.run((tx) => tx.put(bypassKey, jsonBytes(row)));
    } catch {
      // It stays on the safe side: points take the long way, or streams are told of a gap.
    }
  }
}

function rowIn(view: ReadView): BypassRow | undefined {
  const value = view.get(bypassKey);
  return value && readJson<BypassRow>(value);
}

function isOn(row: BypassRow | undefined): boolean {
  return row !== undefined && row.until === undefined;
}
