/** Chooses the operator for a node whose type is a scalar or an instant vector. */
import { assert, must } from "../../base/assert.ts";
import type { Call, Expression } from "../ast.ts";
import { isNameIn, valueSignatures, windowSignatures } from "../syntax/signatures.ts";
import { evaluateAggregation } from "./aggregations.ts";
import { evaluateBinaryOperation } from "./binary-operations.ts";
import { evaluateHistogramFunction } from "./histogram-functions.ts";
import { evaluateLabelFunction } from "./label-functions.ts";
import { streamNewest } from "./sample-streams.ts";
import type { Scope, Sink } from "./scope.ts";
import { evaluateSetOperation } from "./set-operations.ts";
import { evaluateValueFunction } from "./value-functions.ts";
import {
  emitScalar,
  evaluateAbsent,
  evaluateScalar,
  evaluateSort,
  evaluateTimestamp,
  stepSeconds,
} from "./vector-functions.ts";
import { evaluateWindowFunction } from "./window-functions.ts";

export function evaluateNode(node: Expression, scope: Scope, sink: Sink): Promise<void> {
  assert(node.kind !== "string" && node.kind !== "subquery", "The parser has checked the types");
  switch (node.kind) {
    case "number":
      return emitScalar(() => node.value, scope, sink);
    case "selector":
      return streamNewest({ node, column: "value" }, scope, sink);
    case "call":
      return evaluateCall(node, scope, sink);
    case "aggregation":
      return evaluateAggregation(node, scope, sink);
    case "binary":
      return evaluateBinaryOperation(node, scope, sink);
    case "set":
      return evaluateSetOperation(node, scope, sink);
  }
}

function evaluateCall(call: Call, scope: Scope, sink: Sink): Promise<void> {
  const { name } = call;
  if (isNameIn(valueSignatures, name)) return evaluateValueFunction({ ...call, name }, scope, sink);
  if (isNameIn(windowSignatures, name))
    return evaluateWindowFunction({ ...call, name }, scope, sink);
  switch (name) {
    case "absent":
    case "absent_over_time":
      return evaluateAbsent(call, scope, sink);
    case "histogram_fraction":
    case "histogram_quantile":
      return evaluateHistogramFunction(call, scope, sink);
    case "label_join":
    case "label_replace":
      return evaluateLabelFunction(call, scope, sink);
    case "pi":
      return emitScalar(() => Math.PI, scope, sink);
    case "scalar":
      return evaluateScalar(call, scope, sink);
    case "sort":
    case "sort_desc":
      return evaluateSort(call, scope, sink);
    case "time":
      return emitScalar((step) => stepSeconds(scope, step), scope, sink);
    case "timestamp":
      return evaluateTimestamp(call, scope, sink);
    case "vector":
      return scope.stream(must(call.args[0]), sink);
  }
}
