import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedJson } from "../../../bson/extended-json.ts";
import { mongoCodeOf } from "../../mql-error.ts";
import { compileEngineSourceStage, engineSourceStageNames } from "./engine-source.ts";

test("compileEngineSourceStage() passes checked arguments on to the engine", () => {
  for (const stage of engineSourceStageNames) {
    const argument = parseExtendedJson("{}");
    assert.deepEqual(compileEngineSourceStage(stage, argument), {
      kind: "special",
      stage,
      argument,
    });
  }
  const cases = [
    ["$collStats", `1`, 5447000],
    ["$collStats", `{"x":1}`, 40415],
    ["$indexStats", `{"x":1}`, 28803],
    ["$changeStream", `{"fullDocumnt":"default"}`, 40415],
    ["$currentOp", `1`, 9],
  ] as const;
  for (const [stage, argument, code] of cases) {
    const compile = () => compileEngineSourceStage(stage, parseExtendedJson(argument));
    assert.throws(compile, (error) => mongoCodeOf(error) === code, `${stage}: ${argument}`);
  }
});
