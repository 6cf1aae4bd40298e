/**
 * What a text index says about the texts of a document: which fields count, how much, and in which
 * language they are. A document, and each one in it, can name its own language in a field.
 */
import { Elements, findElement, readValue } from "../../../bson/read.ts";
import { bsonTypes } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import { insensitive, isLanguage, WordRules } from "./words.ts";

/** A string of a document that is searched. */
export interface TextPart {
  readonly text: string;
  readonly weight: number;
  readonly language: string;
}

export interface TextIndexOptions {
  /** By path; "$**" are all strings. */
  readonly weights: Iterable<readonly [path: string, weight: number]>;
  /** Default: english. */
  readonly language?: string | undefined;
  /** The field that names the language of a document; default: language. */
  readonly languageField?: string | undefined;
  /** Fields before the texts: a search must say what they are equal to. */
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
  /** Of fields that have none of their own: 1 with "$**"; undefined: they do not count. */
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

  textsOf(document: Buffer): readonly TextPart[] {
    const texts: TextPart[] = [];
    const { language } = this;
    this.#visit(document, 0, { field: this.#root, language, isArray: false, texts });
    return texts;
  }

  /** The terms under which the index lists a document. */
  termsOf(document: Buffer): ReadonlySet<string> {
    const terms = new Set<string>();
    for (const { text, language } of this.textsOf(document)) {
      for (const term of WordRules.of(language, insensitive).termsOf(text)) terms.add(term);
    }
    return terms;
  }

  /** Throws for a document that names a language that there is not. */
  check(document: Buffer): void {
    const { language } = this;
    this.#visit(document, 0, { field: this.#root, language, isArray: false, texts: undefined });
  }

  #visit(bytes: Buffer, at: number, place: Place): void {
    const { field, isArray, texts } = place;
    const language = isArray ? place.language : this.#languageAt(bytes, at, place);
    const elements = new Elements(bytes, at);
    while (elements.next()) {
      // Elements of an array are at the path of the array.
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

  #languageAt(bytes: Buffer, at: number, { language, texts }: Place): string {
    const found = findElement(bytes, at, this.#languageField);
    if (found === undefined) return language;
    const own = readValue(found);
    if (typeof own === "string" && isLanguage(own)) return own.toLowerCase();
    // It was there before the index.
    if (texts !== undefined) return "none";
    if (typeof own === "string") throw mqlError(17262, `language override unsupported: ${own}`);
    const text = "found language override field in document with non-string type";
    throw mqlError(17261, text);
  }
}

interface Place {
  readonly field: Field | undefined;
  readonly language: string;
  readonly isArray: boolean;
  /** Undefined: the document is only checked. */
  readonly texts: TextPart[] | undefined;
}
