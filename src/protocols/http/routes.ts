/**
 * The route table, which defines the HTTP API and /openapi.json. The InfluxDB routes (/write,
 * /query, /ping) are defined separately, in influx/.
 */
import type { Route, UnnamedRoute } from "./route.ts";
import { defineRoute, defineRouteGroup } from "./route.ts";
import { openApiDocument } from "./openapi.ts";
import { activityRoutes } from "./routes/activity-routes.ts";
import { cacheRoutes } from "./routes/cache-routes.ts";
import { keyRoutes } from "./routes/key-routes.ts";
import { deadLetterRoutes } from "./routes/dead-letter-routes.ts";
import { documentBindingRoutes } from "./routes/document-binding-routes.ts";
import { bucketRoutes } from "./routes/bucket-routes.ts";
import { documentQueryRoutes } from "./routes/document-query-routes.ts";
import { documentRoutes } from "./routes/document-routes.ts";
import { documentWatchRoutes } from "./routes/document-watch-routes.ts";
import { eventRoutes } from "./routes/event-routes.ts";
import { groupRoutes } from "./routes/group-routes.ts";
import { serverAdminRoutes, healthProbeRoutes } from "./routes/operation-routes.ts";
import { publishRoutes } from "./routes/publish-routes.ts";
import { replayRoutes } from "./routes/replay-routes.ts";
import { eventResultRoutes } from "./routes/event-result-routes.ts";
import { scheduleRoutes } from "./routes/schedule-routes.ts";
import { seriesApiKeyRoutes } from "./routes/series-api-key-routes.ts";
import { serverRoutes } from "./routes/server-routes.ts";
import { sessionRoutes } from "./routes/session-routes.ts";
import { subscribeRoutes } from "./routes/subscribe-routes.ts";
import { topicRoutes } from "./routes/topic-routes.ts";
import { commandRoutes } from "./routes/command-routes.ts";
import { bulkTaskRoutes } from "./routes/bulk-task-routes.ts";
import { limitRoutes } from "./routes/limit-routes.ts";
import { monitorRoutes } from "./routes/monitor-routes.ts";
import { shardRoutes } from "./routes/shard-routes.ts";
import { webhookRoutes } from "./routes/webhook-routes.ts";
import { outputRoutes } from "./routes/output-routes.ts";
import { workflowQueryRoutes } from "./routes/workflow-query-routes.ts";
import { workflowWorkerRoutes } from "./routes/workflow-worker-routes.ts";
import { workflowRoutes } from "./routes/workflow-routes.ts";
import { compactionRoutes } from "./routes/compaction-routes.ts";

const getOpenApi: UnnamedRoute = defineRoute({
  method: "GET",
  path: "/openapi.json",
  runsOn: "node",
  summary: "This document",
  responses: {
    200: { description: "OpenAPI 3.1", content: { "application/json": { type: "object" } } },
  },
  async handle() {
    return { status: 200, body: openApiDocument(routes) };
  },
});

export const routes: readonly Route[] = [
  ...publishRoutes,
  ...eventRoutes,
  ...subscribeRoutes,
  ...eventResultRoutes,
  ...outputRoutes,
  ...workflowQueryRoutes,
  ...workflowRoutes,
  ...workflowWorkerRoutes,
  ...replayRoutes,
  ...scheduleRoutes,
  ...deadLetterRoutes,
  ...topicRoutes,
  ...groupRoutes,
  ...monitorRoutes,
  ...webhookRoutes,
  ...bulkTaskRoutes,
  ...activityRoutes,
  ...commandRoutes,
  ...keyRoutes,
  ...cacheRoutes,
  ...bucketRoutes,
  ...documentRoutes,
  ...documentQueryRoutes,
  ...documentWatchRoutes,
  ...documentBindingRoutes,
  ...seriesApiKeyRoutes,
  ...limitRoutes,
  ...healthProbeRoutes,
  ...serverAdminRoutes,
  ...compactionRoutes,
  ...serverRoutes,
  ...shardRoutes,
  ...sessionRoutes,
  ...defineRouteGroup("Operation", { getOpenApi }),
];
