/** Paths in the description of an update, and what they mean where their text does not tell. */

/** Names of fields, and places in arrays as numbers. */
export type PathParts = readonly (string | number)[];

const arrayPlace = /^(?:0|[1-9]\d*)$/;

export class DescribedPath {
  /** With dots between the parts. */
  readonly text: string;
  readonly #parent: DescribedPath | undefined;
  readonly #last: string | number;
  /** A name in it has a dot, or looks like a place in an array. */
  readonly #isAmbiguous: boolean;

  /** Without a parent it is a field of the document itself. */
  constructor(parent: DescribedPath | undefined, name: string, isInArray: boolean) {
    this.#parent = parent;
    this.#last = isInArray ? Number(name) : name;
    this.text = parent === undefined ? name : `${parent.text}.${name}`;
    const isMisleading =
      parent !== undefined && (parent.#isAmbiguous || (!isInArray && arrayPlace.test(name)));
    this.#isAmbiguous = isMisleading || name.includes(".");
  }

  /** Its text; if that is ambiguous, its parts are added to `ambiguous`. */
  tell(ambiguous: Map<string, PathParts>): string {
    if (this.#isAmbiguous) ambiguous.set(this.text, this.#parts());
    return this.text;
  }

  #parts(): PathParts {
    return this.#parent === undefined ? [this.#last] : [...this.#parent.#parts(), this.#last];
  }
}
