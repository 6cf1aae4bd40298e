/**
 * Rejects string and boolean arguments of numeric functions, with the messages of InfluxDB 1.x. The
 * check applies only if the query has points to read.
 */
import type { Call, Reference } from "../../ast.ts";
import type { ColumnType } from "../../column-type.ts";
import { functionTraitsOf, isTopOrBottom } from "../../functions/function-traits.ts";
import type { SelectPlan } from "./plan.ts";
import { uncastTypeOf } from "./plan.ts";
import { QueryError } from "../compile/query-error.ts";
import { inferExpressionType } from "../compile/types.ts";

export function checkArgumentTypes(plan: SelectPlan): void {
  for (const call of plan.calls) checkArgument(call, plan);
}

function checkArgument(call: Call, plan: SelectPlan): void {
  const [arg] = call.args;
  if (arg?.kind === "call") checkArgument(arg, plan);
  const { accepts } = functionTraitsOf(call);
  if (arg === undefined || accepts === "anything") return;
  const type = inferExpressionType(arg, plan.typeOfReference);
  if (type !== "string" && type !== "boolean") return;
  if (type === "boolean" && accepts === "numbers, booleans") return;
  // A field of another type that is cast to string or boolean has no values, so it is not an error.
  const isCast = arg.kind === "reference" && !isNative(arg, type, plan);
  if (!isCast) throw new QueryError(refusal(call, type));
}

function isNative(reference: Reference, type: ColumnType, { inputs }: SelectPlan): boolean {
  return inputs.some(({ columns }) => uncastTypeOf(reference, columns) === type);
}

function refusal(call: Call, type: "string" | "boolean"): string {
  const { name, args } = call;
  const isPerTag = isTopOrBottom(call) && args.length > 2;
  if (isPerTag && type === "boolean") {
    return `unsupported ${name} iterator type: *query.booleanReduceBooleanIterator`;
  }
  const perTag = name === "top" ? "max" : "min";
  const shown = isPerTag
    ? perTag
    : (functionTraitsOf(call).nameInErrors ?? name.replaceAll("_", " "));
  return `unsupported ${shown} iterator type: *query.${type}InterruptIterator`;
}
