/**
 * Collects the columns of all tables in an export of InfluxDB. The rows go to one measurement, where
 * a field has one type, so a field that is declared with several types becomes a column for each.
 */
import { CronosError } from "../../base/errors.ts";
import type { ColumnType } from "./csv-columns.ts";

interface DeclaredColumn {
  readonly name: string;
  readonly type?: ColumnType | undefined;
}

export interface InfluxLayout {
  readonly names: readonly string[];
  readonly types: ReadonlyMap<string, ColumnType>;
  /** Returns the index in `names` of a column that was added. */
  placeOf(column: DeclaredColumn): number;
}

/** The first of these types that a field has keeps the field's name. */
const precedence: readonly ColumnType[] = [
  "tag",
  "float",
  "integer",
  "unsigned",
  "boolean",
  "text",
];

export class InfluxColumns {
  readonly #declared = new Map<string, Set<ColumnType>>();

  /** Throws INVALID_ARGUMENT if the name is that of a tag and of a field. */
  add({ name, type }: DeclaredColumn, line: number): void {
    const types = this.#declared.get(name) ?? new Set();
    this.#declared.set(name, type === undefined ? types : types.add(type));
    if (types.size < 2 || !types.has("tag")) return;
    const text = `Line ${line}: ${name} is both a tag and a field: rename one of them`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }

  /** A type in `stored`, which the measurement has already, takes precedence. */
  layout(stored: ReadonlyMap<string, ColumnType>): InfluxLayout {
    const names: string[] = [];
    const types = new Map<string, ColumnType>();
    const places = new Map<string, Map<ColumnType | undefined, number>>();
    for (const [name, declared] of this.#declared) {
      const own = new Map<ColumnType | undefined, number>([[undefined, names.push(name) - 1]]);
      places.set(name, own);
      const order = new Set([stored.get(name) ?? "tag", ...precedence]);
      const [first, ...others] = [...order].filter((type) => declared.has(type));
      if (first !== undefined) types.set(name, first);
      for (const type of others) {
        let renamed = `${name}_${type}`;
        while (this.#declared.has(renamed)) renamed += "_";
        own.set(type, names.push(renamed) - 1);
        types.set(renamed, type);
      }
    }
    const placeOf = ({ name, type }: DeclaredColumn): number => {
      const own = places.get(name);
      return (own?.get(type) ?? own?.get(undefined)) as number;
    };
    return { names, types, placeOf };
  }
}
