/** Reads the arguments of a DataService operation by position, and checks their types. */
import { isBytes } from "../../../base/any-realm.ts";
import { CronosError } from "../../../base/errors.ts";
import type { Bytes } from "../../../engine/keys/zmap-api.ts";
import { isList } from "./data-values.ts";
import type { DataValue } from "./data-values.ts";

type Fields = Readonly<Record<string, DataValue>>;

export class DataCallArgumentReader {
  readonly #operation: string;
  readonly #values: readonly DataValue[];

  constructor(operation: string, values: readonly DataValue[]) {
    this.#operation = operation;
    this.#values = values;
  }

  bytes(at: number): Bytes {
    return this.#bytesIn(this.#values[at], at);
  }

  /** Returns all arguments from position `at` onward as bytes. */
  bytesFrom(at: number): Bytes[] {
    return this.#values.slice(at).map((value, index) => this.#bytesIn(value, at + index));
  }

  /** Returns an object argument whose values are all bytes or text. */
  bytesByName(at: number): Readonly<Record<string, Bytes>> {
    const fields = Object.entries(this.#fields(at));
    return Object.fromEntries(fields.map(([name, value]) => [name, this.#bytesIn(value, at)]));
  }

  /** Returns an object argument whose values are all numbers. */
  numbersByName(at: number): Readonly<Record<string, number>> {
    const fields = Object.entries(this.#fields(at)).map(([name, value]) => {
      return [name, typeof value === "number" ? value : this.#refuse(at, "numbers")] as const;
    });
    return Object.fromEntries(fields);
  }

  text(at: number): string {
    return this.optionalText(at) ?? this.#refuse(at, "text");
  }

  optionalText(at: number): string | undefined {
    const value = this.#values[at];
    return value === undefined || typeof value === "string" ? value : this.#refuse(at, "text");
  }

  /** Returns an argument that must be one of `words`. */
  word<Word extends string>(at: number, words: readonly Word[]): Word {
    const value = this.#values[at];
    const word = words.find((each) => each === value);
    return word ?? this.#refuse(at, `one of ${words.join(", ")}`);
  }

  number(at: number): number {
    const value = this.#values[at];
    return typeof value === "number" ? value : this.#refuse(at, "a number");
  }

  /** Returns an options object with the types given in `kinds`. Throws for an unknown option. */
  options<Kinds extends Readonly<Record<string, OptionValueType>>>(
    at: number,
    kinds: Kinds,
  ): OptionsOf<Kinds> {
    const given = Object.entries(this.#fields(at));
    for (const [name, value] of given) {
      const kind = Object.hasOwn(kinds, name) ? kinds[name] : undefined;
      if (kind === undefined) return this.#refuse(at, `no option ${name}`);
      if (!hasValueType(value, kind)) return this.#refuse(at, `${name} to be ${kind}`);
    }
    // The loop above has checked the type of each option.
    return Object.fromEntries(given) as OptionsOf<Kinds>;
  }

  #fields(at: number): Fields {
    const value = this.#values[at];
    if (value === undefined) return {};
    const isFields = typeof value === "object" && !ArrayBuffer.isView(value) && !isList(value);
    return isFields ? value : this.#refuse(at, "fields");
  }

  #bytesIn(value: DataValue, at: number): Bytes {
    if (typeof value === "string" || isBytes(value)) return value;
    return this.#refuse(at, "bytes or text");
  }

  #refuse(at: number, expected: string): never {
    throw new CronosError(
      "INVALID_ARGUMENT",
      `Invalid argument ${at} of ${this.#operation}: expected ${expected}`,
    );
  }
}

export type OptionValueType = "number" | "boolean" | "text" | "bytes";

interface OptionTypes {
  readonly number: number;
  readonly boolean: boolean;
  readonly text: string;
  readonly bytes: Bytes;
}

type OptionsOf<Kinds extends Readonly<Record<string, OptionValueType>>> = {
  readonly [Name in keyof Kinds]?: OptionTypes[Kinds[Name]];
};

function hasValueType(value: DataValue, kind: OptionValueType): boolean {
  if (kind === "bytes") return typeof value === "string" || isBytes(value);
  return typeof value === (kind === "text" ? "string" : kind);
}
