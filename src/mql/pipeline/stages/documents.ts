/** Implements $documents, which starts a pipeline with documents computed by an expression. */
import { isArray, isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import { mqlError } from "../../mql-error.ts";
import { computeYieldingIfSlow } from "../../pauses.ts";
import type { Stage, StageContext } from "../stage.ts";
import { shouldYieldAfterDocument, noFields, variablesOf } from "../stage.ts";

export function compileDocuments(argument: BsonValue, context: StageContext): Stage {
  const expression = compileExpression(argument, context);
  const evaluate = (none: BsonDocument) => expression.evaluate(none, variablesOf(context));
  return {
    fields: noFields,
    isBound: true,
    *run() {
      const documents = yield* computeYieldingIfSlow(evaluate, new Map());
      if (!isArray(documents)) {
        throw mqlError(
          5858203,
          `an array is expected, but $documents has: ${typeNameOfValue(documents)}`,
        );
      }
      for (const document of documents) {
        if (!isDocument(document)) {
          const text =
            "'newRoot' expression must evaluate to an object, but resulting value was of";
          throw mqlError(40228, `${text} type '${typeNameOfValue(document)}' in $documents`);
        }
        yield document;
        if (shouldYieldAfterDocument(document)) yield undefined;
      }
    },
  };
}
