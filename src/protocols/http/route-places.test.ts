import assert from "node:assert/strict";
import { test } from "node:test";
import { influxWriteRoutes } from "./influx/write-routes.ts";
import { createPlaceLookup } from "./route-places.ts";
import { routes } from "./routes.ts";

test("the route table says where a request runs", () => {
  const placeOf = createPlaceLookup({ routes, influx: { routes: influxWriteRoutes } });
  for (const [url, place] of [
    ["/ping?verbose=1", "process"],
    ["/health/live", "process"],
    ["/health/ready", "node"],
    ["/openapi.json", "node"],
    ["/api/v1/cluster/transfer", "node"],
    ["/api/v1/backup?since=3", "replica"],
    ["/api/v1/workflows/w/runs/1/output?stale=true", "leader"],
    ["/api/v1/topics/t/events/a?x=/result", undefined],
    ["/openapi-json", undefined],
    ["/healthy", undefined],
  ] as const) {
    assert.equal(placeOf(url), place, url);
  }
});
