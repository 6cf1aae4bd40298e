/**
 * Implements $replaceRoot and $replaceWith, which replace each document with the result of an
 * expression.
 */
import { isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { compileExpression } from "../../expression/compile-expression.ts";
import { toDecodedDocument } from "../../mql-document.ts";
import { mqlError } from "../../mql-error.ts";
import { formatValueForError } from "../../format-value-for-error.ts";
import { mapDocuments } from "../each-document.ts";
import type { Stage, StageContext } from "../stage.ts";
import { variablesOf } from "../stage.ts";

export function compileReplaceRoot(argument: BsonValue, context: StageContext): Stage {
  if (!isDocument(argument)) {
    const found = typeNameOfValue(argument);
    const text = "expected an object as specification for $replaceRoot stage, got";
    throw mqlError(40229, `${text} ${found}`);
  }
  for (const name of argument.keys()) {
    if (name !== "newRoot") {
      const text = "unrecognized option to $replaceRoot stage";
      throw mqlError(40230, `${text}: ${name}, only valid option is 'newRoot'.`);
    }
  }
  const newRoot = argument.get("newRoot");
  if (newRoot === undefined) {
    throw mqlError(40231, "no newRoot specified for the $replaceRoot stage");
  }
  return replaceStage(newRoot, context, "'newRoot' expression ");
}

export function compileReplaceWith(argument: BsonValue, context: StageContext): Stage {
  return replaceStage(argument, context, "'replacement document' ");
}

function replaceStage(value: BsonValue, context: StageContext, what: string): Stage {
  const expression = compileExpression(value, context);
  const variables = variablesOf(context);
  return {
    fields: expression.fields,
    isBound: true,
    run: (documents) =>
      mapDocuments(documents, (document) => {
        const result = expression.evaluate(document, variables);
        if (isDocument(result)) return result;
        throw mqlError(
          40228,
          `${what} must evaluate to an object, but resulting value was: ${formatValueForError(result)}. ` +
            `Type of resulting value: '${typeNameOfValue(result)}'. ` +
            `Input document: ${formatValueForError(toDecodedDocument(document))}`,
        );
      }),
  };
}
