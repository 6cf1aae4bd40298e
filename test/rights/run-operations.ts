/** The permission table for the low-level operations on workflow runs and output streams. */
import { callRequest, transactRequest } from "./operation.ts";
import type { PermissionRow } from "./operation.ts";

const topic = "workflow.{workflow}";
const run = { topic, id: "{id}" };
const start = { topic, id: "new", input: "1" };
const delivery = { topic, deliveryId: "unknown" };
const runsPath = "/api/v1/workflows/{workflow}/runs";
const runPath = `${runsPath}/{id}`;

export const runOperations: readonly PermissionRow[] = [
  {
    does: "list the runs of all workflows",
    needs: "@event @read, of readable topics",
    http: ["GET /api/v1/workflow-runs"],
  },
  {
    does: "read the rows of runs",
    needs: "@event @read, reads the workflow",
    http: [
      `GET ${runsPath}`,
      `GET ${runPath}`,
      `GET ${runPath}/steps`,
      `GET ${runPath}/signals`,
      `GET ${runPath}/output`,
    ],
    grpc: [
      callRequest("events.getRun", run),
      callRequest("events.getRunStatus", run),
      callRequest("events.listRunSteps", run),
      callRequest("events.listRunSignals", run),
      callRequest("events.listRuns", { topic }),
      callRequest("events.countRuns", { topic }),
    ],
    resp: [
      "WORKFLOW.GET {workflow} {id}",
      "WORKFLOW.STEPS {workflow} {id}",
      "WORKFLOW.LIST {workflow}",
    ],
    events: ["getRun", "getRunStatus", "listRunSteps", "listRunSignals", "listRuns", "countRuns"],
  },
  {
    does: "control runs",
    needs: "@event @write, writes the workflow",
    http: [
      [`POST ${runsPath}`, { id: "new" }],
      [`POST ${runPath}/signal`, { name: "paid" }],
      `POST ${runPath}/retry`,
      `POST ${runPath}/cancel`,
    ],
    grpc: [
      callRequest("events.startRun", start),
      callRequest("events.signalRun", { ...run, name: "paid", data: "1" }),
      callRequest("events.retryRun", run),
      callRequest("events.cancelRun", run),
      transactRequest(
        "events.changeRun",
        JSON.stringify({ operation: "startRun", request: start }),
      ),
    ],
    resp: [
      "WORKFLOW.START {workflow} new 1",
      "WORKFLOW.SIGNAL {workflow} {id} paid 1",
      "WORKFLOW.RETRY {workflow} {id}",
      "WORKFLOW.CANCEL {workflow} {id}",
    ],
    events: ["startRun", "signalRun", "retryRun", "cancelRun"],
  },
  {
    does: "copy and execute runs",
    needs: "@event @write, reads and writes the workflow",
    http: [
      [`POST ${runPath}/fork`, { id: "fork" }],
      [`POST ${runPath}/claim`, { deliveryId: "{deliveryId}" }],
      [`POST ${runPath}/save`, { deliveryId: "{deliveryId}", revision: 1 }],
      `GET ${runPath}/stored-steps`,
    ],
    grpc: [
      callRequest("events.forkRun", { ...run, newId: "fork" }),
      callRequest("events.importRun", {
        ...start,
        createdAt: 1,
        retentionMs: 1,
        steps: [],
        signals: [],
      }),
      callRequest("events.deployWorkflow", { topic: run.topic, version: 1 }),
      callRequest("events.claimRun", delivery),
      callRequest("events.saveRun", { ...delivery, revision: 1 }),
    ],
    resp: ["WORKFLOW.FORK {workflow} {id} fork"],
    events: ["forkRun", "importRun", "deployWorkflow", "claimRun", "saveRun"],
  },
  {
    does: "execute the run of a delivery",
    needs: "@event @write, reads and writes the topic",
    resp: [
      "WORKFLOW.CLAIM {deliveryId}",
      "WORKFLOW.STEP {deliveryId} 1 pay RESULT 1",
      "WORKFLOW.WAIT {deliveryId} 1 []",
      "WORKFLOW.END {deliveryId} 1 RESULT 1",
      "WORKFLOW.SAVE {deliveryId} 1 {}",
    ],
  },
  {
    does: "write output",
    needs: "@event @write, reads or writes the topic",
    http: [["POST /api/v1/topics/{topic}/output", { deliveryId: "{deliveryId}", chunks: [1] }]],
    grpc: [
      callRequest("events.writeOutput", {
        topic: "{topic}",
        deliveryId: "{deliveryId}",
        chunks: ["1"],
      }),
    ],
    resp: ["WORKFLOW.WRITE {deliveryId} 1"],
    events: ["writeOutput"],
  },
  {
    does: "read output",
    needs: "@event @read, reads the topic",
    http: ["GET /api/v1/topics/{topic}/events/{id}/output"],
    grpc: [callRequest("events.readOutput", { topic: "{topic}", id: "later" })],
    resp: ["WORKFLOW.READ {topic} later"],
    events: ["readOutput"],
  },
];
