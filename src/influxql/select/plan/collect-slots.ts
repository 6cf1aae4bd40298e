/** Collects the names and types that a planned SELECT reads from points. */
import { compareKeys } from "../../../base/key.ts";
import type { Expression } from "../../ast.ts";
import { isMathFunction } from "../../functions/math.ts";
import { anyExpression, partsOf } from "../../walk.ts";
import type { SelectPlan, Slot } from "./plan.ts";
import { castType } from "../compile/types.ts";

/** Slots of columns and arguments. */
export function selectedSlots(plan: SelectPlan): Slot[] {
  const slots: Slot[] = [];
  const visit = (expression: Expression): void => {
    anyExpression(expression, (part) => {
      if (part.kind === "reference") {
        add(slots, { name: part.name, type: plan.typeOfReference(part) });
      }
      return false;
    });
  };
  for (const { expression } of plan.fields) visit(expression);
  return slots;
}

function add(slots: Slot[], slot: Slot): void {
  if (!slots.some(({ name, type }) => name === slot.name && type === slot.type)) slots.push(slot);
}

/** The slots selected, and after them those of the condition. */
export function collectSlots(plan: SelectPlan): Slot[] {
  const slots = selectedSlots(plan);
  const { condition } = plan.compiled;
  if (condition !== undefined) addConditionSlots(slots, condition);
  return slots;
}

/** Adds what a condition reads of points; its slots have a type only where it casts. */
export function addConditionSlots(slots: Slot[], condition: Expression): void {
  anyExpression(condition, (part) => {
    if (part.kind === "reference" && part.cast !== "tag") {
      add(slots, { name: part.name, type: castType(part) ?? "unknown" });
    }
    return false;
  });
}

/**
 * Places of the slots by which 1.x orders points of equal time: text among the plain columns that
 * comes before all others by name.
 */
export function tieSlots(plan: SelectPlan, slots: readonly Slot[]): number[] {
  const plain: Slot[] = [];
  const visit = (expression: Expression): void => {
    if (expression.kind === "call" && !isMathFunction(expression.name)) return;
    if (expression.kind === "reference") {
      add(plain, { name: expression.name, type: plan.typeOfReference(expression) });
    } else for (const part of partsOf(expression)) visit(part);
  };
  for (const { expression } of plan.fields) visit(expression);
  plain.sort((a, b) => compareKeys(a.name, b.name));
  const end = plain.findIndex(({ type }) => type !== "tag" && type !== "string");
  return plain
    .slice(0, end === -1 ? undefined : end)
    .map(({ name, type }) => slots.findIndex((slot) => slot.name === name && slot.type === type));
}
