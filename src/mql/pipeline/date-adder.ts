/** Adds time units to dates in UTC, with the semantics of $dateAdd. */
import type { BsonDate, BsonValue } from "../../bson/types.ts";
import { compileExpression } from "../expression/compile-expression.ts";
import type { QueryContext } from "../query-context.ts";

export type DateAdder = (date: BsonDate, amount: BsonValue) => BsonDate;

/**
 * Returns a function that adds an amount of `unit` to a date. That function throws if the unit is
 * unknown.
 */
export function createDateAdder(unit: string, context: QueryContext): DateAdder {
  const argument = new Map<string, BsonValue>([
    ["startDate", "$date"],
    ["unit", unit],
    ["amount", "$amount"],
  ]);
  const expression = compileExpression(new Map([["$dateAdd", argument]]), context);
  return (date, amount) => {
    const document = new Map<string, BsonValue>([
      ["date", date],
      ["amount", amount],
    ]);
    return expression.evaluate(document) as BsonDate;
  };
}
