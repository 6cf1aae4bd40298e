import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

const documents = `[{"_id":1,"at":[3,4]},{"_id":2,"at":[1,0]},{"_id":3},{"_id":4,"at":[0,10]}]`;

test("$geoNear returns the nearest documents first", () => {
  checkPipelineCases([
    [
      `[{"$geoNear":{"near":[0,0],"distanceField":"d.x","key":"at","maxDistance":6}}]`,
      documents,
      `[{"_id":2,"at":[1,0],"d":{"x":1.0}},{"_id":1,"at":[3,4],"d":{"x":5.0}}]`,
    ],
    [
      `[{"$geoNear":{"near":[0,0],"distanceField":"d","query":{"_id":{"$gt":1}},"includeLocs":"p",
        "distanceMultiplier":2}},{"$project":{"at":0}}]`,
      documents,
      `[{"_id":2,"d":2.0,"p":[1,0]},{"_id":4,"d":20.0,"p":[0,10]}]`,
    ],
    [
      `[{"$geoNear":{"near":{"type":"Point","coordinates":[0,0]},"distanceField":"d",
        "spherical":true}},
        {"$project":{"m":{"$round":["$d",0]}}}]`,
      `[{"_id":1,"l":{"p":{"type":"Point","coordinates":[0,1]}}},
        {"_id":2,"l":{"p":{"type":"Point","coordinates":[0,0]}}}]`,
      `[{"_id":2,"m":0.0},{"_id":1,"m":111319.0}]`,
    ],
  ]);
});

test("$geoNear refuses wrong arguments", () => {
  checkPipelineCases([
    [`[{"$geoNear":{}}]`, "[]", "5860400 $geoNear requires a 'near' argument"],
    [`[{"$geoNear":{"limit":1}}]`, "[]", "2 Unknown argument to $geoNear: limit"],
    [
      `[{"$geoNear":{"near":[0,0]}}]`,
      "[]",
      "16605 $geoNear requires a 'distanceField' option as a String",
    ],
    [
      `[{"$limit":1},{"$geoNear":{"near":[0,0],"distanceField":"d"}}]`,
      "[]",
      "40602 $geoNear is only valid as the first stage in a pipeline",
    ],
  ]);
});
