/**
 * Implements $top, $bottom, $topN and $bottomN, which return values from the first or last
 * documents of a group in a given sort order.
 */
import { isDocument, typeNameOfValue } from "../../bson/types.ts";
import type { BsonArray, BsonValue } from "../../bson/types.ts";
import { compileSort } from "../compile-sort.ts";
import type { MqlDocument } from "../mql-document.ts";
import { mqlError } from "../mql-error.ts";
import { makeOperatorResumable } from "../pauses.ts";
import type { QueryContext } from "../query-context.ts";
import { formatValueForError } from "../format-value-for-error.ts";
import type { SortKey } from "../sort-order.ts";
import type { CompiledAccumulator } from "./accumulator.ts";
import { TopNByKey } from "./bounded-values.ts";
import { compileExpression } from "./compile-expression.ts";
import { compileGroupElementLimit } from "./element-count.ts";

type TopOrBottomName = "$top" | "$bottom" | "$topN" | "$bottomN";

/** The sort key and the output value of a document. */
type Candidate = readonly [key: BsonArray, output: BsonValue];

export function compileTopOrBottom(
  name: TopOrBottomName,
  argument: BsonValue,
  context: QueryContext,
): CompiledAccumulator {
  const { sortBy, output, n } = partsOf(name, argument);
  if (!isDocument(sortBy)) {
    throw mqlError(
      10065,
      `invalid parameter: expected an object (sortBy), found ${typeNameOfValue(sortBy)}`,
    );
  }
  if (sortBy.size === 0) {
    throw mqlError(9657900, `${name} must have at least one sort key`);
  }
  const order = compileSort(sortBy, context);
  const expression = compileExpression(output, context);
  const isOne = n === undefined;
  const countOf = isOne ? () => 1 : compileGroupElementLimit(compileExpression(n, context));
  const isTop = name === "$top" || name === "$topN";
  // $bottom collects in reverse order, with later documents winning ties, and reverses the result
  // at the end.
  const compare = isTop ? order.compare : (a: SortKey, b: SortKey) => order.compare(b, a) || -1;
  const tops = order.fields.map(({ path }) => path.split(".")[0] as string);
  const readsAll = expression.fields === undefined || tops.includes("$meta");
  // Checks whether a document would be kept. makeOperatorResumable() saves the result, so that
  // large keys are not compared again after each later interruption.
  const takes = makeOperatorResumable((document: MqlDocument, chosen?: TopNByKey<SortKey>) => {
    return chosen?.wouldKeep(order.keyOf(document));
  });
  return {
    input: {
      isConstant: false,
      fields: readsAll ? undefined : new Set([...(expression.fields ?? []), ...tops]),
      evaluate(document, variables): Candidate {
        const key = order.keyOf(document) as BsonArray;
        return [key, expression.evaluate(document, variables) ?? null];
      },
    },
    create(key) {
      const chosen = new TopNByKey(countOf(key), compare);
      return {
        needs: (document) => takes(document, chosen) === true,
        add(candidate) {
          if (candidate === undefined) return;
          const [sortKey, value] = candidate as Candidate;
          chosen.add(sortKey, () => value);
        },
        result() {
          const values = isTop ? chosen.values.slice() : chosen.values.toReversed();
          return isOne ? values[0] : values;
        },
        get heldBytes() {
          return chosen.heldBytes;
        },
      };
    },
  };
}

interface Parts {
  readonly sortBy: BsonValue;
  readonly output: BsonValue;
  readonly n: BsonValue | undefined;
}

function partsOf(name: TopOrBottomName, argument: BsonValue): Parts {
  if (!isDocument(argument)) {
    const text = `specification must be an object; found ${name}`;
    throw mqlError(5788001, `${text}: ${formatValueForError(argument)}`);
  }
  const hasCount = name.endsWith("N");
  for (const each of argument.keys()) {
    if (each === "sortBy" || each === "output" || (hasCount && each === "n")) continue;
    throw mqlError(5788002, `Unknown argument to ${name} '${each}'`);
  }
  const n = argument.get("n");
  const output = argument.get("output");
  const sortBy = argument.get("sortBy");
  if (hasCount && n === undefined) throw mqlError(5788003, "Missing value for 'n'");
  if (output === undefined) throw mqlError(5788004, "Missing value for 'output'");
  if (sortBy === undefined) throw mqlError(5788005, "Missing value for 'sortBy'");
  return { sortBy, output, n };
}
