/**
 * Builds the dotted paths of an update description, and disambiguates paths whose field names
 * contain dots or look like array indexes.
 */

/** The components of a path: strings for field names and numbers for array indexes. */
export type PathSegments = readonly (string | number)[];

const arrayIndexPattern = /^(?:0|[1-9]\d*)$/;

export class UpdateDescriptionPath {
  /** The path in dotted notation. */
  readonly text: string;
  readonly #parent: UpdateDescriptionPath | undefined;
  readonly #last: string | number;
  /** Whether a field name in the path contains a dot or looks like an array index. */
  readonly #isAmbiguous: boolean;

  /** `parent` is undefined for a top-level field. */
  constructor(parent: UpdateDescriptionPath | undefined, name: string, isInArray: boolean) {
    this.#parent = parent;
    this.#last = isInArray ? Number(name) : name;
    this.text = parent === undefined ? name : `${parent.text}.${name}`;
    const isMisleading =
      parent !== undefined && (parent.#isAmbiguous || (!isInArray && arrayIndexPattern.test(name)));
    this.#isAmbiguous = isMisleading || name.includes(".");
  }

  /**
   * Returns the dotted path. If it is ambiguous, its components are also recorded in `ambiguous`.
   */
  report(ambiguous: Map<string, PathSegments>): string {
    if (this.#isAmbiguous) ambiguous.set(this.text, this.#parts());
    return this.text;
  }

  #parts(): PathSegments {
    return this.#parent === undefined ? [this.#last] : [...this.#parent.#parts(), this.#last];
  }
}
