import assert from "node:assert/strict";
import { test } from "node:test";
import { encoded } from "../../../../test/support/documents-fixture.ts";
import { coast, polygon } from "../../../../test/support/large-shapes.ts";
import { workMeter } from "../../../base/work-meter.ts";
import { bsonTypes } from "../../../bson/types.ts";
import { fieldOf, geoValueAt, showPlace } from "./geo-value.ts";

test("fieldOf() and showPlace() do not decode a large shape", () => {
  const bytes = encoded(polygon(coast(5_000)));
  const before = workMeter.done;
  const value = geoValueAt(bytes, bsonTypes.document, 0);
  assert.equal(fieldOf(value, "type"), "Polygon");
  assert.match(showPlace(fieldOf(value, "coordinates")), /^\[ \[ \[ 30, 40 \], .*…$/);
  assert.ok(workMeter.done - before < 1_000);
});
