/** Measures the cost of a key operation by counting its reads and writes on the transaction. */
import type { KeyOperationContext } from "../../src/models/keys/keys.ts";
import type { Transaction } from "../../src/shard/transaction.ts";
import type { KeysFixture } from "./keys-fixture.ts";

export function countRowAccesses(
  db: KeysFixture,
  operation: (tx: Transaction, at: KeyOperationContext) => unknown,
) {
  const work = { gets: 0, ranges: 0, writes: 0 };
  db.run((tx, at) => {
    const get = (target: Transaction, name: string): unknown => {
      if (name === "get") work.gets++;
      else if (name === "range") work.ranges++;
      else if (["put", "reserve", "delete", "deleteRange"].includes(name)) work.writes++;
      const member: unknown = Reflect.get(target, name);
      return typeof member === "function" ? member.bind(target) : member;
    };
    operation(new Proxy(tx, { get }), at);
  });
  return work;
}

/** Counts the element rows of all collections, excluding their header rows. */
export function countElementRows(db: KeysFixture): number {
  const { elements, elementsEnd } = db.context().space;
  return [...db.shard.tip.range(elements, elementsEnd)].length;
}
