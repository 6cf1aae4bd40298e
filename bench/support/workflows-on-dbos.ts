/** An application process for bench/workflows.ts, on DBOS. */
import { DBOS } from "@dbos-inc/dbos-sdk";
import { reportToParentProcess } from "./figures-process.ts";
import { runWorkflowLoad, WORKFLOW_NAME } from "./workflow-loads.ts";
import type { Steps, WorkflowLoad, WorkflowSystem } from "./workflow-loads.ts";

const steps: Steps = {
  step: (name, run) => DBOS.runStep(run, { name }),
  sleep: (_name, ms) => DBOS.sleep(ms),
};

const system: WorkflowSystem = {
  async define(run) {
    const workflow = DBOS.registerWorkflow((n: number) => run(steps, n), { name: WORKFLOW_NAME });
    await DBOS.launch();
    // Starting workflows directly is fastest, since a queue would add polling.
    return async (workflowID, input) => {
      const handle = await DBOS.startWorkflow(workflow, { workflowID })(input);
      return handle.getResult();
    };
  },
  async listFailed(limit) {
    const runs = await DBOS.listWorkflows({
      workflowName: WORKFLOW_NAME,
      status: "ERROR",
      sortDesc: true,
      limit,
      loadInput: false,
      loadOutput: false,
    });
    return runs.map(({ workflowID }) => workflowID);
  },
};

await reportToParentProcess(async (options: WorkflowLoad) => {
  const { load, target } = options;
  DBOS.setConfig({ name: "bench", systemDatabaseUrl: target, logLevel: "error" });
  // The other loads must register their workflow before the launch, which creates the tables.
  if (load === "tables" || load === "list") await DBOS.launch();
  return load === "tables" ? {} : runWorkflowLoad(system, options);
});
