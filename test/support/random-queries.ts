/** Random documents, indexes and queries of the kind that applications have, for the driver. */
import type { Document, IndexDescription } from "mongodb";
import { SeededRandom } from "../../src/ports/seeded-random.ts";

/** The number of distinct values of each field. Some documents lack `rare`; `tags` is an array. */
const cardinalities = { flag: 2, kind: 10, owner: 100, rank: 1_000, name: 500, rare: 50, tags: 40 };
type Field = keyof typeof cardinalities;
const fields = Object.keys(cardinalities) as Field[];
const scalars = fields.filter((field) => field !== "tags");

export interface RandomQuery {
  readonly filter: Document;
  readonly sort?: Document;
  readonly limit?: number;
}

export class RandomQueries {
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  documents(count: number): Document[] {
    return Array.from({ length: count }, (_, _id) => {
      const document: Document = { _id };
      for (const field of scalars) document[field] = this.#value(field);
      if (this.#chance(0.9)) delete document["rare"];
      if (this.#chance(0.02)) delete document["owner"];
      document["tags"] = this.#several(0, 3, () => this.#value("tags"));
      return document;
    });
  }

  indexes(): IndexDescription[] {
    const byKey = new Map<string, IndexDescription>();
    for (const own of this.#several(2, 6, () => this.#some(fields, this.#pick([1, 1, 2, 2, 3])))) {
      const key = Object.fromEntries(own.map((field) => [field, this.#pick([1, 1, -1] as const)]));
      const options = this.#pick<Document>([{}, {}, {}, {}, { sparse: true }, this.#partial()]);
      byKey.set(own.join(), { key, ...options });
    }
    return [...byKey.values()];
  }

  query(): RandomQuery {
    // No field has two conditions that must both hold, so no filter contradicts itself.
    const unused = this.#some([...fields, "_id" as const], fields.length + 1);
    const conditions = unused.splice(0, this.#pick([0, 1, 1, 2, 2, 3]));
    const parts = conditions.map((field) => this.#condition(field));
    if (parts.length === 0 || this.#chance(0.4)) {
      const branch = (): Document => {
        const own = this.#some(unused, this.#pick([1, 1, 2]));
        return { $and: own.map((field) => this.#condition(field)) };
      };
      parts.push({ $or: this.#several(1, 3, branch) });
    }
    const filter = { $and: parts };
    if (this.#chance(0.6)) return { filter };
    // Without a sort, the work to reach a limit is a matter of luck. The _id breaks ties.
    const sorted = [...this.#some(scalars, this.#pick([0, 1, 1, 2])), "_id"];
    const sort = Object.fromEntries(sorted.map((field) => [field, this.#pick([1, -1])]));
    const limit = this.#pick([0, 1, 10, 50]);
    if (limit > 1 && sorted.length > 1 && this.#chance(0.7)) delete sort["_id"];
    return { filter, sort, limit };
  }

  #partial(): Document {
    return { partialFilterExpression: this.#pick([{ flag: 1 }, { rare: { $exists: true } }]) };
  }

  #condition(field: Field | "_id"): Document {
    const value = (): string | number => this.#value(field === "_id" ? "rank" : field);
    const [low, high] = [value(), value()].sort((a, b) => (a < b ? -1 : 1));
    const common = [
      value(),
      value(),
      { $in: this.#several(1, 4, value) },
      { [this.#pick(["$gt", "$gte", "$lt", "$lte", "$ne"])]: value() },
      { $nin: this.#several(1, 3, value) },
      { $not: { $gt: value() } },
      field === "tags" ? { $elemMatch: { $gte: low, $lte: high } } : { $gte: low, $lte: high },
    ];
    const own: Partial<Record<string, unknown[]>> = {
      rare: [{ $exists: true }, { $exists: false }, null, { $ne: null }, { $type: "number" }],
      owner: [{ $exists: false }, null, { $mod: [7, 3] }],
      name: [new RegExp(`^${String(value()).slice(0, -1)}`), /37/],
      tags: [{ $all: [value(), value()] }, { $size: 0 }],
    };
    if (field !== "tags" && this.#chance(0.1)) {
      return {
        $expr: { [this.#pick(["$eq", "$eq", "$gt", "$gte", "$lte"])]: [`$${field}`, value()] },
      };
    }
    return { [field]: this.#pick([...common, ...(own[field] ?? [])]) };
  }

  #value(field: Field): string | number {
    const number = this.#random.below(cardinalities[field]);
    return field === "name" ? `name ${String(number).padStart(3, "0")}` : number;
  }

  #chance(probability: number): boolean {
    return this.#random.next() < probability;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)] as T;
  }

  #some<T>(items: readonly T[], count: number): T[] {
    const left = [...items];
    const take = (): T[] => left.splice(this.#random.below(left.length), 1);
    return Array.from({ length: count }, take).flat();
  }

  #several<T>(least: number, most: number, make: () => T): T[] {
    return Array.from({ length: least + this.#random.below(most - least + 1) }, make);
  }
}
