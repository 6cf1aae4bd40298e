/** How strings are compared, as MongoDB's collation documents say it. */
import type { CompareText } from "../bson/compare.ts";
import type { BsonDocument } from "../bson/types.ts";
import type { Working } from "./steps.ts";

export interface Collation {
  readonly compareText: CompareText;
  /** A text that is the same for all texts that are equal, for index keys and groups. */
  foldText(text: string): string;
  /** The same with pauses, for a long text. Absent: folding is fast. */
  readonly foldInSteps?: (text: string) => Working<string>;
  /** All options, with their defaults, as MongoDB shows them; equal collations have equal ones. */
  readonly options: BsonDocument;
}
