import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeObject } from "../../../../test/support/documents-fixture.ts";
import { coastlineRing, polygon } from "../../../../test/support/large-shapes.ts";
import { cpuWorkMeter } from "../../../base/work-meter.ts";
import { bsonTypes } from "../../../bson/types.ts";
import { geoFieldOf, geoValueAt, formatGeoValuePreview } from "./geo-value.ts";

test("geoFieldOf() and formatGeoValuePreview() do not decode a large shape", () => {
  const bytes = encodeObject(polygon(coastlineRing(5_000)));
  const before = cpuWorkMeter.done;
  const value = geoValueAt(bytes, bsonTypes.document, 0);
  assert.equal(geoFieldOf(value, "type"), "Polygon");
  assert.match(
    formatGeoValuePreview(geoFieldOf(value, "coordinates")),
    /^\[ \[ \[ 30, 40 \], .*…$/,
  );
  assert.ok(cpuWorkMeter.done - before < 1_000);
});
