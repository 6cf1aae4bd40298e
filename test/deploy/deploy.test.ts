/**
 * Tests the files in deploy/. `npm run rehearse` adds the steps that are slow or need other tools.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { standaloneClusterView } from "../../src/protocols/http/route.ts";
import { ServerMetrics } from "../../src/server/metrics/server-metrics.ts";
import { projectRoot } from "../../tools/source-tree.ts";
import { FakeEvents } from "../support/fake-events.ts";
import { buildImage } from "./build-image.ts";
import type { ContainerImage } from "./build-image.ts";
import { alertRules, dashboardQueries, metricsIn } from "./queries.ts";
import { rehearseSingleNode } from "./rehearse-compose.ts";
import { rehearseSystemdUnit } from "./rehearse-unit.ts";
import { StagingEnvironment } from "./stage.ts";

const stage = new StagingEnvironment();
let image: ContainerImage;

before(async () => {
  image = await buildImage(stage, { context: projectRoot, isQuick: true });
});
after(() => stage.close());

test("the systemd unit starts, reloads and stops a server, and does not restart on a bad setting", async () => {
  await rehearseSystemdUnit(stage);
});

test("the image runs as configured in compose.yaml and can be restored to a new disk", async () => {
  await rehearseSingleNode({ stage, image });
});

test("alerts and the dashboard only use metrics that a node exports", async () => {
  const metrics = new ServerMetrics();
  metrics.observeCluster(() => standaloneClusterView);
  metrics.httpRequest({ method: "GET", path: "/", status: 200, durationMs: 1 });
  metrics.grpcCall({ method: "Publish", code: "OK", details: "", durationMs: 1 });
  const { text } = await metrics.text(new FakeEvents());
  // Prometheus adds the first of these metrics, and the others exist only on Linux.
  const known = new Set(["up", "process_open_fds", "process_max_fds"]);
  for (const [name] of text.matchAll(/^\w+/gm)) known.add(name);
  for (const query of [...alertRules().map(({ expr }) => expr), ...dashboardQueries()]) {
    const names = metricsIn(query);
    assert.ok(names.length > 0 && names.every((name) => known.has(name)), `${names} in ${query}`);
  }
});

test("each alert has a case for promtool", () => {
  const cases = readFileSync(join(projectRoot, "test/deploy/alert-cases.yaml"), "utf8");
  const tested = Array.from(cases.matchAll(/alertname: (\w+)/g), ([, name]) => name);
  assert.deepEqual(
    tested,
    alertRules().map(({ alert }) => alert),
  );
});
