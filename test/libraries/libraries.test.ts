/** Runs one list of scenarios against the TypeScript and Python libraries. */
import { describe, test } from "node:test";
import { requireCurrentPython } from "../support/python-client.ts";
import { failureScenarios } from "./failure-scenarios.ts";
import { jobScenarios } from "./job-scenarios.ts";
import { Stage } from "./stage.ts";
import type { Cast } from "./stage.ts";
import { workflowScenarios } from "./workflow-scenarios.ts";

const scenarios = { ...jobScenarios, ...workflowScenarios, ...failureScenarios };

/** Each of TypeScript, plain Python and asyncio plays each of the three roles once. */
const casts: Readonly<Record<string, Cast>> = {
  "Python on two shards": {
    producer: "Python",
    jobs: "Python",
    workflows: "Python",
    flags: ["--processes", "2"],
  },
  "TypeScript with jobs in asyncio": {
    producer: "TypeScript",
    jobs: "asyncio",
    workflows: "TypeScript",
  },
  "asyncio with jobs in TypeScript, over TLS and in a namespace": {
    producer: "asyncio",
    jobs: "TypeScript",
    workflows: "asyncio",
    isSecured: true,
  },
};

// The scenarios mostly wait for leases, so the casts run at the same time.
describe("the libraries", { concurrency: true }, () => {
  for (const [title, cast] of Object.entries(casts)) {
    test(title, { concurrency: 1 }, async (t) => {
      const python = requireCurrentPython(t);
      if (python === undefined) return;
      const stage = new Stage(cast, python);
      await stage.start(t);
      for (const [name, scenario] of Object.entries(scenarios))
        await t.test(`${title}: ${name}`, () => scenario(stage));
    });
  }
});
