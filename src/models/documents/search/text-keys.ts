/**
 * Computes the keys of a text index: one for each term of a document.
 *
 *   group (entry-groups.ts), the first 64 bytes of the term in UTF-8, escaped and terminated
 *
 * A document with too many terms is indexed only under the empty term, which every search reads.
 * Scores are not stored. They are computed from the documents, which are read anyway.
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyBytes } from "../../../base/key.ts";
import { finishSteps } from "../../../base/steps.ts";
import type { TextIndex } from "../../../mql/filter/text/text-index.ts";
import { compileTextSearch } from "../../../mql/filter/text/text-search.ts";
import type { Pausable } from "../../../mql/steps.ts";
import type { Index } from "../bucket.ts";
import { rowRangeOfPrefix } from "../rows.ts";
import type { RowRange } from "../rows.ts";
import { textIndexOf } from "../search-definition.ts";
import { textWeightsOf } from "../text-definition.ts";
import { IndexPrefixFieldGrouper } from "./entry-groups.ts";
import type { SearchConditions } from "./entry-groups.ts";
import { createFieldsEqualPredicate } from "./same-fields.ts";

const TERM_BYTES_MAX = 64;
/**
 * The maximum number of terms indexed per document. This many take a few megabytes and tens of
 * milliseconds.
 */
export const TERMS_PER_DOCUMENT_MAX = 10_000;
const TOO_MANY = "";

export class TextKeyExtractor {
  readonly hasSameSource: (a: Buffer, b: Buffer) => boolean;
  readonly #texts: TextIndex;
  readonly #groups: IndexPrefixFieldGrouper;

  constructor(index: Index) {
    this.#texts = textIndexOf(index);
    const { prefix } = this.#texts;
    this.#groups = new IndexPrefixFieldGrouper(prefix);
    const languageField = String(index.others?.get("language_override") ?? "language");
    const paths = [...textWeightsOf(index.others).keys(), ...prefix, languageField];
    this.hasSameSource = createFieldsEqualPredicate(paths);
  }

  keysOf(document: Buffer): readonly Key[] {
    return finishSteps(this.keysInSteps(document));
  }

  *keysInSteps(document: Buffer): Pausable<readonly Key[]> {
    const terms = yield* this.#texts.termsInSteps(document, TERMS_PER_DOCUMENT_MAX);
    const group = this.#groups.groupOf(document);
    return termKeys(terms.size > TERMS_PER_DOCUMENT_MAX ? [TOO_MANY] : terms).map(
      (key) => group + key,
    );
  }

  check(document: Buffer, before?: Buffer): void {
    if (before === undefined || !this.hasSameSource(before, document)) this.#texts.check(document);
  }

  rangesFor(conditions: SearchConditions): readonly RowRange[] | undefined {
    const node = conditions.conjuncts.find((each) => each.kind === "text");
    const groups = node && this.#groups.groupsFor(conditions);
    if (node === undefined || groups === undefined) return undefined;
    const keys = termKeys([TOO_MANY, ...compileTextSearch(node.search, this.#texts).terms]);
    return groups
      .flatMap((group) => keys.map((key) => group + key))
      .sort()
      .map(rowRangeOfPrefix);
  }
}

const beyondAscii = /[^\0-\x7f]/;

/** Encodes terms as keys and removes the duplicates that truncating long terms can produce. */
function termKeys(terms: Iterable<string>): readonly Key[] {
  const keys: Key[] = [];
  let isCut = false;
  for (const term of terms) {
    const bytes = beyondAscii.test(term) ? Buffer.from(term, "utf8").toString("latin1") : term;
    isCut ||= bytes.length > TERM_BYTES_MAX;
    keys.push(encodeKeyBytes(bytes.slice(0, TERM_BYTES_MAX)));
  }
  return isCut ? [...new Set(keys)] : keys;
}
