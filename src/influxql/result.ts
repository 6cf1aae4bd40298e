/**
 * The result of a SELECT, chunks of series, and the context in which it runs. Times are ns since
 * 1970 as bigints; integers are doubles while they are safe integers, bigints beyond.
 */
import type { CancelSignal } from "../base/cancellation.ts";
import type { ColumnType } from "./column-type.ts";
import type { HeldMemory } from "./held-memory.ts";
import type { PointShards } from "./point-shards.ts";
import type { SelectData } from "./select-data.ts";

export type Value = number | bigint | string | boolean | null;

/**
 * Some rows of one series of a result. The chunks of a series follow each other; `isPartial`: more
 * rows of the same series follow in the next chunk.
 */
export interface SeriesChunk {
  readonly name: string;
  /** Of GROUP BY, in the order of their names. */
  readonly tags: readonly (readonly [string, string])[];
  readonly columns: readonly string[];
  readonly types: readonly ColumnType[];
  readonly rows: readonly (readonly Value[])[];
  readonly isPartial: boolean;
  /** Times are shown as the clocks of this zone show them: tz(). */
  readonly timeZone?: string;
}

/** A series of a result, without its rows. */
export type NamedGroup = Pick<SeriesChunk, "name" | "tags">;

/** The part of a result that is computed, as it is in the whole (seams.ts). */
export interface SeamlessSpan {
  /** Borders of windows; `to` is not included. */
  readonly from: bigint;
  readonly to: bigint;
  /** The longest silence of a series that is bridged. */
  readonly gapNs: bigint;
}

/** 0: no limit. */
export interface SelectLimits {
  readonly seriesMax: number;
  readonly pointsMax: number;
  readonly bucketsMax: number;
  /** Values that a function may hold: median(), distinct() and others need all of a window. */
  readonly heldMax: number;
  /** Rows of a chunk. */
  readonly chunkRows: number;
}

export interface SelectContext {
  readonly data: SelectData;
  /** Where the points are read, if not from `data`. */
  readonly shards?: PointShards | undefined;
  /** For sources that name no database; "" if none was given. */
  readonly database: string;
  /** For sources that name no policy; "" is the default policy. */
  readonly policy: string;
  /** ns since 1970. */
  readonly now: bigint;
  readonly limits: SelectLimits;
  /** Receives what the query holds in memory. */
  readonly memory: HeldMemory;
  /** Of more series than that little is held for each, and they are read in parts; for tests. */
  readonly fewSeries?: number;
  /** Values of all parts that are held then. */
  readonly pagedValues?: number;
  /** Which groups are computed; absent: all. */
  readonly wants?: ((group: NamedGroup) => boolean) | undefined;
  /** For a SELECT with GROUP BY time; absent: it reads what its condition says. */
  readonly seamless?: SeamlessSpan | undefined;
  /** Aborted: the query ends with the reason as its error. */
  readonly signal: CancelSignal;
  /** Lets other work run. */
  readonly pause: () => Promise<void>;
  /** ms, monotonic. */
  readonly clock: () => number;
  /** A random number, 0 … 1, of sample(). */
  readonly random: () => number;
  /** Sends the user a message that is no error. */
  readonly warn: (message: string) => void;
}
