/**
 * Compiles aggregation expressions. A string that starts with "$" reads a field or variable, a
 * document whose key starts with "$" is an operator, and other scalars are literals.
 */
import { countCpuWork } from "../../base/work-meter.ts";
import { isArray, isDocument } from "../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { runOutsideResumableCall, interruptIfOverBudget, isInResumableCall } from "../pauses.ts";
import { checkFieldName } from "../pipeline/field-path.ts";
import type { QueryContext } from "../query-context.ts";
import { formatValueForError } from "../format-value-for-error.ts";
import type { Expression } from "./expression.ts";
import { createCompositeExpression, constantExpression } from "./operator.ts";
import type { OperatorCompiler } from "./operator.ts";
import { expressionOperators, cpuCostByOperator } from "./operators/operators.ts";
import { compileFieldOrVariableRef } from "./references.ts";
import { ExpressionScope } from "./scope.ts";

/** Throws an mqlError for an expression that is not valid. */
export function compileExpression(value: BsonValue, context: QueryContext): Expression {
  const scope = createRootScope(context);
  let expression = scope.compile(value);
  if (expression.isImmediate === true) return expression;
  const { work } = scope;
  const { nodes } = work;
  let hasFrames = false;
  // Recompiles the expression so that its operators can be interrupted and resumed (see pauses.ts).
  // That slows evaluation down, so it happens only once an evaluation has to yield to the event
  // loop.
  const withFrames = (): void => {
    expression = new ExpressionScope({ query: context, compile, work, hasFrames: true }).compile(
      value,
    );
    hasFrames = true;
  };
  return {
    isConstant: expression.isConstant,
    fields: expression.fields,
    evaluate(document, variables) {
      if (!hasFrames && isInResumableCall()) runOutsideResumableCall(withFrames);
      countCpuWork(nodes);
      interruptIfOverBudget();
      work.begin();
      return expression.evaluate(document, variables);
    },
  };
}

/**
 * Creates a root scope for constructs that contain expressions but are not expressions, such as
 * accumulators.
 */
export function createRootScope(context: QueryContext): ExpressionScope {
  return new ExpressionScope({ query: context, compile });
}

function compile(value: BsonValue, scope: ExpressionScope): Expression {
  if (typeof value === "string" && value.startsWith("$"))
    return compileFieldOrVariableRef(value, scope);
  if (isArray(value)) return compileArray(value, scope);
  return isDocument(value) ? compileDocument(value, scope) : constantExpression(value);
}

/** Compiles an array literal, in which missing values become null. */
function compileArray(values: BsonArray, scope: ExpressionScope): Expression {
  const elements = values.map((value) => scope.compile(value));
  return createCompositeExpression(elements, (document, variables) => {
    return elements.map((element) => element.evaluate(document, variables) ?? null);
  });
}

function compileDocument(value: BsonDocument, scope: ExpressionScope): Expression {
  const [first] = value;
  if (first?.[0].startsWith("$") === true) {
    if (value.size === 1) return compileOperator(first[0], first[1], scope);
    const text = "An object representing an expression must have exactly one field";
    throw mqlError(15983, `${text}: ${formatValueForError(value)}`);
  }
  const fields = [...value].map(([name, each]) => {
    checkName(name);
    return [name, scope.compile(each)] as const;
  });
  const parts = fields.map(([, expression]) => expression);
  return createCompositeExpression(parts, (document, variables) => {
    const result = new Map<string, BsonValue>();
    for (const [name, expression] of fields) {
      const each = expression.evaluate(document, variables);
      if (each !== undefined) result.set(name, each);
    }
    return result;
  });
}

function checkName(name: string): void {
  checkFieldName(name);
  if (!name.includes(".")) return;
  const hint = "Consider using $getField or $setField.";
  throw mqlError(16412, `FieldPath field names may not contain '.'. ${hint}`);
}

function compileOperator(name: string, argument: BsonValue, scope: ExpressionScope): Expression {
  const operator: OperatorCompiler | undefined = expressionOperators.get(name);
  if (operator === undefined) {
    throw mqlError("InvalidPipelineOperator", `Unrecognized expression '${name}'`);
  }
  scope.work.nodes += cpuCostByOperator.get(name) ?? 0;
  return operator(argument, { name, scope });
}
