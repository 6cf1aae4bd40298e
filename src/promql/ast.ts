/**
 * The tree of a type-checked query. It has no nodes for parentheses, and `-x` is `x * -1`.
 * Evaluation does not modify the tree, so a rule can be parsed once and evaluated many times.
 */
import type { Grouping, LabelMatcher } from "./labels.ts";
import type { AggregationName, FunctionName, ValueType } from "./syntax/signatures.ts";

export type ArithmeticOperator = "+" | "-" | "*" | "/" | "%" | "^" | "atan2";
export type ComparisonOperator = "==" | "!=" | "<" | "<=" | ">" | ">=";
export type SetOperator = "and" | "or" | "unless";
export type ValueOperator = ArithmeticOperator | ComparisonOperator;

/** Seconds, the step or length of the query's range, or a calculation with durations. */
export type Duration =
  | number
  | "step"
  | "range"
  | {
      readonly operator: ArithmeticOperator | "min_of" | "max_of";
      readonly left: Duration;
      readonly right: Duration;
    };

interface Node {
  readonly type: ValueType;
  /** The line and column at which the node starts, such as "1:5". */
  readonly position: string;
}

interface TimeModifiers {
  readonly offset?: Duration;
  /** The `@` modifier. A number is in Unix milliseconds. */
  readonly at?: number | "start" | "end";
}

export interface NumberLiteral extends Node {
  readonly kind: "number";
  readonly value: number;
}

export interface StringLiteral extends Node {
  readonly kind: "string";
  readonly value: string;
}

export interface Selector extends Node, TimeModifiers {
  readonly kind: "selector";
  readonly matchers: readonly LabelMatcher[];
  /** Missing in an instant selector. */
  readonly range?: Duration;
}

export interface Subquery extends Node, TimeModifiers {
  readonly kind: "subquery";
  readonly operand: Expression;
  readonly range: Duration;
  readonly step: Duration | undefined;
}

export interface Call extends Node {
  readonly kind: "call";
  readonly name: FunctionName;
  readonly args: readonly Expression[];
  /** The compiled last argument of label_replace(). */
  readonly pattern?: CapturingPattern;
}

export interface Aggregation extends Node {
  readonly kind: "aggregation";
  readonly name: AggregationName;
  readonly grouping: Grouping;
  readonly parameter: Expression | undefined;
  readonly operand: Expression;
}

interface Operands extends Node {
  readonly left: Expression;
  readonly right: Expression;
  readonly matching: Grouping;
}

export interface BinaryOperation extends Operands {
  readonly kind: "binary";
  readonly operator: ValueOperator;
  /** True for a comparison without `bool`, which removes samples instead of computing values. */
  readonly isFilter: boolean;
  readonly group: GroupModifier | undefined;
}

export interface GroupModifier {
  /** The side that may have several series per match. */
  readonly side: "left" | "right";
  /** The labels that the result takes from the other side. */
  readonly copied: readonly string[];
}

export interface SetOperation extends Operands {
  readonly kind: "set";
  readonly operator: SetOperator;
}

export type Expression =
  | NumberLiteral
  | StringLiteral
  | Selector
  | Subquery
  | Call
  | Aggregation
  | BinaryOperation
  | SetOperation;

export function childrenOf(node: Expression): readonly Expression[] {
  switch (node.kind) {
    case "subquery":
      return [node.operand];
    case "call":
      return node.args;
    case "aggregation":
      return node.parameter === undefined ? [node.operand] : [node.parameter, node.operand];
    case "binary":
    case "set":
      return [node.left, node.right];
    default:
      return [];
  }
}

/** A part of RE2JS, which is bundled, so that the package's declarations cannot import it. */
export interface CapturingPattern {
  groupCount(): number;
  namedGroups(): Record<string, number>;
  matcher(text: string): { matches(): boolean; group(index: number): string | null };
}
