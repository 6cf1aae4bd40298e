import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { context, diag, trace } from "@opentelemetry/api";
import { must } from "../../base/assert.ts";
import { WarningThrottle } from "../../engine/common/warning-throttle.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { runInSpan } from "../../ports/tracing.ts";
import { readTracingSettings } from "../config/tracing-settings.ts";
import { startTracingSdk } from "./start-sdk.ts";

test("startTracingSdk() names the node, and warns of a collector that refuses spans", async (t) => {
  let body = "";
  const collector = createServer(async (request, response) => {
    body = await text(request);
    response.writeHead(401).end();
  });
  await once(collector.listen(0, "127.0.0.1"), "listening");
  const { env } = process;
  process.env = {
    OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(collector.address() as AddressInfo).port}`,
    OTEL_EXPORTER_OTLP_PROTOCOL: "http/json",
    OTEL_BSP_MAX_EXPORT_BATCH_SIZE: "1",
  };
  t.after(() => {
    process.env = env;
    for (const api of [trace, context, diag]) api.disable();
    collector.close().closeAllConnections();
  });
  const warned = new Promise<string>((warn) => {
    const warnings = new WarningThrottle({ clock: new SimulatedClock(), warn });
    startTracingSdk(must(readTracingSettings(process.env)), { nodeId: "node-7", warnings });
  });
  await runInSpan("a", {}, () => {});
  assert.equal(await warned, "Tracing: spans were not sent: Unauthorized");
  assert.match(body, /"service.name","value":\{"stringValue":"cronosdb"/);
  assert.match(body, /"service.instance.id","value":\{"stringValue":"node-7"/);
});
