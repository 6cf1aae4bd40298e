/**
 * Collects the input columns (slots) of a planned SELECT: the name and type of each value that it
 * reads from points.
 */
import { compareKeys } from "../../../base/key.ts";
import type { Expression } from "../../ast.ts";
import { isMathFunction } from "../../functions/math.ts";
import { someSubexpression, childExpressions } from "../../walk.ts";
import type { SelectPlan, InputColumn } from "./plan.ts";
import { castTargetType } from "../compile/types.ts";

/**
 * Returns the name and type of each field or tag that the selected columns and their function
 * arguments read.
 */
export function selectedInputColumns(plan: SelectPlan): InputColumn[] {
  const slots: InputColumn[] = [];
  const visit = (expression: Expression): void => {
    someSubexpression(expression, (part) => {
      if (part.kind === "reference") {
        add(slots, { name: part.name, type: plan.typeOfReference(part) });
      }
      return false;
    });
  };
  for (const { expression } of plan.fields) visit(expression);
  return slots;
}

function add(slots: InputColumn[], slot: InputColumn): void {
  if (!slots.some(({ name, type }) => name === slot.name && type === slot.type)) slots.push(slot);
}

/**
 * Returns the name and type of each field or tag that a query reads: first for the selected
 * columns, then for the WHERE condition.
 */
export function collectInputColumns(plan: SelectPlan): InputColumn[] {
  const slots = selectedInputColumns(plan);
  const { condition } = plan.compiled;
  if (condition !== undefined) addConditionInputColumns(slots, condition);
  return slots;
}

/**
 * Adds the fields and tags that a condition reads to `slots`. Their type is "unknown" unless the
 * condition casts them.
 */
export function addConditionInputColumns(slots: InputColumn[], condition: Expression): void {
  someSubexpression(condition, (part) => {
    if (part.kind === "reference" && part.cast !== "tag") {
      add(slots, { name: part.name, type: castTargetType(part) ?? "unknown" });
    }
    return false;
  });
}

/**
 * Returns the indexes in `slots` of the columns that InfluxDB 1.x uses to order points with equal
 * times. With the plain columns sorted by name, these are the leading string and tag columns.
 */
export function tieBreakColumnIndexes(plan: SelectPlan, slots: readonly InputColumn[]): number[] {
  const plain: InputColumn[] = [];
  const visit = (expression: Expression): void => {
    if (expression.kind === "call" && !isMathFunction(expression.name)) return;
    if (expression.kind === "reference") {
      add(plain, { name: expression.name, type: plan.typeOfReference(expression) });
    } else for (const part of childExpressions(expression)) visit(part);
  };
  for (const { expression } of plan.fields) visit(expression);
  plain.sort((a, b) => compareKeys(a.name, b.name));
  const end = plain.findIndex(({ type }) => type !== "tag" && type !== "string");
  return plain
    .slice(0, end === -1 ? undefined : end)
    .map(({ name, type }) => slots.findIndex((slot) => slot.name === name && slot.type === type));
}
