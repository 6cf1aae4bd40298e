/** The administrator routes that report this node's status and reload its settings. */
import { CronosError } from "../../../base/errors.ts";
import type { AccessRequest } from "../../../engine/auth/access-request.ts";
import { adminAccessRequest } from "../../../engine/auth/admin-request.ts";
import { serverStatisticsAccessRequest } from "../../../engine/auth/statistics-request.ts";
import { requireAccess } from "../../../engine/auth/request-auth.ts";
import type { HttpBackend } from "../route.ts";
import { jsonResponseSpec, okResponse, defineRoute, defineRouteGroup } from "../route.ts";
import type { ServerControl } from "../server-control.ts";
import { ReloadResult, ServerStatus } from "../server-control.ts";

const getServer = defineRoute({
  method: "GET",
  path: "/api/v1/server",
  runsOn: "node",
  isUnlimited: true,
  summary: "This node: version, addresses, disk, memory, connections and settings",
  responses: { 200: jsonResponseSpec("The node that was asked", ServerStatus) },
  async handle(_request, backend) {
    return okResponse(await controlFor(serverStatisticsAccessRequest(), backend).status());
  },
});

const reloadSettings = defineRoute({
  method: "POST",
  path: "/api/v1/reload",
  runsOn: "node",
  isUnlimited: true,
  summary: "Read the configuration file and the TLS files of this node again",
  responses: { 200: jsonResponseSpec("What has changed, and what has not", ReloadResult) },
  async handle(_request, backend) {
    return okResponse(controlFor(adminAccessRequest("config|set"), backend).reload());
  },
});

export const serverRoutes = defineRouteGroup("Operation", { getServer, reloadSettings });

function controlFor(need: AccessRequest, { caller, server }: HttpBackend): ServerControl {
  if (caller?.account !== undefined) requireAccess(caller.account, need);
  if (server !== undefined) return server;
  throw new CronosError("NOT_FOUND", "The database is not running as a standalone server");
}
