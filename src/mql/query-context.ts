/**
 * The environment in which a query is compiled: the time, collation, variables, indexes and memory
 * limits.
 */
import type { BsonValue, Timestamp } from "../bson/types.ts";
import type { Collation } from "./collation.ts";
import type { TextAndGeoIndexes } from "./filter/search-indexes.ts";

/** A temporary file of one sort. */
export interface SpillFile {
  /** Appends a block and returns its position for read(). Throws DISK_FULL if disk space is low. */
  append(block: Buffer): number;
  /** Throws CORRUPTION if the block is not what was written. */
  read(position: number, length: number): Buffer;
  /** Closes and deletes the file. */
  close(): void;
}

/** Lets a query spill data that does not fit in memory to temporary files. */
export interface SpillSettings {
  /** The memory that one sort or stage may use before it spills. */
  readonly afterBytes: number;
  /**
   * Returns whether all queries together are near their memory limit, in which case stages should
   * spill early.
   */
  isMemoryScarce(): boolean;
  open(): SpillFile;
}

/** The memory budget that all queries share. */
export interface SharedMemoryBudget {
  /** The memory limit of one sort or stage. The default is MongoDB's 100 MB. */
  readonly stageBytesMax?: number | undefined;
  /**
   * The spill settings. They are absent if there is no disk, and "refused" if the client set
   * allowDiskUse to false.
   */
  readonly spilling?: SpillSettings | "refused" | undefined;
  /** Reserves memory. Throws if all queries together would exceed the budget. */
  hold(bytes: number): void;
  release(bytes: number): void;
  /**
   * Registers a callback for when memory runs out. It should close an idle holder of memory, such
   * as a cursor, and return whether it did.
   */
  onFull?(end: () => boolean): void;
}

export interface QueryContext {
  /**
   * The value of $$NOW and $currentDate in Unix milliseconds. It is constant for the whole query.
   */
  readonly now: number;
  /** The value of $$CLUSTER_TIME, if it is available. */
  readonly clusterTime?: Timestamp | undefined;
  /** The collation for comparing strings. If omitted, strings are compared by their bytes. */
  readonly collation?: Collation | undefined;
  /** The `let` variables, by name without "$$". An undefined value means missing. */
  readonly variables?: ReadonlyMap<string, BsonValue | undefined> | undefined;
  /**
   * The names of variables whose values are supplied only at evaluation time, such as the `let`
   * variables of $lookup.
   */
  readonly laterVariables?: ReadonlySet<string> | undefined;
  /** Returns a random number in [0, 1) for $rand and $sample. */
  readonly random?: (() => number) | undefined;
  /**
   * Whether a validator or view is being defined. If so, constant regular expressions are checked
   * immediately instead of on first use.
   */
  readonly isDefinition?: boolean | undefined;
  /**
   * Whether the filter has been compiled before, like a stored validator. Its patterns and long
   * lists are then compiled when a document reaches them.
   */
  readonly isKnownValid?: boolean | undefined;
  /**
   * Receives a function for each part of the filter that is compiled on use. The function compiles
   * the part at once (see compileDeferredParts()).
   */
  readonly deferredParts?: (() => void)[] | undefined;
  /** The total time that $where may sleep. If omitted, $where is not allowed. */
  readonly scriptMs?: number | undefined;
  /**
   * The collection's indexes for $text and $near. They are absent if the query has no collection.
   */
  readonly searchIndexes?: TextAndGeoIndexes | undefined;
  /**
   * Returns the search indexes of another collection in the database, for $lookup and $unionWith.
   */
  readonly searchIndexesOf?: ((collection: string) => TextAndGeoIndexes | undefined) | undefined;
  /** Whether this is a sub-pipeline, whose documents the planner does not sort. */
  readonly isInner?: boolean | undefined;
  /**
   * The budget to which buffered documents are charged. If omitted, only the per-stage limit
   * applies.
   */
  readonly memory?: SharedMemoryBudget | undefined;
}

/**
 * Returns the context for a sub-pipeline that reads `collection`, or no collection if it is
 * undefined.
 */
export function subPipelineContext(
  outer: QueryContext,
  collection: string | undefined,
): QueryContext {
  const searchIndexes = collection === undefined ? undefined : outer.searchIndexesOf?.(collection);
  return { ...outer, searchIndexes, isInner: true };
}
