/** What a query is compiled with besides its own text. */
import type { BsonValue, Timestamp } from "../bson/types.ts";
import type { Collation } from "./collation.ts";
import type { SearchIndexes } from "./filter/search-indexes.ts";

/** A temporary file of one sort. */
export interface SpillFile {
  /** Returns the position for read(). Throws DISK_FULL if the disk has no room to spare. */
  append(block: Buffer): number;
  /** Throws CORRUPTION if the block is not what was written. */
  read(position: number, length: number): Buffer;
  /** Also removes it. */
  close(): void;
}

/** Where a query puts what does not fit into its memory. */
export interface Spilling {
  /** How much one sort or stage holds before it uses the disk. */
  readonly afterBytes: number;
  /** All queries together are near their limit: it is time for the disk, whatever a stage holds. */
  isMemoryScarce(): boolean;
  open(): SpillFile;
}

/** Memory that all queries share. */
export interface SharedMemory {
  /** How much of it one sort or stage may hold; absent: MongoDB's 100 MB. */
  readonly stageBytesMax?: number | undefined;
  /** Absent: there is no disk; "refused": the client has set allowDiskUse to false. */
  readonly spilling?: Spilling | "refused" | undefined;
  /** Throws when all of them together would hold too much. */
  hold(bytes: number): void;
  release(bytes: number): void;
  /** `end` is called when there is not enough: it ends somebody who does not use what he holds. */
  onFull?(end: () => boolean): void;
}

export interface QueryContext {
  /** Unix ms: what $$NOW and $currentDate mean, the same for the whole query. */
  readonly now: number;
  /** What $$CLUSTER_TIME means; absent: there is none. */
  readonly clusterTime?: Timestamp | undefined;
  /** How strings are compared; absent: by their bytes. */
  readonly collation?: Collation | undefined;
  /** Values of `let`, by name without "$$"; undefined: it is missing. */
  readonly variables?: ReadonlyMap<string, BsonValue | undefined> | undefined;
  /** Names of variables that exist, but whose values only evaluate() gets: `let` of $lookup. */
  readonly laterVariables?: ReadonlySet<string> | undefined;
  /** For $rand and $sample: at least 0 and less than 1. */
  readonly random?: (() => number) | undefined;
  /** A validator or view is being defined: constant patterns are checked now, not at first use. */
  readonly isDefinition?: boolean | undefined;
  /** How long $where may sleep; absent: it is not allowed here. */
  readonly scriptMs?: number | undefined;
  /** For $text and $near; absent: there is no collection. */
  readonly searchIndexes?: SearchIndexes | undefined;
  /** Those of another collection of the database, for $lookup and $unionWith. */
  readonly searchIndexesOf?: ((collection: string) => SearchIndexes | undefined) | undefined;
  /** The pipeline belongs to a stage, so the planner does not sort its documents. */
  readonly isInner?: boolean | undefined;
  /** What sorted documents count against while they wait to be read; absent: nothing. */
  readonly memory?: SharedMemory | undefined;
}

/** For the pipeline of a stage, which reads this collection, or none. */
export function innerContext(outer: QueryContext, collection: string | undefined): QueryContext {
  const searchIndexes = collection === undefined ? undefined : outer.searchIndexesOf?.(collection);
  return { ...outer, searchIndexes, isInner: true };
}
