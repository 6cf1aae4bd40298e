/** Evaluates the `let` variables of a command once, before any document is read. */
import type { BsonDocument, BsonValue } from "../bson/types.ts";
import { compileExpression } from "./expression/compile-expression.ts";
import { checkUserVariableName } from "./expression/references.ts";
import { mqlError } from "./mql-error.ts";
import type { QueryContext } from "./query-context.ts";

const noDocument: BsonDocument = new Map();

/** Evaluates the variables in order, so each can refer to the earlier ones. */
export function evaluateLetVariables(
  spec: BsonDocument,
  context: QueryContext,
): ReadonlyMap<string, BsonValue | undefined> {
  const variables = new Map<string, BsonValue | undefined>();
  for (const [name, value] of spec) {
    checkUserVariableName(name);
    const expression = compileExpression(value, { ...context, variables });
    if (expression.fields?.size !== 0) {
      const text = "Command let Expression tried to access a field, but this is not allowed";
      throw mqlError(4890500, `${text} because they run before the query examines any documents`);
    }
    variables.set(name, expression.evaluate(noDocument));
  }
  return variables;
}
