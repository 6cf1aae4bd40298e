/**
 * Applies a text index definition to documents: it finds the indexed strings with their weights and
 * languages. A document or subdocument can override the language in a field.
 */
import { StepMeter } from "../../../base/steps.ts";
import { countCpuWork } from "../../../base/work-meter.ts";
import { ElementCursor, findElement, readValue } from "../../../bson/read.ts";
import { bsonTypes } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import type { Pausable } from "../../steps.ts";
import { textIndexSensitivity, isTextSearchLanguage, TermExtractor } from "./words.ts";

/** A long text is split into terms this many characters at a time. */
const STEP_CHARACTERS = 8_192;
/** The `cpuWorkMeter` units for a text, in addition to one for each character. */
const TEXT_WORK = 16;

/** An indexed string of a document, with its weight and language. */
export interface IndexedText {
  readonly text: string;
  readonly weight: number;
  readonly language: string;
}

export interface TextIndexOptions {
  /** The weight of each indexed path. The path "$**" indexes all strings. */
  readonly weights: Iterable<readonly [path: string, weight: number]>;
  /** The default language of the index. It is English if omitted. */
  readonly language?: string | undefined;
  /** The field that overrides the language of a document. The default is "language". */
  readonly languageField?: string | undefined;
  /**
   * The fields that precede the text in the index. A query must have an equality condition on each
   * of them.
   */
  readonly prefix?: readonly string[] | undefined;
}

interface Field {
  weight: number | undefined;
  readonly fields: Map<string, Field>;
}

function newField(): Field {
  return { weight: undefined, fields: new Map() };
}

export class TextIndex {
  readonly language: string;
  readonly prefix: readonly string[];
  readonly #languageField: Buffer;
  readonly #root = newField();
  /** The weight of unlisted fields. It is 1 with "$**", and undefined if they are not indexed. */
  readonly #otherWeight: number | undefined;

  constructor({ weights, language, languageField, prefix }: TextIndexOptions) {
    this.language = language ?? "english";
    this.prefix = prefix ?? [];
    this.#languageField = Buffer.from(languageField ?? "language", "utf8");
    const paths = new Map(weights);
    this.#otherWeight = paths.delete("$**") ? 1 : undefined;
    for (const [path, weight] of paths) this.#fieldAt(path).weight = weight;
  }

  #fieldAt(path: string): Field {
    let field = this.#root;
    for (const name of path.split(".")) {
      let next = field.fields.get(name);
      if (next === undefined) field.fields.set(name, (next = newField()));
      field = next;
    }
    return field;
  }

  textsOf(document: Buffer): readonly IndexedText[] {
    const texts: IndexedText[] = [];
    const { language } = this;
    this.#visit(document, 0, { field: this.#root, language, isArray: false, texts });
    return texts;
  }

  /** Returns the terms under which a document is indexed. It stops once it has more than `max`. */
  *termsInSteps(document: Buffer, max: number): Pausable<ReadonlySet<string>> {
    const meter = new StepMeter();
    const terms = new Set<string>();
    for (const { text, language } of this.textsOf(document)) {
      const extractor = TermExtractor.of(language, textIndexSensitivity);
      for (let at = 0, end = 0; at < text.length; at = end) {
        end = extractor.cutAfter(text, at + STEP_CHARACTERS);
        for (const term of extractor.termsOf(text.slice(at, end))) terms.add(term);
        if (terms.size > max) return terms;
        countCpuWork(TEXT_WORK + end - at);
        if (meter.add(end - at)) yield;
      }
    }
    return terms;
  }

  /** Throws if the document specifies an unknown language. */
  check(document: Buffer): void {
    const { language } = this;
    this.#visit(document, 0, { field: this.#root, language, isArray: false, texts: undefined });
  }

  #visit(bytes: Buffer, at: number, state: VisitState): void {
    const { field, isArray, texts } = state;
    const language = isArray ? state.language : this.#languageAt(bytes, at, state);
    const elements = new ElementCursor(bytes, at);
    while (elements.next()) {
      // Array elements have the same path as their array, so their names are ignored.
      if (!isArray && elements.isNamed(this.#languageField)) continue;
      const inner = isArray ? field : field?.fields.get(elements.name);
      const weight = inner?.weight ?? this.#otherWeight;
      const { type } = elements;
      if (type === bsonTypes.string) {
        if (weight === undefined || texts === undefined) continue;
        texts.push({ text: elements.value as string, weight, language });
      } else if (type === bsonTypes.document || type === bsonTypes.array) {
        if (inner === undefined && this.#otherWeight === undefined) continue;
        const isInner = type === bsonTypes.array;
        this.#visit(bytes, elements.at, { field: inner, language, isArray: isInner, texts });
      }
    }
  }

  #languageAt(bytes: Buffer, at: number, { language, texts }: VisitState): string {
    const found = findElement(bytes, at, this.#languageField);
    if (found === undefined) return language;
    const own = readValue(found);
    if (typeof own === "string" && isTextSearchLanguage(own)) return own.toLowerCase();
    // Searches tolerate an invalid language, because the document may predate the index.
    if (texts !== undefined) return "none";
    if (typeof own === "string") throw mqlError(17262, `language override unsupported: ${own}`);
    const text = "found language override field in document with non-string type";
    throw mqlError(17261, text);
  }
}

interface VisitState {
  readonly field: Field | undefined;
  readonly language: string;
  readonly isArray: boolean;
  /** The collected strings, or undefined if the document is only being validated. */
  readonly texts: IndexedText[] | undefined;
}
