/** Every case in each of its layouts. */
import { must } from "../../src/base/assert.ts";
import { httpCases } from "./cases/http-cases.ts";
import { libraryCases } from "./cases/library-cases.ts";
import { mongoCases } from "./cases/mongo-cases.ts";
import { respCases } from "./cases/resp-cases.ts";
import { Scenario } from "./scenario.ts";

const cases = [...libraryCases, ...respCases, ...mongoCases, ...httpCases];

export const scenarios: readonly Scenario[] = cases.flatMap((each) => {
  const layouts = each.layouts ?? must(each.data[0]).layouts;
  return layouts.map((layout) => new Scenario(each, layout));
});
