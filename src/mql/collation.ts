/**
 * The interface of a collation: the rules for comparing strings that a MongoDB collation document
 * specifies.
 */
import type { StringComparator } from "../bson/compare.ts";
import type { BsonDocument } from "../bson/types.ts";
import type { Pausable } from "./steps.ts";

export interface Collation {
  readonly compareText: StringComparator;
  /** Returns a canonical form that all equal strings share. Index keys and groups use it. */
  foldText(text: string): string;
  /**
   * Works like foldText(), but yields to the event loop while it processes long strings. It is
   * omitted if folding is always fast.
   */
  readonly foldInSteps?: (text: string) => Pausable<string>;
  /** Builds the tables that the first fold of a non-ASCII string would build in one long step. */
  readonly prepare?: () => Pausable<void>;
  /**
   * All options including defaults, as MongoDB reports them. Equal collations have equal options.
   */
  readonly options: BsonDocument;
}
